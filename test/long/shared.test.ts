// Tests shared paths and locks with the Linux NFS client and rpc.statd on two diskless machines, one with an NFS root
// and one with an in-memory root.
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import { mac } from '../../src/base/addresses.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { farm, labOf, makeFarm, onConsole, waitForNodes } from '../support/farm-under-test.ts';

/** Two emulated machines share two cores with the server. A single boot takes a third of this. */
const bootSeconds = 300;
/** The lock grace period is 50 s. */
const graceSeconds = 120;

const macs = { n1: mac('52:54:00:cc:00:01'), n2: mac('52:54:00:cc:00:02') };

let directory: string;
let lab: Lab;

const isUp = ({ stage }: { readonly stage: string }) => stage === 'up';

/** Returns the server's log entries for `event`. */
function logged(event: string): readonly Readonly<Record<string, unknown>>[] {
  return readFileSync(lab.serveLog, 'utf8')
    .split('\n')
    .filter((line) => line.includes(`"${event}"`))
    .map((line) => JSON.parse(line));
}

async function untilLogged(event: string, seconds: number): Promise<Readonly<Record<string, unknown>>> {
  for (const end = Date.now() + seconds * 1000; Date.now() < end; await delay(500)) {
    const last = logged(event).at(-1);
    if (last !== undefined) return last;
  }
  throw new Error(`no ${event} in ${seconds} s`);
}

beforeAll(async () => {
  directory = makeFarm('shared-test');
  const config = join(directory, 'farm.yaml');
  const text = parseDocument(readFileSync(config, 'utf8'));
  const shared = [{ path: '/home', squash: 'none' }, '/srv/data', { path: '/opt', access: 'ro' }];
  text.setIn(['profiles'], {
    default: { console_login: true, shared },
    ram: { console_login: true, shared, root: 'ram' },
  });
  text.setIn(['nodes'], {
    n1: { id: 1, mac: macs.n1, ip: '10.11.0.11' },
    n2: { id: 2, mac: macs.n2, ip: '10.11.0.12', profile: 'ram' },
  });
  text.setIn(['users'], { quinn: { uid: 1500, quota: '1m' } });
  writeFileSync(config, String(text));
  lab = await labOf(directory, {
    machines: Object.entries(macs).map(([name, address]) => ({
      name,
      mac: address,
      memoryMiB: name === 'n2' ? 768 : 512,
      firmware: 'bios' as const,
    })),
  });
  await waitForNodes(directory, ['n1', 'n2'], isUp, bootSeconds);
});

afterAll(async () => {
  await lab?.down();
});

describe('two nodes with the same shared paths', () => {
  it('mount them with locking at boot, with either an NFS or an in-memory root', async () => {
    for (const name of ['n1', 'n2']) {
      expect(await onConsole(lab, name, 'findmnt -nro FSTYPE,SOURCE,OPTIONS /home')).toMatch(
        /^nfs 10\.11\.0\.1:\/home rw.*vers=3.*hard.*proto=tcp.*local_lock=none/,
      );
      expect(
        await onConsole(
          lab,
          name,
          'findmnt -nro TARGET -t nfs | sort | grep -vx -e / -e /hpc -e "/mfs.*" | xargs; systemctl is-active remote-fs.target rpc-statd | xargs',
        ),
      ).toBe('/home /opt /srv/data\nactive active');
    }
    expect(
      await onConsole(lab, 'n1', 'systemctl --failed --no-legend --plain | cat; systemctl is-system-running'),
    ).toBe('running');
    expect(farm(directory, 'status')).not.toContain('degraded');
  });

  it("see each other's writes immediately", async () => {
    await onConsole(
      lab,
      'n1',
      'mkdir -m 0700 /home/alice && echo from n1 > /home/alice/letter && chown -R 1000:1000 /home/alice',
    );
    expect(
      await onConsole(
        lab,
        'n2',
        'cat /home/alice/letter && stat -c %u:%g:%a /home/alice && echo from n2 >> /home/alice/letter',
      ),
    ).toBe('from n1\n1000:1000:700');
    expect(await onConsole(lab, 'n1', 'cat /home/alice/letter')).toBe('from n1\nfrom n2');
    expect(readFileSync(join(directory, 'shared', 'home', 'alice', 'letter'), 'utf8')).toBe('from n1\nfrom n2\n');
  });

  it('squash root unless the profile says otherwise, and cannot change read-only paths', async () => {
    expect(await onConsole(lab, 'n1', 'touch /srv/data/x 2>&1; touch /opt/x 2>&1; ls /opt /srv/data')).toBe(
      "touch: cannot touch '/srv/data/x': Permission denied\ntouch: cannot touch '/opt/x': Read-only file system\n/opt:\n\n/srv/data:",
    );
  });

  it('enforce one quota per user across both', async () => {
    const quinn = (line: string) =>
      `setpriv --reuid=1500 --regid=1500 --clear-groups sh -c 'cd /home/quinn; ${line}' 2>&1; true`;
    const write = (name: string) => `dd if=/dev/zero of=${name} bs=600k count=1 conv=fsync status=none && echo written`;
    expect(await onConsole(lab, 'n1', quinn(write('first')))).toBe('written');
    expect(await onConsole(lab, 'n2', quinn(write('second')))).toMatch(/Disk quota exceeded$/);
    expect(await untilLogged('quota.reached', 30)).toMatchObject({ uid: 1500, quota: 1024 ** 2 });
    expect(await onConsole(lab, 'n2', quinn(`rm first; ${write('second')}`))).toBe('written');
    expect(farm(directory, 'user', 'usage')).toMatch(/^quinn +\/home +6\d\dK +1\.0M \(6\d %\)$/m);
  });
});

describe('a self-contained job on the other node', () => {
  it.each([
    ['mounted', 'n1', 'n2'],
    ['in memory', 'n2', 'n1'],
  ])('sees the files of a home whose root is %s, and keeps its identity in shared paths', async (_, home, other) => {
    const box = join(directory, 'shared', 'srv', 'data', home);
    mkdirSync(box);
    chmodSync(box, 0o1777);
    await onConsole(
      lab,
      home,
      `until [ -e /run/farm-agent/deputies/agent ] && mosctl isup ${other} > /dev/null; do sleep 1; done`,
      120,
    );
    const socket = 'perl -e "socket(S, 1, 1, 0); bind(S, pack(q(S Z*), 1, q(socket))) or die \\$!"';
    const work = `cd /srv/data/${home}; echo a > file; echo b >> file; ${socket}; stat -c %u:%F file socket; cat file /etc/hostname; touch ../x`;
    expect(
      (await onConsole(lab, home, `runon ${other} --self-contained sh -c '${work}' 2>&1 < /dev/null; true`, 120)).split(
        '\n',
      ),
    ).toEqual([
      ...['65534:regular file', '65534:socket', 'a', 'b', home],
      "touch: cannot touch '../x': Permission denied",
    ]);
  });

  it("is subject to a shared path's ACLs, like programs at home or using /mfs", async () => {
    const cwd = join(directory, 'shared', 'srv', 'data', 'team');
    mkdirSync(cwd);
    for (const name of ['granted', 'denied']) writeFileSync(join(cwd, name), `${name}\n`);
    for (const name of ['.', 'granted', 'denied']) chownSync(join(cwd, name), 1600, 1600);
    execFileSync(
      'setfacl',
      ['-m', 'u:1500:r,o::-', 'granted', '-m', 'u:1500:-', 'denied', '-m', 'u:1500:rwx,d:u:1600:rx,d:o::-', '.'],
      { cwd },
    );
    for (const [name, start, root] of [
      ['home', '', ''],
      ['job', 'runon n2 --self-contained', ''],
      ['mfs', '', '/mfs/2'],
    ]) {
      const make = `umask 022; mkdir ${name}; cd ${name}; : > plain; set -C; : > exclusive; stat -c %a . plain exclusive`;
      const line = `setpriv --reuid=1500 --regid=1500 --clear-groups ${start} sh -c 'cd ${root}/srv/data/team; cat granted denied 2>&1; ${make}'`;
      expect(await onConsole(lab, 'n1', `(cd /; ${line}) 2>&1 < /dev/null; true`, 120), name).toBe(
        'granted\ncat: denied: Permission denied\n750\n640\n640',
      );
    }
    const aclOf = (name: string): string => execFileSync('getfacl', ['-nc', name], { cwd, encoding: 'utf8' });
    execFileSync('setfacl', ['--set', 'u::rw,u:1500:rw,g::-,o::-', 'granted'], { cwd });
    const before = aclOf('granted');
    const copy = 'cd /srv/data/team; sed -i s/g/G/ granted; cp -p granted copy';
    await onConsole(lab, 'n1', `setpriv --reuid=1600 --regid=1600 --clear-groups sh -c '${copy}'`);
    expect([aclOf('granted'), aclOf('copy')]).toEqual([before, before]);
  });
});

it('an ordinary job computes on the node that runon names, and the server lists and kills it', async () => {
  // An interactive shell may forget a job's status once it has reported it, so a subshell waits.
  const start = `(runon n2 awk 'BEGIN { while (1) i++ }' & echo $! > /run/pid; wait $!; echo $? > /run/status) &`;
  const there = 'until P=$(cat /run/pid) && [ "$(cat /hpc/jobs/$P/where)" = 2 ]; do sleep 1; done 2> /dev/null';
  const pid = await onConsole(lab, 'n1', `${start} ${there}; echo $P`, 120);
  const [job] = JSON.parse(farm(directory, 'job', 'list', '--json')).jobs;
  expect(job).toMatchObject({ pid: Number(pid), node: 2, locked: true, args: ['awk', 'BEGIN { while (1) i++ }'] });
  expect(await onConsole(lab, 'n1', 'migrate $P home; cat /hpc/jobs/$P/where /proc/$P/comm')).toBe('0\nawk');
  farm(directory, 'job', 'kill', job.id);
  expect(await onConsole(lab, 'n1', 'until [ -s /run/status ]; do sleep 1; done; cat /run/status')).toMatch(/^143$/m);
});

/** A non-blocking lock attempt. */
const attempt = 'flock -n /home/lock true && echo free || echo held';

/** Takes a lock on n1 for an hour, and returns once it is held. */
async function holdLock(path: string): Promise<void> {
  const holder = `flock ${path} sh -c 'touch /run/held; exec sleep 3600'`;
  await onConsole(lab, 'n1', `rm -f /run/held; ${holder} & until [ -e /run/held ]; do sleep 1; done`, 120);
}

describe("a node's lock", () => {
  it('excludes the other node, except on a nolock mount', async () => {
    await holdLock('/home/lock');
    expect(await onConsole(lab, 'n1', attempt)).toBe('held');
    expect(await onConsole(lab, 'n2', attempt)).toBe('held');
    await onConsole(
      lab,
      'n2',
      'mount -t nfs -o vers=3,nolock,port=2049,mountport=2049,mountproto=tcp 10.11.0.1:/home /mnt',
    );
    expect(await onConsole(lab, 'n2', attempt.replaceAll('/home', '/mnt'))).toBe('free');
    await onConsole(lab, 'n2', 'umount /mnt; rm -f /run/got; flock /home/lock touch /run/got & sleep 1');
  });

  it('survives a server kill and restart', async () => {
    await lab.killServe('SIGKILL');
    await lab.restartServe();
    const { reclaimed } = await untilLogged('nlm.grace-over', graceSeconds);
    expect(reclaimed).toBe(1);
    expect(await onConsole(lab, 'n2', `${attempt}; ls /run/got 2>&1 | grep -c cannot`)).toBe('held\n1');
  });

  it('passes to a waiter when the node reboots', async () => {
    await lab.power('n1', 'reset');
    await untilLogged('nlm.freed', bootSeconds);
    expect(logged('nlm.freed').at(-1)).toMatchObject({ client: '10.11.0.11', locks: 1, why: 'it boots' });
    expect(
      await onConsole(lab, 'n2', 'for i in $(seq 60); do [ -e /run/got ] && break; sleep 1; done; ls /run/got'),
    ).toBe('/run/got');
    await waitForNodes(directory, ['n1'], isUp, bootSeconds);
    expect(await onConsole(lab, 'n1', attempt)).toBe('free');
  });

  it('on its private root affects only its own processes', async () => {
    const own = attempt.replaceAll('/home', '/root');
    const mount = 'mount -t nfs -o vers=3,port=2049,mountport=2049,mountproto=tcp 10.11.0.1:/root /mnt';
    await onConsole(lab, 'n1', mount, 120);
    await holdLock('/mnt/lock');
    expect(await onConsole(lab, 'n1', own.replaceAll('/root', '/mnt'))).toBe('held');
    expect(await onConsole(lab, 'n2', own)).toBe('free');
  });

  it('is reclaimed after the grace period, but fences its user if the other node has had it', async () => {
    const tryLock = (name: string) => onConsole(lab, 'n2', attempt.replace('/home/lock', `/home/${name}`));
    const write = 'echo a | dd of=/home/written conv=fsync status=none 2>/dev/null && echo written || echo failed';
    await holdLock('/home/kept');
    await holdLock('/home/lost');
    await onConsole(lab, 'n1', 'holder=$!; pkill -STOP rpc.statd');
    await lab.killServe('SIGKILL');
    await lab.restartServe();
    const patience = { timeout: graceSeconds * 1000, interval: 1000 };
    await expect.poll(() => logged('nlm.grace-over').at(-1)?.['others'], patience).toContain('10.11.0.11');
    expect(await tryLock('lost')).toBe('free');

    await onConsole(lab, 'n1', 'pkill -CONT rpc.statd');
    expect(await untilLogged('nlm.unreclaimed', graceSeconds)).toMatchObject({ client: '10.11.0.11', uid: 0 });
    expect(await onConsole(lab, 'n1', write)).toBe('failed');
    expect(await tryLock('kept')).toBe('held');

    await onConsole(lab, 'n1', 'pkill -P $holder; sleep 1');
    await untilLogged('nlm.unfenced', graceSeconds);
    expect(await onConsole(lab, 'n1', write)).toBe('written');
  });
});
