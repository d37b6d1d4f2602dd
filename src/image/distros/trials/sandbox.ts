// Runs a script in an image whose programs may be hostile. It gets no network but a loopback interface, no file of the
// server, and no privilege over it. What it writes is in memory. See mount.sh and confine.pl.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { resolve } from 'node:path';
import { Readable } from 'node:stream';
import { errorMessage } from '../../../base/errors.ts';
import { missingCapabilities } from '../../../base/installed/privileges.ts';
import { perlProgram } from '../../../base/perl/perl.ts';
import { printable } from '../../../base/printable.ts';
import { shellProgram } from '../../../base/shell.ts';
import mountRoot from '../../root/mount-root.sh' with { type: 'text' };
import confine from './confine.pl' with { type: 'text' };
import library from './library.sh' with { type: 'text' };
import mount from './mount.sh' with { type: 'text' };
import type { Answer, Question } from './trial.ts';

export interface Sandbox {
  /** The directory of the image's version. */
  readonly directory: string;
  /** Returns a tar archive of the files that lie on top of the image. */
  readonly layer: () => Iterable<Buffer>;
  readonly host: string;
  /** The addresses of the loopback interface. */
  readonly addresses: readonly string[];
  readonly signal: AbortSignal;
  readonly timeoutMs?: number;
}

const defaultTimeoutMs = 30_000;
const maxOutputBytes = 64 * 1024;
const maxReasonLength = 200;

const namespaces = [
  '--mount',
  '--propagation',
  'private',
  '--net',
  '--uts',
  '--ipc',
  '--pid',
  '--fork',
  '--kill-child',
];
const environment = { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', HOME: '/root', LC_ALL: 'C' };

/** The line that confine.pl prints before the first program of the image runs. */
const confinedMark = 'farm-trial-confined';

/** The exit status with which confine.pl ends programs that have too many processes or too much memory. */
const overLimitStatus = 78;

/** The exit statuses of library.sh. */
const worksByStatus: ReadonlyMap<unknown, Answer['works']> = new Map([
  [0, 'yes'],
  [70, 'no'],
  [77, 'untested'],
]);

/** Returns why no image can be tried on this server, if that is known beforehand. */
export function serverObstacle(): string | undefined {
  if (process.geteuid?.() !== 0) return "only root can run the root's programs";
  if (process.arch !== 'x64') return `this server is ${process.arch}, and cannot run the root's programs`;
  const missing = missingCapabilities(['CAP_SYS_ADMIN', 'CAP_NET_ADMIN', 'CAP_MKNOD']);
  return missing.length === 0 ? undefined : `running the root's programs needs ${missing.join(' and ')}`;
}

export async function askInSandbox(sandbox: Sandbox, { script, args }: Question): Promise<Answer> {
  const { directory, host, addresses, timeoutMs = defaultTimeoutMs } = sandbox;
  if (sandbox.signal.aborted) return untested('interrupted');
  const command = [
    '--pdeathsig',
    'KILL',
    'unshare',
    ...namespaces,
    'sh',
    '-c',
    shellProgram(mountRoot + mount),
    'farm-trial',
    resolve(directory),
    host,
    addresses.join(' '),
    'perl',
    '-e',
    perlProgram(confine),
    confinedMark,
    '/bin/sh',
    '-c',
    `exec 2>&1\n${shellProgram(library + script)}`,
    'farm-trial',
    ...args,
  ];
  // A session of its own keeps it away from the terminal.
  const child = spawn('setpriv', command, { env: environment, detached: true });
  let stoppedBecause: string | undefined;
  const stop = (reason: string): void => {
    stoppedBecause ??= reason;
    child.kill('SIGKILL');
  };
  const onAbort = (): void => stop('interrupted');
  const timer = setTimeout(() => stop(`the root's programs gave no answer in ${timeoutMs / 1000} s`), timeoutMs);
  sandbox.signal.addEventListener('abort', onAbort);
  const [stdout, stderr] = [child.stdout, child.stderr].map((stream) =>
    collect(stream, () => stop("the root's programs printed too much")),
  );
  child.stdin.on('error', () => {}); // after EPIPE, the exit status decides
  Readable.from(sandbox.layer())
    .on('error', (error) => stop(`an overlay cannot be read: ${errorMessage(error)}`))
    .pipe(child.stdin);
  try {
    const [status] = await once(child, 'close');
    return stoppedBecause === undefined
      ? answerOf(status, stdout?.() ?? '', stderr?.() ?? '')
      : untested(stoppedBecause);
  } catch (error) {
    return untested(`the root cannot be entered: ${errorMessage(error)}`);
  } finally {
    clearTimeout(timer);
    sandbox.signal.removeEventListener('abort', onAbort);
  }
}

/** Returns a function that returns the text so far. */
function collect(stream: Readable, onTooMuch: () => void): () => string {
  const chunks: Buffer[] = [];
  let bytes = 0;
  stream.on('data', (chunk: Buffer) => {
    bytes += chunk.length;
    if (bytes > maxOutputBytes) onTooMuch();
    else chunks.push(chunk);
  });
  return () => Buffer.concat(chunks).toString();
}

function answerOf(status: unknown, stdout: string, stderr: string): Answer {
  const [firstError = ''] = stderr.trim().split('\n');
  if (!stdout.startsWith(`${confinedMark}\n`)) return untested(`the root cannot be entered: ${firstError}`);
  if (status === overLimitStatus && firstError !== '') return untested(firstError);
  const lastLine = stdout.slice(confinedMark.length).trim().split('\n').at(-1) ?? '';
  const works = worksByStatus.get(status);
  // An empty file in the place of the shell would end with 0 too, but without the line of `works`.
  if (works !== undefined && stdout.length > confinedMark.length + 1) return { works, reason: oneLine(lastLine) };
  return untested(`the root's shell does not run here: ${lastLine || firstError || `status ${status}`}`);
}

function untested(reason: string): Answer {
  return { works: 'untested', reason: oneLine(reason) };
}

function oneLine(text: string): string {
  return printable(text.trim().slice(0, maxReasonLength));
}
