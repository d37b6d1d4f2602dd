// Starts the first process of a job, and waits until it has built the job's view of its home.
import { spawn } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { Readable, Writable } from 'node:stream';
import { FarmError } from '../../base/errors.ts';
import { portableTunables } from '../job/versions.ts';
import { equal, hurried, setPrecedence } from '../machine/precedence.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import { type Ends, mountSources, type Place, type Places, spawned, systemPath } from './body.ts';
import { initScript, leadingWords, mainScript, scriptEnvironment, startScript } from './init.ts';

const namespaces = ['--pid', '--mount', '--ipc', '--uts', '--time'];
const complaintLength = 2000;

/** The program with which a job's first process goes on, once it has the job's view of its home. */
export interface Beginning {
  /** A script for sh(1). It writes `ready` to descriptor 4, reads a line from there, and closes it. */
  readonly main: string;
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Further descriptors, which the script has from number 5 on. */
  readonly fds: readonly number[];
}

/** Returns the beginning of a job that starts its program anew. */
export function freshBeginning(spec: JobSpec): Beginning {
  const { environment, shell } = scriptEnvironment(startScript(spec));
  // The job's first process and its terminal move with it, so they have to be portable too.
  const tunables = spec.portable && { GLIBC_TUNABLES: portableTunables };
  return { main: mainScript, words: [...leadingWords(spec, getPriority()), ...shell], environment: { ...environment, ...tunables }, fds: [] };
}

/** Returns the process id of the first process. Throws FarmError `job.start`; only processes in the job's cgroup can be left then. */
export async function launch(places: Places, spec: JobSpec, { directory, cgroup }: Place, ends: Ends, beginning: Beginning): Promise<number> {
  const root = await places.rootOf(spec.home);
  const init = ['perl', '-e', initScript, '--', cgroup.path, root, join(directory, 'root'), spec.hostname, places.devices, String(spec.mounts.length)];
  const sources = mountSources(places, spec, root);
  const words = [...spec.mounts.flatMap((path, index) => [sources[index] ?? path, path]), ...beginning.words];
  const errors = ends.errors ?? ends.output;
  const maker = spawn('unshare', [...namespaces, '--fork', '--propagation', 'private', ...init, ...words], {
    stdio: [ends.input.reader, ends.output.writer, errors.writer, ends.status.writer, 'pipe', ...beginning.fds],
    env: { PATH: systemPath, FARM_MAIN: beginning.main, ...beginning.environment },
    cwd: '/',
    detached: true,
  });
  const pid = await spawned(maker);
  const closed = new Promise((resolve) => maker.stdio[4]?.once('close', resolve));
  try {
    setPrecedence([pid], hurried);
    const said = await setupWords(maker.stdio[4]);
    if (!/^ready$/m.test(said))
      throw new FarmError('job.start', `the job cannot be started: ${said.trim() || 'its first process ended'}`, 'see the node for criu, mounts and cgroups');
    const first = Number((await readFile(`/proc/${pid}/task/${pid}/children`, 'utf8')).trim());
    // unshare(1) only waits for the first process, which goes on under init.
    maker.kill('SIGKILL');
    setPrecedence([first], equal);
    await told(maker.stdio[4], 'go\n');
    await closed; // criu cannot save a job that still has this connection
    return first;
  } finally {
    maker.kill('SIGKILL');
    maker.stdio[4]?.destroy();
  }
}

async function told(stream: unknown, words: string): Promise<void> {
  if (!(stream instanceof Writable)) return;
  await new Promise<void>((resolve, reject) => {
    stream.write(words, (error) => (error === null || error === undefined ? resolve() : reject(error)));
  });
}

/** Returns everything that the first process writes up to `ready`, or up to its end. */
function setupWords(stream: unknown): Promise<string> {
  if (!(stream instanceof Readable)) return Promise.resolve('');
  let said = '';
  return new Promise((resolve) => {
    stream.on('data', (chunk: Buffer) => {
      said += chunk.toString();
      if (/^ready$/m.test(said) || said.length > complaintLength) resolve(said);
    });
    stream.once('close', () => resolve(said));
    stream.once('error', () => resolve(said));
  });
}
