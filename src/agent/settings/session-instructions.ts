// Restricts login sessions, through pam_env.conf(5), to the instructions common to all nodes, so that their programs
// can migrate anywhere. Does nothing if all CPUs are alike.
import { readFile, rename, writeFile } from 'node:fs/promises';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { parseCommonFeatures, tunablesFor } from '../../cluster/cpu-features.ts';

const mark = '# farm-agent writes the next line: the processors of this farm differ.\n';

export interface SessionOptions {
  /** If false, sessions stay unrestricted. */
  readonly isAdopting: boolean;
  readonly log: Log;
  readonly path?: string;
}

/** Returns a handler that updates the file from each report response. It never rejects. */
export function sessionInstructions({
  isAdopting,
  log,
  path = '/etc/security/pam_env.conf',
}: SessionOptions): (response: string) => Promise<void> {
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

  return (response) => {
    const common = parseCommonFeatures(response);
    if (common === undefined) return writing;
    // Needed on the oldest PC too, since its jobs start programs on newer ones.
    const lines = isAdopting && common !== 'all' ? `${mark}GLIBC_TUNABLES DEFAULT=${tunablesFor(common)}\n` : '';
    if (lines === written) return writing;
    written = lines;
    writing = writing
      .then(() => write(lines))
      .catch((error: unknown) =>
        log(lines === '' ? 'debug' : 'warn', 'sessions.unchanged', { file: path, reason: errorMessage(error) }),
      );
    return writing;
  };
}

/** Replaces the agent's lines, placing them first so that the administrator's take precedence. */
function withLines(text: string, lines: string): string {
  const at = text.indexOf(mark);
  return (
    lines + (at < 0 ? text : text.slice(0, at) + text.slice(at + mark.length).replace(/^GLIBC_TUNABLES .*\n?/, ''))
  );
}
