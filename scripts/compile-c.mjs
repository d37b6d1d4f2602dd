// Compiles the C programs in src/helpers/. They are static, because they run on the nodes, whose libraries may be older.
import { spawnSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** Debian's gcc has this name on x86-64, and its cross compiler elsewhere. */
const compiler = 'x86_64-linux-gnu-gcc';

/** The libraries of each program, by its directory. Each has a header of its name. */
const libraries = { deputy: ['sodium'], pack: ['sodium', 'zstd'] };

export const librariesNotice = `
agent/farm-deputy and initramfs/farm-pack are linked with libsodium (ISC license) and the GNU C Library (LGPL 2.1 or
later) of the machine that built them, and farm-pack with libzstd (BSD license). Their licenses are in
/usr/share/doc/libsodium-dev/copyright, /usr/share/doc/libc6/copyright and /usr/share/doc/libzstd-dev/copyright.
`;

/**
 * Returns why the program could not be compiled, or undefined. The rest of farm works without it.
 * @param {keyof typeof libraries} program
 * @param {string} output
 * @param {readonly string[]} flags
 */
export function compileC(program, output, flags = ['-O2', '-static', '-s']) {
  const names = libraries[program];
  const probe = spawnSync(compiler, ['-E', '-'], {
    input: names.map((name) => `#include <${name}.h>\n`).join(''),
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const packages = names.map((name) => `lib${name}-dev`).join(' ');
  if (probe.status !== 0) return `run "apt-get install gcc libc6-dev ${packages}" and install farm again`;
  const cwd = fileURLToPath(new URL(`../src/helpers/${program}`, import.meta.url));
  const files = readdirSync(cwd, { recursive: true, encoding: 'utf8' }).filter((name) => /\.[cS]$/.test(name));
  const words = ['-std=gnu11', '-D_GNU_SOURCE', '-Wall', '-Wextra', ...flags, '-o', output, ...files.sort()];
  const { status } = spawnSync(compiler, [...words, ...names.map((name) => `-l${name}`)], { cwd, stdio: 'inherit' });
  return status === 0 ? undefined : `${compiler} failed; it needs the headers of Debian 12 or newer`;
}
