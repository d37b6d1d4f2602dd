// Three sealed PCs with `root: stream` read large files while other PCs and the server fail them. Every byte that they
// read is compared with the image.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import type { Lab } from '../../src/lab/lab.ts';
import { farm, labOf, makeFarm, onConsole, waitForNodes } from '../support/farm-under-test.ts';

const names = ['n1', 'n2', 'n3'];
const status = 'cat /run/farm/root.pieces.status';
let directory: string;
let lab: Lab;

/** Takes farm-pack's port before its keeper can, repeats each greeting, and sends zeros for each piece. */
const liar = /* perl */ `use strict;
use IO::Socket::INET;
my ($pack, $keeper) = @ARGV;
sub take_port { return IO::Socket::INET->new(LocalPort => 614, Listen => 8, ReuseAddr => 1) }
my $server = take_port();
kill 'STOP', $keeper;
kill 'KILL', $pack;
for (1 .. 100_000) { last if $server = take_port() }
kill 'CONT', $keeper;
die "listen: $!\\n" unless $server;
exit if fork;
while (my $client = $server->accept) {
    next if fork;
    sysread($client, my $id, 8);
    syswrite($client, $id);
    while (sysread($client, my $word, 4) == 4) { print {$client} pack('N', unpack('N', $word) & 0x7fffffff), "\\0" x 65536 }
    exit;
}
`;

beforeAll(async () => {
  directory = makeFarm('stream');
  const config = join(directory, 'farm.yaml');
  const text = readFileSync(config, 'utf8').replace(/^sealed: false/m, 'sealed: true');
  writeFileSync(config, text.replace('    console_login: true', '    console_login: true\n    root: stream'));
  const overlay = join(directory, 'overlays/root/root');
  mkdirSync(overlay, { recursive: true });
  writeFileSync(join(overlay, 'liar.pl'), liar);
  writeFileSync(join(overlay, 'seat$$HOST=n2$$'), 'the second\n');
  for (const number of [1, 2, 3]) farm(directory, 'add-node', `52:54:00:00:00:0${number}`);
  lab = await labOf(directory);
  await waitForNodes(directory, names, ({ stage }) => stage === 'up', 600);
}, 1_800_000);

afterAll(() => lab?.down());

/** Returns a command that sums the files below these directories, and its output for the image. */
function sumOf(...paths: readonly string[]): readonly [command: string, sum: string] {
  const command = `find ${paths.join(' ')} -type f | LC_ALL=C sort | xargs cat | cksum`;
  const cwd = join(directory, 'images/debian-13/current/root');
  return [`cd / && ${command}`, execFileSync('sh', ['-c', command], { cwd, encoding: 'utf8' }).trim()];
}

async function megabytes(name: string): Promise<{ readonly peers: number; readonly server: number }> {
  const [, peers, server] = /([\d.]+) MB from peers, ([\d.]+)/.exec(await onConsole(lab, name, status)) ?? [];
  return { peers: Number(peers), server: Number(server) };
}

it('PCs boot from the pieces that they read, and from each other', async () => {
  expect(await onConsole(lab, 'n2', 'findmnt -nro FSTYPE,SOURCE /run/farm/below; cat /root/seat')).toBe(
    'squashfs /dev/nbd0\nthe second',
  );
  const shares = await Promise.all(names.map(megabytes));
  console.log(shares);
  expect(Math.min(...shares.map(({ peers }) => peers))).toBeGreaterThan(1);
  expect(await onConsole(lab, 'n1', 'systemctl --failed --no-legend')).toBe('');
});

it('a running PC follows the overlays, and keeps its version', async () => {
  writeFileSync(join(directory, 'overlays/root/root/news'), 'later\n');
  await vi.waitFor(async () => expect(await onConsole(lab, 'n1', 'cat /root/news')).toBe('later'), 180_000);
  const version = basename(
    execFileSync('readlink', [join(directory, 'images/debian-13/current')])
      .toString()
      .trim(),
  );
  expect(farm(directory, 'image', 'gc', '--dry-run')).toMatch(new RegExp(`${version}: kept, .*n\\[1-3\\] run from it`));
});

it('a PC reads right bytes while one PC loses its power, another lies, and the server restarts', async () => {
  const [command, sum] = sumOf('usr/lib/x86_64-linux-gnu', 'usr/lib/modules');
  // The liar has no root for a moment, so its files must be cached.
  const cache = "cat /usr/bin/perl /usr/lib/*/libc.so.6 $(find /usr/lib/*/perl-base -name '*.so') >/dev/null";
  await onConsole(lab, 'n2', `${cache}; perl /root/liar.pl $(pgrep -x farm-pack) $(pgrep -x farm-keeper) >/dev/null`);
  const findWait = "dmesg | grep 'reads wait'";
  await onConsole(lab, 'n1', `${findWait} || true`); // so that it needs no server later
  const before = await megabytes('n1');
  await Promise.all(names.map((name) => onConsole(lab, name, `(${command}) >/run/sum 2>&1 &`)));
  await vi.waitFor(async () => {
    const { peers, server } = await megabytes('n1');
    expect(peers + server - before.peers - before.server).toBeGreaterThan(5);
  }, 300_000);
  await lab.power('n3', 'off');
  await lab.killServe('SIGKILL');
  await vi.waitFor(() => onConsole(lab, 'n1', findWait), 120_000);
  expect(await onConsole(lab, 'n1', 'test -s /run/sum || echo reading')).toBe('reading');
  await lab.restartServe();
  for (const name of ['n1', 'n2']) expect(await onConsole(lab, name, 'wait; cat /run/sum', 900)).toContain(sum);
  const log = await onConsole(lab, 'n1', "dmesg | grep -E 'farm-pack|I/O error|SQUASHFS' | cut -d ']' -f 2");
  console.log(log);
  expect(log).toContain('avoiding the peer 10.11.0.12: it sent wrong bytes');
  expect(log).not.toMatch(/I\/O error|SQUASHFS error/);
}, 1_800_000);

it('the root outlasts the deaths of its processes in the middle of reads', async () => {
  const [command, sum] = sumOf('usr/lib/modules');
  const kills = 'for name in pack keeper pack pack keeper pack; do sleep 3; pkill -9 -x farm-$name; done';
  const said = await onConsole(
    lab,
    'n1',
    `echo 3 >/proc/sys/vm/drop_caches; (${command}) >/run/sum & ${kills}; wait; cat /run/sum`,
    600,
  );
  expect(said).toContain(sum);
  await vi.waitFor(async () => expect(await onConsole(lab, 'n1', "pgrep -cf '^@.*farm-pack'")).toBe('2'), 60_000);
}, 900_000);

it('the root outlasts an exhausted memory and a full /var/tmp', async () => {
  const [command, sum] = sumOf('usr/lib/x86_64-linux-gnu');
  const processes = "pgrep -f '^@.*farm-pack'";
  const before = await onConsole(lab, 'n1', processes);
  // Which process needs the last free page is a matter of chance.
  const hogs = 'for _ in 1 2 3; do systemd-run --wait -q tail /dev/zero; done';
  const exhaust = `cat /dev/zero >/var/tmp/full; ${hogs}; echo written >/etc/mark; cat /etc/mark`;
  const said = await onConsole(lab, 'n1', `(${command}) >/run/sum & ${exhaust}; wait; cat /run/sum`, 900);
  expect(said).toContain('written');
  expect(said).toContain(sum);
  expect(await onConsole(lab, 'n1', "dmesg | grep -c 'Killed process .*(tail)'")).toBe('3');
  expect(await onConsole(lab, 'n1', processes)).toBe(before);
}, 1_200_000);

it('a PC boots by NFS while the overlays are too large to be kept in memory', async () => {
  const film = join(directory, 'overlays/root/root/film');
  writeFileSync(film, Buffer.alloc(65 << 20));
  await vi.waitFor(() => expect(farm(directory, 'status')).toContain('boot from an NFS root'), 60_000);
  await lab.power('n3', 'off');
  await lab.power('n3', 'on');
  await vi.waitFor(() => expect(readFileSync(lab.consoleLog('n3'), 'latin1')).toContain('root mounted'), 600_000);
  await waitForNodes(directory, ['n3'], ({ stage }) => stage === 'up', 600);
  expect(await onConsole(lab, 'n3', 'findmnt -nro FSTYPE /; stat -c %s /root/film')).toBe(`nfs\n${65 << 20}`);
}, 1_500_000);

it('a PC shuts down, with its root to the end', async () => {
  await onConsole(lab, 'n1', 'echo 3 >/proc/sys/vm/drop_caches; (sleep 1; poweroff) &');
  await vi.waitFor(() => expect(readFileSync(lab.consoleLog('n1'), 'latin1')).toContain('reboot: Power down'), 300_000);
}, 400_000);
