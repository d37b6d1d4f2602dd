// A pristine Debian server in namespaces. Its instances start from a root that mmdebstrap has built once.
import { type ChildProcessWithoutNullStreams, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { cgroupsTop } from '../../src/agent/jobs/proc/cgroups.ts';
import { Cgroup } from '../../src/agent/jobs/self-contained/criu/cgroup.ts';
import { hostMirror } from '../../src/image/apt/host-mirror.ts';
import { sourceLines } from '../../src/image/mirror.ts';
import { whileLocked } from './build-once.ts';
import { registryCertificates } from './certificates.ts';
import { top } from './farm-under-test.ts';
import { withHostNode } from './host-node.ts';

export interface FreshServer {
  /** Host path of the instance's /srv. */
  readonly srv: string;
  /** Its init, as the host sees it. */
  readonly pid: string;
  spawn(command: string, args: readonly string[]): ChildProcessWithoutNullStreams;
  /** Runs a script with sh -e as root, and returns its output. */
  run(script: string): Promise<string>;
  end(): Promise<void>;
}

/** What the Debian package needs to build the `minimal` image, run a lab, and be a service with the batch queue. */
const packages = [
  ...['iproute2', 'mmdebstrap', 'squashfs-tools', 'xz-utils', 'zstd', 'kmod', 'openssh-client'],
  ...['nftables', 'wireguard-tools', 'wireguard-go', 'qemu-system-x86', 'ipxe-qemu'],
  ...['systemd-sysv', 'udev', 'dbus', 'libnss-systemd', 'procps', 'rpcbind'],
];

/** Returns a Debian root in `.farm/NAME`, which is built once. `hooks` are options of mmdebstrap. */
export function debianRoot(
  name: string,
  included: readonly string[],
  hooks: readonly string[] = [],
  suite = 'trixie',
): string {
  const root = join(top, '.farm', name);
  whileLocked(root, () => {
    if (!existsSync(root)) bootstrap(root, included, hooks, suite);
  });
  return root;
}

function bootstrap(root: string, included: readonly string[], hooks: readonly string[], suite: string): void {
  const mirror = hostMirror('debian');
  const quick = ['--dpkgopt=force-unsafe-io', '--dpkgopt=path-exclude=/usr/share/doc/*', '--skip=cleanup/apt/lists'];
  rmSync(`${root}.new`, { recursive: true, force: true });
  const words = [
    '--quiet',
    '--variant=apt',
    ...quick,
    ...hooks,
    `--include=${included.join()}`,
    suite,
    `${root}.new`,
    ...sourceLines({ distribution: 'debian', suite }, mirror),
  ];
  execFileSync('unshare', ['--mount', 'mmdebstrap', ...words], { stdio: ['ignore', 'inherit', 'inherit'] });
  renameSync(`${root}.new`, root);
}

/**
 * Arguments: the root, a writable directory, npm's cache and the init program. Name resolution and certificates come
 * from the host.
 */
const enter = /* sh */ `set -e
root=$1 cache=$3
cd "$2"
shift 3
mkdir upper scratch root
mount -t overlay -o "lowerdir=$root,upperdir=upper,workdir=scratch" overlay root
mkdir -p root/old root/root/.npm root/etc/ssl/certs
cp --remove-destination /etc/resolv.conf /etc/hosts root/etc/
[ ! -e /etc/ssl/certs/ca-certificates.crt ] || cp /etc/ssl/certs/ca-certificates.crt root/etc/ssl/certs/
mount --bind srv root/srv
mount --bind "$cache" root/root/.npm
mount -t proc proc root/proc
# A writable /sys would let systemd and udev work on this machine's devices.
mount -t sysfs -o ro sysfs root/sys
mount -t cgroup2 cgroup2 root/sys/fs/cgroup
mount --bind -o ro root/proc/sys root/proc/sys
mount --bind root/proc/sys/kernel/hostname root/proc/sys/kernel/hostname
mount -o remount,bind,rw root/proc/sys/kernel/hostname
mount -t tmpfs -o mode=755 tmpfs root/dev
mkdir root/dev/net root/dev/pts
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty /dev/fd /dev/stdin /dev/stdout /dev/stderr root/dev/
cp -a /dev/net/tun root/dev/net/
find /dev -maxdepth 1 -name 'loop*' -exec cp -a -t root/dev {} +
mount -t devpts -o newinstance,ptmxmode=0666 devpts root/dev/pts
ln -s pts/ptmx root/dev/ptmx
cd root
pivot_root . old
umount -l /old
echo
exec "$@"`;

function usualRoot(): string {
  return debianRoot('fresh-debian-node', packages, [
    ...withHostNode,
    '--customize-hook=chroot "$1" systemctl disable rpcbind.service rpcbind.socket',
  ]);
}

/** With `systemd`, boots systemd in an empty private network; otherwise shares the host's network. */
export async function startFreshServer({ systemd = false, root = usualRoot() } = {}): Promise<FreshServer> {
  const scratch = mkdtempSync(join(top, '.farm', 'server-'));
  const srv = join(scratch, 'srv');
  const cache = join(homedir(), '.npm');
  const group = new Cgroup(join(cgroupsTop(), `farm-fresh-${process.pid}`));
  for (const path of [srv, cache, group.path]) mkdirSync(path, { recursive: true });
  const spaces = ['--mount', '--pid', '--uts', '--ipc', '--cgroup', ...(systemd ? ['--net'] : [])];
  const { npm_config_registry, FARM_RELEASE_RUN } = process.env;
  const env = {
    PATH: '/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    HOME: '/root',
    container: 'farm-test',
    ...registryCertificates,
    npm_config_registry,
    FARM_RELEASE_RUN, // scripts/sweep.mjs finds leftover processes by it
  };
  const first = [
    'sh',
    '-c',
    enter,
    'sh',
    root,
    scratch,
    cache,
    ...(systemd ? ['/sbin/init'] : ['sh', '-c', 'sleep infinity & wait']),
  ];
  const inGroup = ['-c', /* sh */ 'echo 0 > "$0/cgroup.procs" && exec "$@"', group.path];
  const keeper = spawn('sh', [...inGroup, 'unshare', ...spaces, '--fork', '--kill-child', ...first], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = once(keeper, 'exit');
  await Promise.race([
    once(keeper.stdout, 'data'),
    ended.then(() => Promise.reject(new Error('the fresh Debian has not started'))),
  ]);
  const pid = readFileSync(`/proc/${keeper.pid}/task/${keeper.pid}/children`, 'utf8').trim();
  return {
    srv,
    pid,
    spawn: (command, args) => spawn('nsenter', [...spaces, '--target', pid, command, ...args], { env }),
    run: async (script) =>
      (
        await promisify(execFile)('nsenter', [...spaces, '--target', pid, 'sh', '-ec', `cd /srv; ${script}`], { env })
      ).stdout.trim(),
    async end() {
      await group.kill();
      await ended;
      execFileSync('find', [group.path, '-depth', '-type', 'd', '-delete']);
      rmSync(scratch, { recursive: true });
    },
  };
}
