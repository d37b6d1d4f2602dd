// Runs munged and slurmctld on the server, chrooted into an overlay of the node image. Mounts and daemons end with this
// process.
import { spawn } from 'node:child_process';
import { hostname } from 'node:os';
import { createInterface } from 'node:readline';
import { shellProgram } from '../../base/shell.ts';
import { type Farm, serverName } from '../../config/farm.ts';
import mountRoot from '../../image/root/mount-root.sh' with { type: 'text' };
import { sssdDirectory } from '../sssd/settings.ts';
import { slurmUser } from './accounts.ts';
import { batchPaths } from './paths.ts';
import { powerPrograms, savedPath } from './slurm-conf.ts';
import slurmctld from './slurmctld.sh' with { type: 'text' };

export interface Slurmctld {
  /** Resolves with the daemons' last errors when they exit. */
  readonly ended: Promise<string>;
  /** Stops the daemons, letting slurmctld save its jobs first. */
  stop(): Promise<void>;
}

/** Log lines retained to explain an exit. */
const maxQuotedLines = 4;

/** Ignores the missing state files of a new queue. */
export function isErrorLine(line: string): boolean {
  return /\b(error|fatal):/i.test(line) && !/state file .*: No such file|Trying backup state save file/.test(line);
}

/** slurmctld's hosts(5), next to slurm.conf. It avoids DNS, since a hung name server would stall all of Slurm. */
export const hostsFile = 'hosts';

/**
 * Includes the server's own host name, which differs from the name nodes use, because slurmctld replies to srun by host
 * name.
 */
export function hostsText(farm: Farm): string {
  const own = hostname();
  const server = `${farm.networks[0]?.server} ${[...new Set([serverName(farm), own, own.split('.')[0]])].join(' ')}`;
  return `${['127.0.0.1 localhost', server, ...farm.nodes.map(({ address, name }) => `${address} ${name}`)].join('\n')}\n`;
}

/** Starts the daemons from the image version in `image`. `onLine` gets each line of their logs. */
export function startSlurmctld(farm: Farm, image: string, onLine: (line: string) => void): Slurmctld {
  const { mounts, rendered, munge, accounts, saved, orders, mungeKey } = batchPaths(farm.directory);
  const args = [
    image,
    mounts,
    rendered,
    munge,
    accounts,
    saved,
    orders,
    mungeKey,
    serverName(farm),
    farm.sssd ? sssdDirectory(farm.directory) : '',
  ];
  const namespaces = ['--mount', '--propagation', 'private', '--uts', '--pid', '--fork'];
  const script = shellProgram(mountRoot + slurmctld, {
    slurm_id: String(slurmUser.uid),
    state_path: savedPath,
    hosts_file: hostsFile,
    power_on: powerPrograms.on,
    power_off: powerPrograms.off,
  });
  const child = spawn('unshare', [...namespaces, 'sh', '-c', script, 'farm-slurmctld', ...args], {
    stdio: 'pipe', // the script ends when its input is closed, by `stop` or by the death of this process
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LANG: 'C.UTF-8' },
    detached: true, // Ctrl-C must not stop munged before slurmctld
  });
  const last: string[] = [];
  const remember = (line: string): void => {
    // Output of the shell and mount has no log level.
    if (/^(slurmctld|munged|slurmscriptd): /.test(line) && !isErrorLine(line)) return;
    if (last.push(line) > maxQuotedLines) last.shift();
  };
  for (const input of [child.stdout, child.stderr]) createInterface({ input }).on('line', remember).on('line', onLine);
  child.on('error', ({ message }) => remember(message));
  const ended = new Promise<string>((resolve) => child.on('close', () => resolve(last.join('; '))));
  return {
    ended,
    async stop() {
      child.stdin.destroy();
      await ended;
    },
  };
}
