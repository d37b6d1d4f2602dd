// Runs external programs and returns their output or a clear error.
import { spawn } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { FarmError, systemCode } from './errors.ts';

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
  return `apt-get install ${packages.get(command) ?? `the package that has ${command}`}`;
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

/**
 * Runs `command` and returns its stdout. Throws `FarmError` `program.missing` or `program.failed`, or the signal's
 * reason.
 */
export async function run(command: string, args: readonly string[], options: RunOptions = {}): Promise<Buffer> {
  const child = spawn(command, args, {
    cwd: options.cwd,
    env: options.env,
    signal: options.signal,
    killSignal: options.killSignal,
    stdio: ['pipe', 'pipe', 'pipe'],
  });
  const stdout: Buffer[] = [];
  const errors: string[] = [];
  let partial = '';
  child.stdout.on('data', (chunk: Buffer) => stdout.push(chunk));
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    const lines = (partial + chunk).split(/[\r\n]+/);
    partial = lines.pop() ?? '';
    errors.push(...lines);
    if (errors.length > 200) errors.splice(0, errors.length - quotedLines);
  });
  child.stdin.on('error', () => {}); // ignore EPIPE; the exit status decides
  child.stdin.end(options.input);
  const status = await new Promise<number | string>((resolve, reject) => {
    child.on('error', (error) => {
      // The abort reason is more informative than Node's AbortError.
      if (options.signal?.aborted === true) return reject(options.signal.reason);
      const missing = systemCode(error) === 'ENOENT';
      reject(
        missing ? new FarmError('program.missing', `${command} is not installed`, installHint(command), error) : error,
      );
    });
    child.on('close', (code, signal) => resolve(code ?? String(signal)));
  });
  if (status !== 0) {
    if (partial !== '') errors.push(partial);
    throw new ProgramError(command, args, status, errors.slice(-quotedLines));
  }
  return Buffer.concat(stdout);
}
