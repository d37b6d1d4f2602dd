// Starts self-checking programs of an ordinary user, each with a `Mover`. Importing it prepares the test file for that.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, onTestFinished } from 'vitest';
import { Mover } from './moves.ts';
import { compileDeputy, compileTimeoutMs } from './program.ts';

export const top: string = mkdtempSync(join(tmpdir(), 'farm-deputy-'));
export const program: string = join(top, 'farm-deputy');
chmodSync(top, 0o711);
beforeAll(() => compileDeputy(program), compileTimeoutMs);
afterAll(() => rmSync(top, { recursive: true }));

/** The result of `finish` for a program that has noticed nothing. */
export const right = ['ready\nright\n', 0, ''] as const;

export const pythonSource = (name: string): string => readFileSync(join(import.meta.dirname, `${name}.py`), 'utf8');

export const startPython = (name: string, ...args: readonly string[]) =>
  start('/usr/bin/python3', '-c', pythonSource(name), ...args);

export function startC(name: string, ...args: readonly string[]) {
  const output = join(top, name);
  if (!existsSync(output)) execFileSync('gcc', ['-O2', '-o', output, join(import.meta.dirname, `${name}.c`)]);
  return start(output, ...args);
}

async function start(command: string, ...args: readonly string[]) {
  const child = spawn(command, args, { uid: 1000, gid: 1000, cwd: '/', env: {} });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk));
  const exited = once(child, 'exit');
  const closed = once(child, 'close');
  await once(child.stdout, 'data');
  const mover = new Mover(program, top, child.pid ?? 0);
  /** Lets the program end. Returns its output, its status or signal, and what the deputies have printed. */
  async function finish(): Promise<readonly unknown[]> {
    child.stdin.end();
    const [status, signal] = await exited;
    await closed;
    return [output, status ?? signal, mover.errors];
  }
  return { mover, finish, child, pid: child.pid ?? 0 };
}
