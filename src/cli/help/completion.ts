// farm completion: shell completion for commands, options and nodes.
import { Argument, Command } from 'commander';
import { farmDirectory, rootCommand } from '../options.ts';
import { farmNames, type NameKind } from './farm-names.ts';

/** The scripts call back into farm, so new nodes, tags and profiles complete immediately. */
const scripts = {
  bash: `_farm() {
  local IFS=$'\\n'
  COMPREPLY=($(farm completion words -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null))
}
complete -o default -F _farm farm
`,
  zsh: `#compdef farm
_farm() {
  local -a found
  found=("\${(@f)$(farm completion words -- "\${words[@]:1:$((CURRENT - 1))}" 2>/dev/null)}")
  [[ -n "$found" ]] && compadd -a found || _files
}
# A file of this name in $fpath is run for the first Tab; elsewhere it is only read.
if [ "$funcstack[1]" = _farm ]; then _farm "$@"; else compdef _farm farm; fi
`,
  fish: `function __farm_words
  farm completion words -- (commandline -opc)[2..-1] (commandline -ct) 2>/dev/null
end
complete -c farm -a '(__farm_words)'
`,
} as const;

type Shell = keyof typeof scripts;

export function completionCommand(): Command {
  return new Command('completion')
    .description('print a shell completion script')
    .addArgument(
      new Argument('<shell>', 'shell name; for bash, add eval "$(farm completion bash)" to ~/.bashrc').choices([
        'bash',
        'zsh',
        'fish',
        'words',
      ]),
    )
    .argument('[words...]', 'command line to complete (used by the scripts, with `words`)')
    .action(async (shell: Shell | 'words', words: string[], _options: unknown, command: Command) => {
      if (shell !== 'words') process.stdout.write(scripts[shell]);
      else
        for (const word of await completions(rootCommand(command), words, () => farmDirectory(command)))
          console.log(word);
    });
}

/**
 * Returns the completions of the last word; none for files or free text. Calls `directory` only when farm names are
 * needed.
 */
export async function completions(
  program: Command,
  words: readonly string[],
  directory: () => string,
): Promise<readonly string[]> {
  const word = words.at(-1) ?? '';
  let command = program;
  let position = 0;
  for (let at = 0; at < words.length - 1; at++) {
    const each = words[at] ?? '';
    const option = command.options.find(({ long, short }) => each === long || each === short);
    if (option?.required === true) at++;
    if (option !== undefined || each.startsWith('-')) continue;
    const subcommand = command.commands.find((candidate) => candidate.name() === each);
    if (subcommand === undefined) position++;
    else [command, position] = [subcommand, 0];
  }
  const candidates = candidatesFor(command, words.at(-2), position, word);
  const names = typeof candidates === 'string' ? await farmNames(candidates, word, directory) : candidates;
  return names.filter((candidate) => candidate.startsWith(word));
}

/** Returns the candidates for a position, or the kind of farm name expected there. */
function candidatesFor(
  command: Command,
  before: string | undefined,
  position: number,
  word: string,
): readonly string[] | NameKind {
  const pendingOption = command.options.find(
    ({ long, short, required }) => required && before !== undefined && (before === long || before === short),
  );
  if (pendingOption !== undefined) return pendingOption.argChoices ?? optionNames(pendingOption.flags);
  if (word.startsWith('-')) return command.options.flatMap(({ long }) => long ?? []);
  if (command.commands.length > 0) return command.commands.map((subcommand) => subcommand.name());
  const argument = command.registeredArguments[Math.min(position, command.registeredArguments.length - 1)];
  if (argument === undefined) return [];
  return argument.argChoices ?? argumentNames(argument.name(), command.parent?.name(), word);
}

function optionNames(flags: string): NameKind | readonly [] {
  if (flags.includes('<nodes>')) return 'nodes';
  if (flags.includes('<profile>')) return 'profiles';
  return flags.includes('<network>') ? 'networks' : [];
}

/** Infers the kind of name from the argument's name and parent command. */
function argumentNames(name: string, parentName: string | undefined, word: string): NameKind | readonly [] {
  if (/^(?:nodes|node|words)$/.test(name)) return 'nodes';
  if (parentName === 'image' && /^(?:images?|version|old|new)$/.test(name))
    return word.includes('/') ? 'versions' : 'images';
  return parentName === 'overlay' && name === 'file' ? 'overlay files' : [];
}
