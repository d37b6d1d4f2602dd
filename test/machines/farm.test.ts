// End-to-end test: diskless QEMU machines boot from farm alone and form a cluster.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fetchStatus } from '../../src/cli/farm-status.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { farm, onConsole, waitForNodes } from '../support/farm-under-test.ts';
import { describeInLongForm } from '../support/long-form.ts';
import { ciNodeOptions, resumeNodes } from '../support/saved-nodes.ts';
import { expectForgeryIgnored } from './forgery.ts';

/** Three emulated machines share two cores with the server. A single boot takes a third of this. */
const bootSeconds = 300;

let directory: string;
let lab: Lab;

function isUp({ stage, agent }: { stage: string; agent?: { counts: { alive: number } } | undefined }): boolean {
  return stage === 'up' && agent !== undefined && agent.counts.alive >= 1;
}

beforeAll(async () => {
  ({ lab, directory } = await resumeNodes('boot-test', ciNodeOptions));
});

afterAll(async () => {
  await lab?.down();
});

describe('diskless machines', () => {
  it('boot by PXE to a cluster, each with its own name, address and id', async () => {
    const nodes = await waitForNodes(directory, ['n1', 'n2'], isUp, bootSeconds);
    expect(nodes.map(({ agent, address }) => [agent?.hostname, agent?.id, address])).toEqual([
      ['n1', 1, '10.11.0.11'],
      ['n2', 2, '10.11.0.12'],
    ]);
    for (const { reached } of nodes)
      expect(Object.keys(reached ?? {})).toEqual(['dhcp', 'menu', 'kernel', 'root', 'agent', 'up']);
  });

  it('cannot be impersonated by their users', () => expectForgeryIgnored(lab, directory, 'n1'));

  it('report when they accept jobs', async () => {
    await waitForNodes(directory, ['n1', 'n2'], ({ agent }) => agent?.takesJobs === true, 120);
    expect(farm(directory, 'status')).not.toContain('nojobs');
  });

  it('have an agent that reports joining the cluster', async () => {
    const [began = 0, started = 0] = (
      await onConsole(
        lab,
        'n1',
        'systemctl show farm-agent -p ExecMainStartTimestampMonotonic --value; journalctl -u farm-agent -o json | grep \'agent.started\' | head -1 | sed \'s/.*"__MONOTONIC_TIMESTAMP":"\\([0-9]*\\)".*/\\1/\'',
      )
    )
      .split('\n')
      .map(Number);
    expect(started).toBeGreaterThan(began);
    console.log(`the agent of n1 was a member ${((started - began) / 1e6).toFixed(1)} s after its start`);
  });

  it('each have their own view of the shared root, with tags hidden', async () => {
    for (const name of ['n1', 'n2']) {
      expect(await onConsole(lab, name, 'hostname; cat /etc/hostname; ls /etc | grep -c "[$]" || true')).toBe(
        `${name}\n${name}\n0`,
      );
      expect(await onConsole(lab, name, 'cat /etc/openmosix.map')).toBe(farm(directory, 'map').trim());
    }
    expect(await onConsole(lab, 'n1', 'findmnt -nro FSTYPE,OPTIONS /')).toMatch(/^nfs .*vers=3.*hard.*proto=tcp/);
  });

  it("have only farm's servers on their network", async () => {
    const listeners = (await lab.exec('ss', ['-Hlnup'])).toString() + (await lab.exec('ss', ['-Hlntp'])).toString();
    expect(listeners).toContain(':67 ');
    for (const line of listeners.trim().split('\n')) expect(line).toMatch(/users:\(\("node-MainThread"/);
  });

  it('write to private trees and leave the image alone', async () => {
    await onConsole(
      lab,
      'n1',
      'echo mine > /root/mark && rm /etc/debian_version && mv /etc/issue /etc/issue.old && sync',
    );
    expect(
      await onConsole(lab, 'n2', 'ls /root/mark 2>/dev/null | wc -l; cat /etc/debian_version | wc -l; ls /etc/issue'),
    ).toBe('0\n1\n/etc/issue');
    const image = join(directory, 'images', 'debian-13', 'current', 'root');
    expect(existsSync(join(image, 'root', 'mark'))).toBe(false);
    expect(existsSync(join(image, 'etc', 'debian_version'))).toBe(true);
  });
});

describe('an unknown machine', () => {
  const unknownMachine = '52:54:00:aa:02:03';

  it('gets no address, and is shown with the command that adds it', async () => {
    const patiently = { timeout: bootSeconds * 1000, interval: 500 };
    await lab.power('n3', 'off');
    farm(directory, 'node', 'remove', 'n3');
    await expect.poll(async () => (await fetchStatus(directory)).nodes.length, patiently).toBe(2);
    await lab.power('n3', 'on');
    const answers = () => readFileSync(lab.serveLog, 'utf8').match(/(?<="event":"dhcp\.)(ignore|offer|ack)/g);
    await expect.poll(answers, patiently).not.toBeNull();
    expect(new Set(answers())).toEqual(new Set(['ignore']));
    expect(JSON.parse(farm(directory, 'status', '--json'))).toMatchObject({ unknown: [{ mac: unknownMachine }] });
    expect(farm(directory, 'status')).toContain(`farm add-node ${unknownMachine}`);
  });

  it('boots once it is added, with nothing restarted', async () => {
    // The name n3 stays with the removed node's private tree.
    expect(farm(directory, 'add-node', unknownMachine)).toMatch(/^n4 /);
    await waitForNodes(directory, ['n4'], ({ stage }) => stage !== 'off' && stage !== 'dhcp', bootSeconds);
    await lab.power('n3', 'off');
  });
});

describe('the server is killed', () => {
  it('and restarted, and the nodes continue', async () => {
    const before = await waitForNodes(directory, ['n1', 'n2'], isUp, bootSeconds);
    await onConsole(
      lab,
      'n1',
      '(i=0; while [ $i -lt 1000 ]; do i=$((i+1)); echo $i >> /root/count; sync /root/count; sleep 0.2; done) > /root/errors 2>&1 & echo $! > /root/counter',
    );
    await lab.killServe('SIGKILL');
    await delay(5000); // an outage that nodes notice: longer than a TCP retransmission
    await lab.restartServe();
    const after = await waitForNodes(
      directory,
      ['n1', 'n2'],
      (node) => isUp(node) && (node.lastSeen ?? 0) > Date.now() - 10_000,
      120,
    );
    expect(after.map(({ bootedAt }) => bootedAt)).toEqual(before.map(({ bootedAt }) => bootedAt));
    expect(after.map(({ address }) => address)).toEqual(before.map(({ address }) => address));
    const counted = Number(await onConsole(lab, 'n1', 'tail -n 1 /root/count'));
    const lines = await onConsole(
      lab,
      'n1',
      'sleep 3; kill $(cat /root/counter); cat /root/errors; wc -l < /root/count; tail -n 1 /root/count',
    );
    const [total, last] = lines.split('\n').slice(-2).map(Number);
    expect(last).toBeGreaterThan(counted);
    expect(total).toBe(last);
    expect(lines.split('\n').filter((line) => /stale|error|denied/i.test(line))).toEqual([]);
  });
});

describeInLongForm('a node that is reset', () => {
  const packed = '/usr/sbin/criu';
  const tagged = '/usr/sbin/sm-notify';

  it('finds its private tree as it left it', async () => {
    // Of a file in the boot pack, this changes neither size nor mtime.
    await onConsole(lab, 'n1', `printf XY | dd of=${packed} conv=notrunc && touch -r /usr/bin/bash ${packed} && sync`);
    mkdirSync(dirname(join(directory, 'overlays/root', tagged)), { recursive: true });
    writeFileSync(join(directory, 'overlays/root', `${tagged}$$HOST=n1$$`), 'tagged\n');
    const [node] = await waitForNodes(directory, ['n1'], isUp, 60);
    const before = node?.bootedAt ?? 0;
    // The restarted server knows n2's pack after its next announcement. Asking for another file puts n1 behind it.
    const image = `/images/debian-13/${readlinkSync(join(directory, 'images/debian-13/current'))}`;
    const peers = `peers() { exec 3<>/dev/tcp/10.11.0.1/80; printf "GET ${image}/$1.peers HTTP/1.0\\r\\n\\r\\n" >&3; cat <&3; }`;
    const wait = 'until peers root.squashfs >/dev/null; peers boot.pack | grep -q ^10.11.0.12; do sleep 3; done';
    await onConsole(lab, 'n1', `bash -c '${peers}; ${wait}'`, 180);
    await lab.power('n1', 'reset');
    await waitForNodes(directory, ['n1'], (node) => isUp(node) && (node.bootedAt ?? 0) > before, bootSeconds);
    expect(
      await onConsole(
        lab,
        'n1',
        'cat /root/mark; ls /etc/debian_version /etc/issue 2>/dev/null | wc -l; ls /etc/issue.old',
      ),
    ).toBe('mine\n0\n/etc/issue.old');
  });

  it('gets an initramfs with its own drivers, and the boot pack from the other node', () => {
    expect(readFileSync(lab.serveLog, 'utf8')).toMatch(/"client":"10\.11\.0\.11".*\/initramfs-e1000"/);
    const shares = readFileSync(lab.consoleLog('n1'), 'utf8').match(/boot\.pack: .* from the server/g);
    expect(shares?.at(-1)).toMatch(/ [1-9][\d.]+ MB from peers/);
  });

  it("reads the pack's files without the server, unless it has its own", async () => {
    const library = '/usr/lib/x86_64-linux-gnu/libcrypto.so.3';
    const received = 'cat /sys/class/net/e*/statistics/rx_bytes';
    const [before, digest, after] = (
      await onConsole(lab, 'n1', `${received}; cat ${library} | cksum; ${received}`)
    ).split('\n');
    const root = join(directory, 'images/debian-13/current/root');
    expect(digest).toBe(execFileSync('sh', ['-c', `cat .${library} | cksum`], { cwd: root, encoding: 'utf8' }).trim());
    // A boot uses a third of its 6 MB.
    expect(Number(after) - Number(before)).toBeLessThan(2e6);
    expect(await onConsole(lab, 'n1', `head -c 4 ${packed}; cat ${tagged}`)).toBe('XYLFtagged');
    expect(readFileSync(lab.consoleLog('n1'), 'utf8')).toContain("in the cache, 2 others are the node's own");
  });
});
