// Runs external programs and returns their output or a clear error.

import { spawn } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { Readable, Writable } from 'node:stream';
import { FarmError, systemCode } from './errors.ts';
import { installCommand } from './installed/packages.ts';

export interface RunOptions {
  readonly cwd?: string;
  readonly env?: NodeJS.ProcessEnv;
  readonly input?: string | Buffer;
  readonly signal?: AbortSignal;
  /** Signal that ends the program when `signal` aborts. Default: SIGTERM. */
  readonly killSignal?: NodeJS.Signals;
}

/** Trailing stderr lines quoted in the error message. */
const quotedLines = 8;

/** Debian packages for required programs that a minimal server lacks. */
const packages: ReadonlyMap<string, string> = new Map([
  ...['bzip2', 'gzip', 'mmdebstrap', 'openssl', 'syslinux', 'tar', 'xorriso', 'zstd'].map(
    (name) => [name, name] as const,
  ),
  ...Object.entries({
    depmod: 'kmod',
    dnsmasq: 'dnsmasq-base',
    ip: 'iproute2',
    mcopy: 'mtools',
    mformat: 'mtools',
    mksquashfs: 'squashfs-tools',
    nft: 'nftables',
    xz: 'xz-utils',
  }),
]);

/** Returns the hint for `program.missing`. */
export function installHint(command: string): string {
  return installCommand(packages.get(command) ?? `the package that has ${command}`);
}

/** The error `program.failed`. */
export class ProgramError extends FarmError {
  /** The exit status, or the name of the signal that killed the program. */
  readonly exitStatus: number | string;
  /** The last lines of its standard error. */
  readonly stderr: readonly string[];

  constructor(command: string, args: readonly string[], exitStatus: number | string, stderr: readonly string[]) {
    const quote = stderr.join('\n  ');
    const message = `${command} ended with ${exitStatus}${quote === '' ? '' : `:\n  ${quote}`}`;
    super('program.failed', message, `the call was: ${[command, ...args].join(' ').slice(0, 400)}`);
    this.exitStatus = exitStatus;
    this.stderr = stderr;
  }
}

/** Returns true if the program is on PATH. */
export function isInstalled(program: string): boolean {
  const { PATH = '' } = process.env;
  return PATH.split(delimiter).some((directory) => {
    try {
      accessSync(join(directory, program), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

export interface Program {
  readonly stdin: Writable;
  readonly stdout: Readable;
  /** Rejects with `FarmError` `program.missing`, a `ProgramError`, or the signal's reason. It may be awaited late. */
  readonly ended: Promise<void>;
  kill(): void;
}

/** Starts `command` for a caller that writes its input or reads its output as a stream. */
export function startProgram(
  command: string,
  args: readonly string[],
  { cwd, env, signal, killSignal }: Omit<RunOptions, 'input'> = {},
): Program {
  const child = spawn(command, args, { cwd, env, signal, killSignal });
  let lines: readonly string[] = [''];
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    lines = (lines.join('\n') + chunk).split(/[\r\n]+/).slice(-quotedLines - 1);
  });
  child.stdin.on('error', () => {}); // ignore EPIPE; the exit status decides
  const ended = new Promise<void>((resolve, reject) => {
    child.on('error', (error) => {
      // The abort reason is more informative than Node's AbortError.
      if (signal?.aborted === true) reject(signal.reason);
      else if (systemCode(error) !== 'ENOENT') reject(error);
      else reject(new FarmError('program.missing', `${command} is not installed`, installHint(command), error));
    });
    child.on('close', (code, by) => {
      if (code === 0) return resolve();
      const stderr = lines.filter((line) => line !== '').slice(-quotedLines);
      reject(new ProgramError(command, args, code ?? String(by), stderr));
    });
  });
  ended.catch(() => {});
  return { stdin: child.stdin, stdout: child.stdout, ended, kill: () => void child.kill() };
}

/** Runs `command` and returns its stdout. Throws like `Program.ended`. */
export async function run(command: string, args: readonly string[], options: RunOptions = {}): Promise<Buffer> {
  const { stdin, stdout, ended } = startProgram(command, args, options);
  const chunks: Buffer[] = [];
  stdout.on('data', (chunk: Buffer) => chunks.push(chunk));
  stdin.end(options.input);
  await ended;
  return Buffer.concat(chunks);
}

/** Returns the error of a program that has run and failed, or undefined if it has succeeded. Throws other errors. */
export async function failureOf(ended: Promise<unknown>): Promise<ProgramError | undefined> {
  try {
    await ended;
    return undefined;
  } catch (error) {
    if (error instanceof ProgramError) return error;
    throw error;
  }
}
