// Three nodes made of namespaces on one shaped network, where node 1 sees node 3's /tmp/data in /mfs/3. sshfs without
// encryption stands in for /mfs, so that the host needs no NFS client.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { sharedImages } from '../../test/support/farm-under-test.ts';
import { type NativeNodes, startNativeNodes } from '../../test/support/native-nodes.ts';

const sftpPort = 7200;

/** Copies the mount $ARGV[0] to $ARGV[2] in the namespace of process $ARGV[1]: open_tree(2), setns(2), move_mount(2). */
const copyMount = /* perl */ `my ($from, $pid, $to, $itself) = (@ARGV, "");
my $tree = syscall(428, -100, $from, 1);
open(my $namespace, "<", "/proc/$pid/ns/mnt") or die $!;
syscall(308, fileno $namespace, 0) == 0 and syscall(429, $tree, $itself, -100, $to, 4) == 0 or die $!;`;

async function mountOn(nodes: NativeNodes, node: number, from: string, to: string): Promise<void> {
  const shell = nodes.start(`mkdir -p ${to}; echo $$; cat`, node);
  const [pid] = await once(shell.stdout, 'data');
  execFileSync('perl', ['-e', copyMount, from, String(pid).trim(), to]);
  shell.stdin.end();
}

export async function withDataNodes(megabytes: number, mbit: number, use: (nodes: NativeNodes) => Promise<void>) {
  const top = mkdtempSync(join(tmpdir(), 'farm-dfsa-'));
  const mounts: string[] = [];
  const run = (script: string) => execFileSync('sh', ['-ec', script], { cwd: top, stdio: 'pipe' });
  const mount = (name: string, script: string): string => {
    mkdirSync(join(top, name));
    run(script);
    mounts.unshift(join(top, name));
    return join(top, name);
  };
  let nodes: NativeNodes | undefined;
  try {
    const image = realpathSync(join(sharedImages, 'debian-13', 'current', 'root'));
    mount('ram', `mount -t tmpfs -o size=${2 * megabytes + 200}m tmpfs ram; mkdir -p ram/more/mfs/3/tmp/data`);
    const root = mount('root', `mount -t overlay -o lowerdir=ram/more:${image} overlay root`);
    // Its small inodes have times in whole seconds, as SFTP has.
    const format = `mkfs.ext2 -q -I 128 -m 0 -N 64 ram/disk ${2 * megabytes + 100}m`;
    const disk = mount('disk', `${format}; mount -o loop ram/disk disk`);
    nodes = await startNativeNodes({ root, count: 3, agents: 'balancing' });
    nodes.inNetwork(...'ip link set lo mtu 1500'.split(' '));
    nodes.inNetwork(...`tc qdisc add dev lo root tbf rate ${mbit}mbit burst 64k latency 20ms`.split(' '));
    mkdirSync(join(top, 'remote'));
    const server = `socat TCP-LISTEN:${sftpPort},bind=127.0.0.3,nodelay,accept-timeout=60 EXEC:/usr/lib/openssh/sftp-server`;
    const client = `sshfs -o directport=${sftpPort},dir_cache=no,attr_timeout=0,entry_timeout=0 127.0.0.3:${disk} ${top}/remote`;
    const listens = `for try in $(seq 100); do ss -ltn | grep -q :${sftpPort} || sleep 0.1; done`;
    nodes.inNetwork('sh', '-c', `${server} > /dev/null 2>&1 & ${listens}; ${client}`);
    mounts.unshift(join(top, 'remote'));
    await mountOn(nodes, 1, join(top, 'remote'), '/mfs/3/tmp/data');
    await mountOn(nodes, 3, disk, '/tmp/data');
    await use(nodes);
  } finally {
    await nodes?.end();
    for (const path of mounts) execFileSync('umount', ['--lazy', path]);
    rmSync(top, { recursive: true });
  }
}
