// Compiles src/helpers/deputy/. The program is static, because it runs on the nodes, whose libraries may be older.
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const sources = fileURLToPath(new URL('../src/helpers/deputy', import.meta.url));
/** Debian's gcc has this name on x86-64, and its cross compiler elsewhere. */
const compiler = 'x86_64-linux-gnu-gcc';

export const deputyNotice = `
agent/farm-deputy is linked with libsodium (ISC license) and the GNU C Library (LGPL 2.1 or later) of the machine that
built it. Their licenses are in /usr/share/doc/libsodium-dev/copyright and /usr/share/doc/libc6/copyright.
`;

/**
 * Returns why the program could not be compiled, or undefined. The rest of farm works without it.
 * @param {string} output
 * @param {readonly string[]} flags
 */
export function compileDeputy(output, flags = ['-O2', '-static', '-s']) {
  const probe = spawnSync(compiler, ['-E', '-'], {
    input: '#include <sodium.h>\n',
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  if (probe.status !== 0) return 'run "apt-get install gcc libc6-dev libsodium-dev" and install farm again';
  const files = readdirSync(sources).filter((name) => name.endsWith('.c'));
  const words = ['-std=gnu11', '-D_GNU_SOURCE', '-Wall', '-Wextra', ...flags, '-o', output];
  const { status } = spawnSync(compiler, [...words, ...files.sort(), '-lsodium'], { cwd: sources, stdio: 'inherit' });
  return status === 0 ? undefined : `${compiler} failed; it needs the headers of Debian 12 or newer`;
}
