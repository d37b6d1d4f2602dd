// Lets sessions begin with only the instructions that all nodes have, so that their programs can go to the oldest PC: pam_env.conf(5).
// The file is not touched in a farm of equal processors.
import { readFile, rename, writeFile } from 'node:fs/promises';
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { commonIn, tunablesFor } from '../../cluster/instructions.ts';

const mark = '# farm-agent writes the next line: the processors of this farm differ.\n';

export interface SessionOptions {
  /** False if programs of sessions are not adopted; they keep all instructions then. */
  readonly isAdopting: boolean;
  readonly log: Log;
  readonly path?: string;
}

/** Returns a function that takes the body of each answer to a report, and settles when the file agrees with it. The function never rejects. */
export function sessionInstructions({ isAdopting, log, path = '/etc/security/pam_env.conf' }: SessionOptions): (answer: string) => Promise<void> {
  let written: string | undefined;
  let writing = Promise.resolve();

  async function write(lines: string): Promise<void> {
    const old = await readFile(path, 'latin1');
    const fresh = withLines(old, lines);
    if (fresh === old) return;
    await writeFile(`${path}.new`, fresh, { encoding: 'latin1', mode: 0o644 });
    await rename(`${path}.new`, path);
    log('info', 'sessions.instructions', { file: path, limited: lines !== '' });
  }

  return (answer) => {
    const common = commonIn(answer);
    if (common === undefined) return writing;
    // The oldest PC has the line too: its jobs start programs on newer ones.
    const lines = isAdopting && common !== 'all' ? `${mark}GLIBC_TUNABLES DEFAULT=${tunablesFor(common)}\n` : '';
    if (lines === written) return writing;
    written = lines;
    writing = writing
      .then(() => write(lines))
      .catch((error: unknown) => log(lines === '' ? 'debug' : 'warn', 'sessions.unchanged', { file: path, reason: sentence(error) }));
    return writing;
  };
}

/** Puts the agent's lines first, in the place of its old ones: a later line of the administrator for the same variable wins. */
function withLines(text: string, lines: string): string {
  const at = text.indexOf(mark);
  return lines + (at < 0 ? text : text.slice(0, at) + text.slice(at + mark.length).replace(/^GLIBC_TUNABLES .*\n?/, ''));
}
