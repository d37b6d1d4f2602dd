// Starts the first process of a job, and waits until it has built the job's view of its home.
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { Readable, Writable } from 'node:stream';
import { FarmError } from '../../../base/errors.ts';
import { shellProgram } from '../../../base/shell.ts';
import { portableTunables } from '../../../cluster/instructions.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import jobMain from '../../../helpers/job-main.sh' with { type: 'text' };
import { equal, hurried, setPrecedence } from '../../machine/precedence.ts';
import { mountSources, type Place, type Places, spawned, systemPath } from './body.ts';
import type { Ends } from './holder.ts';
import { initArguments, leadingWords, scriptEnvironment, startScript } from './init.ts';

const complaintLength = 2000;

/** The program with which a job's first process goes on, once it has the job's view of its home. */
export interface Beginning {
  /** A script for sh(1). It writes `ready` to descriptor 4, reads a line from there, and closes it. */
  readonly main: string;
  readonly words: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** Further descriptors, which the script has from number 5 on. */
  readonly fds: readonly number[];
  /** The address of a root for this job alone, on which it gets the locks of the program that it replaces. */
  readonly heir?: string | undefined;
}

/** Returns the beginning of a job that starts its program anew. */
export function freshBeginning(spec: JobSpec): Beginning {
  const { environment, shell } = scriptEnvironment(startScript(spec));
  return { main: shellProgram(jobMain), words: [...leadingWords(spec), ...shell], environment, fds: [] };
}

/** Returns the process id of the first process. Throws FarmError `job.start`; only processes in the job's cgroup can be left then. */
export async function launch(places: Places, spec: JobSpec, { directory, cgroup }: Place, ends: Ends, beginning: Beginning): Promise<number> {
  const root = await places.rootOf(spec.home, beginning.heir);
  const init = [...initArguments(), cgroup.path, root, join(directory, 'root'), spec.hostname, places.devices, String(spec.mounts.length)];
  const sources = mountSources(places, spec, root);
  const words = [...spec.mounts.flatMap((path, index) => [sources[index] ?? path, path]), ...beginning.words];
  const errors = ends.errors ?? ends.output;
  const maker = spawn('perl', [...init, ...words], {
    stdio: [ends.input.reader, ends.output.writer, errors.writer, ends.status.writer, 'pipe', ...beginning.fds],
    // The first process and the job's terminal move with the job, so they must not keep it from an older processor.
    env: { PATH: systemPath, GLIBC_TUNABLES: portableTunables, FARM_MAIN: beginning.main, ...beginning.environment },
    cwd: '/',
    detached: true,
  });
  const pid = await spawned(maker);
  const closed = new Promise((resolve) => maker.stdio[4]?.once('close', resolve));
  try {
    setPrecedence([pid], hurried);
    const said = await setupWords(maker.stdio[4]);
    const [line = '', number] = /^first (\d+)\n/m.exec(said) ?? [];
    const first = Number(number);
    if (!/^ready$/m.test(said) || number === undefined) {
      const why = said.replace(line, '').trim() || 'its first process ended';
      throw new FarmError('job.start', `the job cannot be started: ${why}`, 'see the node for criu, mounts and cgroups');
    }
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
