// Runs munged and slurmctld on the server, in a root made of the node image. The image is never written, and the
// mounts and processes end with this process.
import { spawn } from 'node:child_process';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Farm, serverName } from '../farm/config/farm.ts';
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

// This shell is process 1 of its namespace: when it ends, the kernel ends the rest. It ends when munged or slurmctld does.
const script = /* sh */ `
set -eu
umask 022
squashfs=$1 mounts=$2 rendered=$3 munge=$4 accounts=$5 saved=$6 orders=$7 key=$8 name=$9
mount -t tmpfs -o mode=0755 tmpfs "$mounts"
cd "$mounts"
mkdir below upper scratch root
mount -t squashfs -o ro,loop "$squashfs" below
mount -t overlay -o nosuid,lowerdir=below,upperdir=upper,workdir=scratch overlay root
mount -t proc proc root/proc
mount --rbind /dev root/dev
lend() { mkdir -p "root$2" && mount --bind "$1" "root$2"; }
lend "$rendered" /etc/slurm
lend "$munge" /run/munge
lend "$accounts" /run/userdb
lend "$saved" ${savedPath}
lend "$orders" /run/orders
install -m 0400 "$key" root/run/munge.key
echo "$name" >/proc/sys/kernel/hostname
ln -sf slurm/${hostsFile} root/etc/hosts
sed -i 's/^hosts:.*/hosts: files/' root/etc/nsswitch.conf
program() {
  # shellcheck disable=SC2016 # the text of another program
  printf '#!/bin/sh\\nnew=$(mktemp /run/orders/.XXXXXX) && echo "%s $1" >"$new" && mv "$new" "/run/orders/$(date +%%s%%N)"\\n' "$1" >"root$2"
  chmod 0755 "root$2"
}
program on ${powerPrograms.on}
program off ${powerPrograms.off}
chroot root chown -R slurm:slurm ${savedPath} /run/orders
chroot root chown root:root /run/munge /var/lib/munge /var/log/munge
rm -f "$munge"/munge.socket.2*
trap 'trap "" TERM; [ -z "\${controller-}" ] || { kill "$controller"; wait "$controller"; }; exit' TERM
{ chroot root munged --foreground --key-file=/run/munge.key --pid-file=/run/munged.pid || true; kill 1; } &
until [ -S "$munge/munge.socket.2" ]; do sleep 0.1; done
chroot root slurmctld -D &
controller=$!
wait "$controller"
`;

/** Starts the daemons from the image version in `image`. `onLine` gets each line of their logs. */
export function startSlurmctld(farm: Farm, image: string, onLine: (line: string) => void): Slurmctld {
  const { mounts, rendered, munge, accounts, saved, orders, mungeKey } = batchPlaces(farm.directory);
  const words = [join(image, squashfsFile), mounts, rendered, munge, accounts, saved, orders, mungeKey, serverName(farm)];
  const namespaces = ['--mount', '--propagation', 'private', '--uts', '--pid', '--fork', '--kill-child=TERM'];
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
