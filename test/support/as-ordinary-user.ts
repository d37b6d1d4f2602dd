// Runs code without root's rights. That takes a child process: after a change of uid, a process is no longer dumpable,
// so that without CAP_SYS_PTRACE later tests could not read its /proc/PID (prctl(2)).
import { execFileSync } from 'node:child_process';
import { buildSync } from 'esbuild';

/** Returns the output of the module `source`, whose imports are relative to `directory`. */
export function asOrdinaryUser(directory: string, source: string): string {
  const contents = `if (process.geteuid() === 0) process.setuid(65534);\n${source}`;
  const stdin = { contents, resolveDir: directory };
  const [bundle] = buildSync({ stdin, bundle: true, platform: 'node', format: 'esm', write: false }).outputFiles;
  return execFileSync(process.execPath, ['--input-type=module'], { input: bundle?.text, encoding: 'utf8' });
}
