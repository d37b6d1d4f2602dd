// Runs munged and slurmctld on the server, in a root made of the node image. The image is never written, and the
// mounts and processes end with this process.
import { spawn } from 'node:child_process';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { shellProgram } from '../base/shell.ts';
import { type Farm, serverName } from '../farm/config/farm.ts';
import slurmctld from '../helpers/slurmctld.sh' with { type: 'text' };
import { squashfsFile } from '../image/built.ts';
import { batchPlaces } from './places.ts';
import { powerPrograms, savedPath } from './slurm-conf.ts';

export interface Slurmctld {
  /** Settles with the last errors of the daemons, when they have ended. */
  readonly ended: Promise<string>;
  /** Lets slurmctld save its jobs, and ends the daemons. */
  stop(): Promise<void>;
}

/** Lines that are kept for the reason of an end. */
const quotedLines = 4;

/** Returns true for an error in the daemons' log, but not for the files of saved jobs that a new queue lacks. */
export function isComplaint(line: string): boolean {
  return /\b(error|fatal):/i.test(line) && !/state file .*: No such file|Trying backup state save file/.test(line);
}

/** Name of slurmctld's hosts(5), beside slurm.conf. It asks no name server: all of Slurm would stand while one is silent. */
export const hostsFile = 'hosts';

/** Returns the names that slurmctld needs: it answers each srun at the host name of its machine, which for the server is not the one that nodes know. */
export function hostsText(farm: Farm): string {
  const own = hostname();
  const server = `${farm.networks[0]?.server} ${[...new Set([serverName(farm), own, own.split('.')[0]])].join(' ')}`;
  return `${['127.0.0.1 localhost', server, ...farm.nodes.map(({ address, name }) => `${address} ${name}`)].join('\n')}\n`;
}

/** Starts the daemons from the image version in `image`. `onLine` gets each line of their logs. */
export function startSlurmctld(farm: Farm, image: string, onLine: (line: string) => void): Slurmctld {
  const { mounts, rendered, munge, accounts, saved, orders, mungeKey } = batchPlaces(farm.directory);
  const words = [join(image, squashfsFile), mounts, rendered, munge, accounts, saved, orders, mungeKey, serverName(farm)];
  const namespaces = ['--mount', '--propagation', 'private', '--uts', '--pid', '--fork', '--kill-child=TERM'];
  const script = shellProgram(slurmctld, { state_path: savedPath, hosts_file: hostsFile, power_on: powerPrograms.on, power_off: powerPrograms.off });
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', 'unshare', ...namespaces, 'sh', '-c', script, 'farm-slurmctld', ...words], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LANG: 'C.UTF-8' },
    detached: true, // Ctrl-C must not end munged before slurmctld
  });
  const last: string[] = [];
  const note = (line: string): void => {
    // The lines of the shell and of mount have no level.
    if (/^(slurmctld|munged|slurmscriptd): /.test(line) && !isComplaint(line)) return;
    if (last.push(line) > quotedLines) last.shift();
  };
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', note).on('line', onLine);
  child.on('error', ({ message }) => note(message));
  const ended = new Promise<string>((resolve) => child.on('close', () => resolve(last.join('; '))));
  return {
    ended,
    async stop() {
      child.kill('SIGKILL'); // unshare ignores other signals, and its end is a SIGTERM for the shell
      await ended;
    },
  };
}
