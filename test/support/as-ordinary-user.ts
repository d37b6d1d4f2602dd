// Runs code without root's rights. That takes a child process: after a change of uid, a process is no longer dumpable,
// so that without CAP_SYS_PTRACE later tests could not read its /proc/PID (prctl(2)).
import { execFileSync } from 'node:child_process';
import { buildSync } from 'esbuild';

/** Returns the output of the module `source`, whose imports are relative to `directory`. */
export function asOrdinaryUser(directory: string, source: string): string {
  const stdin = { contents: source, resolveDir: directory };
  const [bundle] = buildSync({ stdin, bundle: true, platform: 'node', format: 'esm', write: false }).outputFiles;
  // Debian's Node.js refuses process.setuid. The link works even if Node.js is installed in root's home.
  const user = process.geteuid?.() === 0 ? { uid: 65534, cwd: '/' } : {};
  return execFileSync('/proc/self/exe', ['--input-type=module'], { input: bundle?.text, encoding: 'utf8', ...user });
}
