// Fork and forget on three machines: ordinary programs spread automatically, even from a private home directory, and
// guests yield to console users and shutdown, and survive a power cut.
import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { constants } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { itInLongForm } from '../support/long-form.ts';
import { ciNodeOptions } from '../support/saved-nodes.ts';
import { startThreeNodes, type ThreeNodes } from '../support/three-nodes.ts';
import { lockScripts } from './nodes/locks.ts';

let three: ThreeNodes;
const n1 = (line: string, seconds?: number) => three.on('n1', line, seconds);

/** Scripts that every node has. */
const files = {
  '/usr/local/bin/loop': /* sh */ `#!/bin/sh
exec awk 'BEGIN { do { for (j = 0; j < 700000; j++) s += j % 7; n++ } while ((getline < "/run/enough") < 0); print s / n }'`,
  '/usr/local/bin/homework': /* perl */ `#!/usr/bin/perl
my $memory = "x" x 12e6;
print "begun\\n";
open(my $pid, ">", "pid") or die; print $pid $$; close $pid;
until (-e "go") { my $time = pack("qq", 5, 0); syscall(35, $time, 0) == 0 or die "woken: $!" }
mkdir "results" or die "mkdir: $!";
open(my $result, ">", "results/one") or die "open: $!"; print $result "of $<\\n"; close $result or die;
print "ended\\n";
exit 3;`,
  // The machine code stores the result of RDTSC in $cycles, and the time of day by the vDSO in $day.
  '/usr/local/bin/clocks': /* perl */ `#!/usr/bin/perl
require DynaLoader;
my ($cycles, $day) = map { "\\0" x $_ } 8, 16;
my $clock_gettime = DynaLoader::dl_find_symbol(DynaLoader::dl_load_file("libc.so.6"), "clock_gettime") or die;
my $code = "\\x0f\\x31\\x48\\xb9" . pack("p", $cycles) . "\\x89\\x01\\x89\\x51\\x04";
$code .= "\\x31\\xff\\x48\\xbe" . pack("p", $day) . "\\x48\\xb8" . pack("Q", $clock_gettime) . "\\xff\\xe0";
my $page = syscall(9, 0, 4096, 7, 0x22, -1, 0);
pipe(my $from, my $to); syswrite($to, $code); syscall(0, fileno($from), $page, length $code);
DynaLoader::dl_install_xsub("main::sample", $page);
sub nanoseconds { my ($s, $ns) = unpack("qq", shift); $s * 1000000000 + $ns }
sub clock { my $time = "\\0" x 16; syscall(228, 0 + shift, $time) == 0 or die; nanoseconds($time) }
my @last = (0) x 5;
until (-e "/run/enough") {
  sample();
  my @now = (unpack("Q", $cycles), time, map { clock($_) } 0, 1, 7);
  $now[$_] >= $last[$_] && $now[$_] > 0 or die "clock $_ went from $last[$_] to $now[$_]" for 0 .. 4;
  $last[2] <= nanoseconds($day) && nanoseconds($day) <= $now[2] or die "the vDSO has another time";
  @last = @now;
  my $sum = 0; $sum += $_ for 1 .. 20000;
}
print "right\\n";`,
  // Copies files, each until it is read and written without a trip. Writes go home until their burst has ended the
  // protection, and any call does while the home is late with its sign of life. Files are opened first, since the
  // ioctl of Perl's `open` ends direct access.
  '/usr/local/bin/gather': /* perl */ `#!/usr/bin/perl
open(my $io, "<", "/proc/self/io") or die;
sub at_home { sysseek $io, 0, 0; sysread $io, my $text, 999; $text =~ /rchar: (\\d+)\\s+wchar: (\\d+)/; $1 + $2 }
sub where { my $before = at_home(); $_[0]->() >= 2e6 or die "short: $!"; at_home() - $before < 1e6 ? "guest" : "home" }
open(my $target, ">", shift) or die "open: $!";
my @sources = map { open(my $source, "<", $_) or die "$_: $!"; $source } @ARGV;
select undef, undef, undef, 0.2 until -e "/run/enough";
for my $source (@sources) {
  my ($offset, $data, $places) = sysseek $target, 0, 1;
  for (1 .. 12) {
    sysseek $source, 0, 0 and sysseek $target, $offset, 0 or die "seek: $!";
    $places = where(sub { sysread $source, $data, 2e6 }) . " " . where(sub { syswrite $target, $data });
    last if $places eq "guest guest";
  }
  print "$places\\n";
}`,
  '/usr/local/bin/press-a-key': /* perl */ `#!/usr/bin/perl
my ($keyboard) = map { "/dev/input/$_" } qx(cat /proc/bus/input/devices) =~ /\\bkbd\\b.*\\b(event\\d+)/;
open(my $device, ">", $keyboard) or die "no keyboard: $!";
syswrite($device, pack("qqSSl", 0, 0, @$_)) or die for [1, 42, 1], [0, 0, 0], [1, 42, 0], [0, 0, 0];`,
};

beforeAll(async () => {
  three = await startThreeNodes('spreading-test', {
    files: () => ({ ...files, ...lockScripts }),
    ...ciNodeOptions,
  });
  chmodSync(three.home, 0o1777);
  await n1('install -d -o 1000 -g 1000 -m 700 /home/ada');
  const config = join(three.directory, 'farm.yaml');
  const text = parseDocument(readFileSync(config, 'utf8'));
  text.setIn(['profiles', 'default', 'shared'], ['/home']);
  text.setIn(['profiles', 'default', 'openmosix'], { adopt: 'users', people_first: true, away_after: 1 });
  text.setIn(['nodes', 'n1', 'always_on'], true);
  writeFileSync(config, String(text));
  const ready =
    'until [ -e /run/farm-agent/deputies/agent ] && [ "$(grep -c \'"status":"up"\' /hpc/info/nodes)" = 3 ]; do sleep 1; done 2> /dev/null';
  await three.onAll(
    `until grep -q ^ADOPT=users /etc/openmosix/openmosix.config; do sleep 1; done; systemctl restart farm-agent; ${ready}`,
    300,
  );
}, 1_500_000);

afterAll(async () => {
  await three?.end();
});

const places = async (): Promise<readonly string[]> =>
  (await n1('sleep 2; cat $(printf "/hpc/jobs/%s/where " $LOOPS)')).split('\n');
const patiently = { timeout: 400_000, interval: 1000 };

test('six loops typed at a console spread over three nodes, yield to a user, and print the right output', async () => {
  await n1('rm -f /run/enough; LOOPS=; for n in 1 2 3 4 5 6; do loop > /run/loop.$n & LOOPS="$LOOPS $!"; done');
  const began = Date.now();
  // The home also runs the deputies and this test's commands, which an emulated CPU can find as heavy as a loop.
  const balanced = ['002233', '022233', '022333'];
  await expect.poll(async () => (await places()).toSorted().join(''), patiently).toBeOneOf(balanced);
  console.log(`the loops had spread ${Math.round((Date.now() - began) / 1000)} s after they were typed`);
  expect(await n1('ps -o comm= -p "$(echo $LOOPS)" | uniq -c')).toBe('6 awk');

  // On a real PC udev loads the driver, but labs run without udev.
  await three.on('n2', 'modprobe evdev; sleep 3; press-a-key');
  const pressed = Date.now();
  await expect.poll(places, patiently).not.toContain('2');
  console.log(`the guests had left n2 ${Math.round((Date.now() - pressed) / 1000)} s after a key was pressed there`);
  expect(await n1('touch /run/enough; wait $LOOPS; cat /run/loop.* | uniq -c', 300)).toBe('6 2100000');
}, 1_200_000);

test('`why` reports the blocker of any process, and `migrate` refuses a daemon', async () => {
  expect(await n1('sleep 1000 & why $!; kill $!')).toMatch(
    /^process \d+ \(sleep\) runs here.*\nit stays for now: it has not yet computed for 3 s/,
  );
  expect(await n1('migrate $(pgrep -o systemd-journal) 3 2>&1; echo status $?')).toMatch(/is a daemon.*status 2$/s);
});

test('a program in a mode 700 home directory closed to root migrates, and writes there as its user', async () => {
  expect(await n1('ls /home/ada 2>&1; true')).toMatch(/Permission denied/);
  const ada = 'setpriv --reuid=1000 --regid=1000 --clear-groups';
  await n1(`${ada} sh -c 'cd /home/ada; homework > said 2>&1; echo status $? >> said' & S=$!`);
  const moved = `${ada} sh -c 'cd /home/ada; until [ -s pid ]; do sleep 1; done; P=$(cat pid); migrate $P n3; cat /hpc/jobs/$P/where; touch go'`;
  expect(await n1(`${moved}; wait $S`, 300)).toBe('3');
  const home = join(three.home, 'ada');
  expect(['said', 'results/one'].map((name) => readFileSync(join(home, name), 'utf8'))).toEqual([
    'begun\nended\nstatus 3\n',
    'of 1000\n',
  ]);
  expect(statSync(join(home, 'results', 'one'))).toMatchObject({ uid: 1000, gid: 1000 });
});

itInLongForm('a user whose program farm has killed is told at her next login, on any node', async () => {
  const ada = 'setpriv --reuid=1000 --regid=1000 --clear-groups';
  await n1("echo 'ada:x:1000:1000::/home/ada:/bin/sh' >> /etc/passwd");
  await n1(`${ada} setsid -f sleep 1000; until P=$(pgrep -xu 1000 sleep); do sleep 1; done; migrate $P n3`);
  await n1(`kill -KILL $(awk '/TracerPid/ { print $2 }' /proc/$P/status)`);
  await expect.poll(() => statSync(join(three.home, 'ada/.farm-notices')).size, patiently).toBeGreaterThan(0);
  expect(await three.on('n3', `HOME=/home/ada ${ada} sh -l < /dev/null`)).toMatch(
    /^farm on n1, .*: your program sleep \(\d+\) was killed: it ran on node 3: its deputy was killed$/,
  );
});

// The tests in between use n3, while n2 waits its minute.
test('a node takes guests again once its user has left', async () => {
  const unblocked = 'until [ "$(cat /hpc/admin/block)" = 0 ]; do sleep 1; done';
  expect(await three.on('n2', `${unblocked}; journalctl -u farm-agent -o cat | grep ^person`, 180)).toContain(
    'person.left',
  );
});

test("a lock on another node's file is refused, and on the node's own it is the real one", async () => {
  await three.on('n3', 'touch /tmp/locked');
  // A shared and an exclusive flock, F_GETLK and F_SETLKW.
  const locks = /* perl */ `open my $file, "+<", shift or die; my $range = pack "s x30", 1;
    print join(",", map { $_->() ? "granted" : $! + 0 } sub { flock $file, 1 }, sub { flock $file, 2 },
      sub { fcntl $file, 5, $range }, sub { fcntl $file, 7, $range }), "\\n"`;
  expect(await n1(`perl -e '${locks.replaceAll('\n', '')}' /mfs/3/tmp/locked`)).toBe(
    Array(4).fill(constants.errno.ENOLCK).join(),
  );
  expect(await n1('grep " /mfs " /proc/mounts')).toMatch(/ nfs rw,sync,nosuid,nodev,/);
  expect(await three.on('n3', 'flock /tmp/locked flock -n /mfs/3/tmp/locked true; echo $?; rm /tmp/locked')).toBe('1');
});

test('a program that reads a file of another node goes there, and obeys `mosctl nomfs`', async () => {
  await three.on('n3', 'truncate -s 100G /tmp/holes');
  await n1('sha256sum /mfs/3/tmp/holes 2> /run/said & P=$!');
  await expect
    .poll(() => n1('sleep 2; why $P'), patiently)
    .toMatch(
      /runs on node 3 .*it moved there to be near its files in \/mfs\/3\nit has read and written \d+ MB directly on that node/s,
    );
  await three.on('n3', 'mosctl nomfs');
  const said = await n1('wait $P; cat /run/said');
  await three.on('n3', 'mosctl mfs; rm /tmp/holes');
  expect(said).toBe('sha256sum: /mfs/3/tmp/holes: Permission denied');
});

itInLongForm('a self-contained job goes to the node whose file it reads', async () => {
  await three.on('n3', 'truncate -s 100G /tmp/holes');
  await n1('mosrun --self-contained cksum /mfs/3/tmp/holes & P=$!');
  await expect.poll(() => n1('sleep 2; cat /hpc/jobs/$P/where; true'), patiently).toBe('3');
  await n1('kill $P; wait $P; rm /mfs/3/tmp/holes');
});

itInLongForm('a guest uses the image, a shared path and /mfs where it runs', async () => {
  const ada = 'setpriv --reuid=1000 --regid=1000 --clear-groups';
  const sources = '/usr/bin/perl /home/ada/data /mfs/2/tmp/data /mfs/3/tmp/data';
  await three.onAll('head -c 2000000 /dev/urandom > /tmp/data');
  await n1(`${ada} cp /tmp/data /home/ada; rm -f /run/enough`);
  await n1(`${ada} gather /mfs/3/tmp/all ${sources} > /run/said 2>&1 & P=$!`);
  await n1('until [ -e /mfs/3/tmp/all ]; do sleep 1; done; echo 1 > /hpc/jobs/$P/lock');
  await n1('migrate $P n3; touch /run/enough; wait $P', 300);
  expect((await n1('cat /run/said')).split('\n')).toEqual(Array(4).fill('guest guest'));
  expect(await n1(`${ada} head -qc 2000000 ${sources} | cmp - /mfs/3/tmp/all && echo equal`)).toBe('equal');
  await three.onAll('rm -f /tmp/data /tmp/all');
});

itInLongForm('a guest maps the image where it runs, and a file in /home until somebody writes to it', async () => {
  const ada = 'setpriv --reuid=1000 --regid=1000 --clear-groups';
  const program = `${ada} perl /home/mapped.pl /home/ada/table`;
  writeFileSync(join(three.home, 'mapped.pl'), readFileSync(join(import.meta.dirname, 'nodes/mapped-files.pl')));
  await n1(`${ada} sh -c 'umask 77; yes | head -c 1M > /home/ada/table'; rm -f /run/enough /run/said`);
  await n1(`${program} > /run/said 2>&1 & P=$!; sleep 3; echo 1 > /hpc/jobs/$P/lock; migrate $P n3`, 300);
  const sums = await n1('touch /run/enough; until [ -s /run/said ]; do sleep 1; done; cat /run/said', 300);
  const { linkBytes } = JSON.parse(await three.on('n3', 'sleep 1; cat /run/farm-agent/copies/*/status'));
  expect(linkBytes).toBeLessThan(8e6);
  await n1(`${ada} sh -c 'printf x 1<> /home/ada/table'; wait $P`, 300);
  await expect
    .poll(() => n1('journalctl -u farm-agent -o cat | tail'), patiently)
    .toContain('a file that it has mapped may have changed');
  expect(sums).toBe(`${(await n1(`nomig ${program}`, 300)).split(' ')[0]} ${256 * 'y'.charCodeAt(0)}`);
});

test("a program's clocks and cycle counter never go back, although the nodes' differ", async () => {
  await three.on('n3', 'date -s "-30 seconds"');
  const moves = 'for node in n3 home n2 n3; do migrate $P $node; cat /hpc/jobs/$P/where; sleep 1; done';
  const said = await n1(
    `rm -f /run/enough; clocks > /run/said 2>&1 & P=$!; sleep 2; ${moves}; touch /run/enough; wait $P; cat /run/said`,
    300,
  );
  await three.on('n3', 'date -s "+30 seconds"');
  expect(said).toBe('3\n0\n2\n3\nright');
});

itInLongForm("a program's monotonic clock never goes back while both nodes slew theirs", async () => {
  writeFileSync(join(three.home, 'slewed.pl'), readFileSync(join(import.meta.dirname, 'nodes/slewed-clock.pl')));
  const slew = async (microseconds: number): Promise<void> => {
    await n1(`perl /home/slewed.pl ${10_000 - microseconds}`);
    await three.on('n3', `perl /home/slewed.pl ${10_000 + microseconds}`);
  };
  const catchesTerm = 'until grep -q "^SigCgt:.*4000$" /proc/$P/status; do sleep 0.2; done';
  await n1(`perl /home/slewed.pl > /run/steps & P=$!; ${catchesTerm}; echo 1 > /hpc/jobs/$P/lock; migrate $P 3`);
  await slew(1000);
  await n1('sleep 8'); // the two clocks drift apart by more than a return takes
  await slew(0);
  const ending = 'cat /hpc/jobs/$P/where; migrate $P home; kill $P; wait $P; cat /run/steps';
  expect(await n1(ending)).toBe('3\n0 steps back');
});

test('agents know which nodes are always on', async () => {
  const logged = () => three.on('n2', 'journalctl -u farm-agent -o cat | grep ^consent | tail -n 1');
  await expect.poll(logged).toBe('consent.read file=/etc/farm/always-on nodes=1');
});

test("an agent reports its node's kernel", async () => {
  const [told, real] = (
    await n1('journalctl -u farm-agent -o cat | sed -n "s/^migration.started.* kernel=//p" | tail -n 1; uname -r')
  ).split('\n');
  expect(told).toBe(real);
});

itInLongForm('a large job is pre-copied while it runs at its normal priority', async () => {
  const job = `mosrun --self-contained -L -h perl -e '$0 = "large"; $memory = "x" x 12e6; 1 until -e "/run/enough"'`;
  const measured = `until grep -q '"memory":[0-9]\\{8\\}' /hpc/jobs/$P/info; do sleep 1; done 2> /dev/null`;
  await n1(`rm -f /run/enough; ${job} & P=$!; ${measured}; L=$(pgrep -nx large)`, 300);
  const copying = 'until pgrep -x criu > /dev/null; do sleep 0.2; done; read priority < /proc/$L/autogroup';
  await n1(`migrate $P n2 & ${copying}; wait $!; touch /run/enough; wait $P`, 300);
  expect(await n1('echo $priority')).toMatch(/ nice 0$/);
  // The source logs the migration after it has removed its copy.
  const logged = 'until journalctl -u farm-agent -o cat | grep "^move.done job=1-$P-"; do sleep 1; done';
  expect(await n1(logged, 120)).toMatch(/ rounds=[1-5] /);
});

itInLongForm(
  'a node expels its guests before shutdown, and releases the locks of those that cannot migrate',
  async () => {
    const mapped = `ask 'range(TRY, WRITE, 0, 1) and syscall 9, 0, 4096, 1, 1, fileno L, 0'`;
    expect(await n1(`. /root/locks.sh; begin /tmp mosrun --self-contained -L -j3; ${mapped}; go 2 2>&1`)).toMatch(
      /^yes\n.*holds a lock on .*cannot be handed over.*\n3$/s,
    );
    await n1(
      'rm -f /run/enough; loop > /run/loop.1 7>&- 8<&- & P=$!; sleep 2; migrate $P n3; echo 1 > /hpc/jobs/$P/lock',
      300,
    );
    expect(await n1('cat /hpc/jobs/$P/where')).toBe('3');
    await three.on('n3', '(sleep 1; systemctl poweroff) &');
    await expect.poll(() => n1('sleep 1; cat /hpc/jobs/$P/where'), patiently).not.toBe('3');
    expect(await n1('touch /run/enough; wait $P; echo $?; cat /run/loop.1')).toBe('0\n2100000');
    expect(
      await n1(
        'until [ $(part 0) = free ]; do sleep 1; done; journalctl -u farm-agent -o cat | grep -c locks.freed; true',
      ),
    ).toBe('0');
  },
);

test('a power cut spares a program with threads that the balancer has moved', async () => {
  const source = join(import.meta.dirname, '../support/parked-thread.c');
  execFileSync('gcc', ['-O2', '-pthread', '-o', join(three.home, 'parked-thread'), source]);
  await n1(
    'rm -f /run/enough; LOOPS=; for n in 1 2 3 4; do /home/parked-thread /run/enough > /run/rounds.$n & LOOPS="$LOOPS $!"; done',
  );
  // A system call is what a loss could repeat.
  await expect
    .poll(() => n1('sleep 2; for P in $LOOPS; do why $P | tr "\\n" " "; echo; done'), patiently)
    .toMatch(/runs on node 2 .* made (?:[4-9]|\d\d+) trips.* it is protected, and comes home/);
  expect(await n1('mps --protection')).toMatch(/^protected \(goes on if its node fails\): \d+/m);
  await three.lab.power('n2', 'off');
  const ends = 'touch /run/enough; for P in $LOOPS; do wait $P; echo $?; done';
  expect(await n1(`${ends}; awk '$1 != FNR' /run/rounds.*`, 300)).toBe('0\n0\n0\n0');
  await expect.poll(() => n1('journalctl -u farm-agent -p warning -o cat')).toMatch(/adoption.returned .* node=2 /);
});
