// Mounts the directory of checkpoints from the farm's server, when it is first wanted. docs/decisions/checkpoints.md.
import { lookup } from 'node:dns/promises';
import { chmod, mkdir, readFile } from 'node:fs/promises';
import { FarmError, sentence } from '../../../base/errors.ts';
import { run } from '../../../base/processes.ts';
import { checkpointsPath } from '../../../cluster/messages/server/jobs.ts';
import { isNfsMount } from '../../mfs/loopback-mount.ts';

const defaultPlace = '/run/farm-agent/checkpoints';
const nfsPort = 2049;
const patience = 30_000;

/**
 * Options of the mount. `soft`: without its server a checkpoint fails after some minutes, and the job runs on. `lookupcache=none`: names are looked up anew
 * each time, because a node must not learn too late that another one has claimed a job.
 */
const options = 'vers=3,proto=tcp,mountproto=tcp,nolock,lookupcache=none,acdirmax=1,soft,timeo=600,retrans=2,nosuid,nodev,noexec';

/** Returns a function that gives the directory, mounted; each call tries again until that has worked. Throws `FarmError` `checkpoint.place`. */
export function mountedStore(server: string, at: string = defaultPlace): () => Promise<string> {
  let done: Promise<string> | undefined;
  const mount = async (): Promise<string> => {
    try {
      if (!isNfsMount(await readFile('/proc/self/mountinfo', 'utf8'), at)) {
        const { address } = await lookup(server, 4);
        await mkdir(at, { recursive: true, mode: 0o700 });
        const all = `${options},addr=${address},port=${nfsPort},mountport=${nfsPort}`;
        await run('mount', ['-i', '-t', 'nfs', '-o', all, `${address}:${checkpointsPath}`, at], { signal: AbortSignal.timeout(patience) });
        await chmod(at, 0o700); // images have the memory of programs, which is nobody's business
      }
      return at;
    } catch (error) {
      throw new FarmError(
        'checkpoint.place',
        `there is no place for checkpoints: ${checkpointsPath} of ${server} cannot be mounted: ${sentence(error)}`,
        'does farm serve run there, with NFS? farm status',
        error,
      );
    }
  };
  return () => {
    done ??= mount().catch((error: unknown) => {
      done = undefined;
      throw error;
    });
    return done;
  };
}
