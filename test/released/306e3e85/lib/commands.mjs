// Lists every command of farm with its arguments, choices and options, from the text of --help.
// Run as a program, it prints that list as JSON:  node commands.mjs CHECKOUT
import { createRequire } from 'node:module';
import { join } from 'node:path';

/** Runs the built command in this process, since a process for each text would take a minute. */
async function help(checkout, words) {
  const { command } = createRequire(import.meta.url)(join(checkout, 'dist/farm/programs.cjs'));
  const { write } = process.stdout;
  let text = '';
  process.stdout.write = (more) => {
    text += more;
    return true;
  };
  process.argv = [process.execPath, join(checkout, 'bin/farm'), ...words, '--help'];
  await command();
  process.stdout.write = write;
  process.stdout.removeAllListeners('error');
  return process.exitCode === 0 ? text : '';
}

/** Reads one part of a help text, such as `Options:`. Returns each term with its description in one line. */
function terms(text, heading) {
  const part = new RegExp(`^${heading}:\\n((?:  .*\\n?|\\n(?=  ))*)`, 'm').exec(text)?.[1] ?? '';
  const found = [];
  for (const line of part.split('\n')) {
    const [, term, says] = /^ {2}(\S.*?)(?: {2,}(.*))?$/.exec(line) ?? [];
    if (term !== undefined) found.push([term, says ?? '']);
    else if (found.length > 0) found.at(-1)[1] += ` ${line.trim()}`;
  }
  return found;
}

/** Returns the words of each command, by its name. The name of a value is free, and so is making a value optional. */
async function commandsOf(checkout, words = []) {
  const text = await help(checkout, words);
  const name = ['farm', ...words].join(' ');
  // An unknown command gets the help of the one above it.
  if (!text.startsWith(`Usage: ${name}`)) return {};
  const valueForms = (value) => (value.startsWith('[') ? ['VALUE', 'OPTIONAL'] : ['VALUE']);
  const choices = (says) => /\(choices: (.*?)\)/.exec(says)?.[1].match(/(?<=")[^", ]+(?=")/g) ?? [];
  const usage = (/^Usage: (.*(?:\n {2,}.*)*)/.exec(text)?.[1] ?? '').replace(/\s+/g, ' ');
  const values = (usage.match(/<[^>]+>|\[[^\]]+\]/g) ?? []).filter((word) => !/options|command/.test(word));
  const own = values.flatMap(valueForms);
  for (const [, says] of terms(text, 'Arguments')) own.push(...choices(says).map((choice) => `= ${choice}`));
  for (const [term, says] of terms(text, 'Options')) {
    const [, list, value] = /^(.*?)(?: ([<[].*))?$/.exec(term);
    const flags = list.split(', ');
    own.push(...flags.flatMap((flag) => (value ? valueForms(value).map((form) => `${flag} ${form}`) : flag)));
    own.push(...choices(says).map((choice) => `${flags.at(-1)} = ${choice}`));
  }
  const all = { [name]: own };
  for (const [term] of terms(text, 'Commands').filter(([term]) => !term.startsWith('help')))
    Object.assign(all, await commandsOf(checkout, [...words, term.split(/[ |]/)[0]]));
  return all;
}

console.log(JSON.stringify(await commandsOf(process.argv[2])));
process.exitCode = 0;
