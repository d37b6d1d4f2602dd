// Extracts commands from a documentation page's indented code blocks. A command follows a `$ ` or `# ` prompt, or
// stands alone in a block without prompts.

export interface Documented {
  readonly command: string;
  /** 1-based line number. */
  readonly line: number;
  /** Output that the page shows for the command; undefined if it shows none. */
  readonly output: string | undefined;
}

/** Recognises commands in blocks without prompts. */
const usualPrograms = /^(?:farm|npm|git|cd|ip|systemctl|nginx|useradd|chown|apt-get|mkdir|echo|install)\b/;

export function documentedCommands(page: string, programs = usualPrograms): readonly Documented[] {
  return blocks(page).flatMap(({ first, lines }) => {
    const starts = lines.flatMap((line, index) =>
      /^[$#] \S/.test(line) && !/^# /.test(line.replace(/^# farm\b/, '')) ? [index] : [],
    );
    if (starts.length === 0) {
      return lines.flatMap((line, index) =>
        programs.test(line) && !/[…]/.test(line) ? [{ command: line, line: first + index, output: undefined }] : [],
      );
    }
    return starts.map((start, index) => {
      const output = lines
        .slice(start + 1, starts[index + 1] ?? lines.length)
        .join('\n')
        .trimEnd();
      return {
        command: (lines[start] ?? '').slice(2),
        line: first + start,
        output: output === '' ? undefined : output,
      };
    });
  });
}

interface Block {
  readonly first: number;
  readonly lines: readonly string[];
}

function blocks(page: string): readonly Block[] {
  const found: { first: number; lines: string[] }[] = [];
  let open: { first: number; lines: string[] } | undefined;
  for (const [index, line] of page.split('\n').entries()) {
    if (line.startsWith('    ')) {
      if (open === undefined) {
        open = { first: index + 1, lines: [] };
        found.push(open);
      }
      open.lines.push(line.slice(4));
    } else if (line !== '') open = undefined;
    else open?.lines.push('');
  }
  return found;
}

/** Returns true if `printed` matches the documented output, where a `...` line matches any lines. */
export function isShown(shown: string, printed: string): boolean {
  const pattern = shown
    .split('\n')
    .map((line) => (line === '...' ? '(?:.*\\n)*?' : `${line.trimEnd().replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')}[ ]*\\n`))
    .join('');
  return new RegExp(`^${pattern}$`).test(printed.endsWith('\n') || printed === '' ? printed : `${printed}\n`);
}
