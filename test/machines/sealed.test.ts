// Boots a sealed farm: a PC with a TPM and an NFS root, and one with neither. test/interop/features/sealed/sealed.test.ts has the intruders.

import { once } from 'node:events';
import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import { mac } from '../../src/base/addresses.ts';
import { fetchStatus } from '../../src/cli/farm-status.ts';
import { tunnelAddress } from '../../src/cluster/tunnel.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { hashPassword } from '../support/crypt.ts';
import { farm, labOf, makeFarm, onConsole, waitForNodes } from '../support/farm-under-test.ts';
import { itInLongForm } from '../support/long-form.ts';
import { checkedOutput, MemoryChecker, waitForSwap } from '../support/memory-nodes.ts';

/** Two emulated machines share two cores with the server. */
const bootSeconds = 400;
const macs = { n1: mac('52:54:00:5e:00:01'), n2: mac('52:54:00:5e:00:02') };

let directory: string;
let lab: Lab;

const isUp = ({ stage }: { readonly stage: string }) => stage === 'up';

/** Returns everything that crosses the switch during `action`. */
async function captured(action: () => Promise<unknown>): Promise<string> {
  const tcpdump = lab.spawn(
    'tcpdump',
    ['-i', 'any', '-Z', 'root', '--immediate-mode', '-Uw', '-', `not host ${tunnelAddress} and not host 127.0.0.1`],
    'pipe',
  );
  const chunks: Buffer[] = [];
  tcpdump.stdout?.on('data', (chunk: Buffer) => chunks.push(chunk));
  if (tcpdump.stderr !== null) await once(tcpdump.stderr, 'data');
  await action().finally(() => lab.exec('pkill', ['-x', 'tcpdump']));
  return Buffer.concat(chunks).toString('latin1');
}

beforeAll(async () => {
  directory = makeFarm('sealed-test');
  const config = join(directory, 'farm.yaml');
  const text = parseDocument(readFileSync(config, 'utf8'));
  const shared = ['/home', { path: '/srv', squash: 'none' }];
  text.set('sealed', true);
  text.set('swap', { server: '64m' });
  text.set('profiles', {
    default: { console_login: true, shared },
    ram: { console_login: true, shared, root: 'ram' },
  });
  text.set('users', { ann: { uid: 1001, password: hashPassword('secret-ann') } });
  text.set('nodes', {
    n1: { id: 1, mac: macs.n1, ip: '10.11.0.11' },
    n2: { id: 2, mac: macs.n2, ip: '10.11.0.12', profile: 'ram' },
  });
  writeFileSync(config, String(text));
  lab = await labOf(directory, {
    machines: [
      { name: 'n1', mac: macs.n1, memoryMiB: 512, firmware: 'bios', tpm: true },
      { name: 'n2', mac: macs.n2, memoryMiB: 768, firmware: 'bios' },
    ],
  });
  await waitForNodes(directory, ['n1', 'n2'], isUp, bootSeconds);
});

afterAll(async () => {
  await lab?.down();
});

describe('a sealed farm', () => {
  it('boots with no failed unit, and says which node is attested', async () => {
    expect(farm(directory, 'status')).toContain('Sealed. Attested by a TPM: n1. No TPM: n2.');
    for (const name of ['n1', 'n2']) {
      expect(await onConsole(lab, name, 'systemctl is-system-running --wait')).toBe('running');
      // A node tries a failed mount again, which would hide a first failure.
      expect(readFileSync(lab.consoleLog(name), 'utf8')).not.toContain('Failed to mount');
    }
    expect(await onConsole(lab, 'n1', 'findmnt -nro SOURCE /')).toMatch(`${tunnelAddress}:/debian-13/`);
    expect(readFileSync(lab.consoleLog('n1'), 'utf8')).not.toContain('no boot pack');
  });

  it('sends no file over the wire in clear', async () => {
    const wire = await captured(async () => {
      await onConsole(
        lab,
        'n1',
        'yes top secret | head -c 100000 | tee /var/tmp/plan >/srv/plan; sync; ping -c 1 -p 636c656172 10.11.0.1',
      );
      expect(await onConsole(lab, 'n2', 'head -n 1 /srv/plan')).toBe('top secret');
    });
    expect(wire.includes('clearclear')).toBe(true);
    expect(wire.includes('top secret')).toBe(false);
  });

  it('opens a home on one node from login to logout, and to the user’s job on the other', async () => {
    const asAnn = (line: string) => `setpriv --reuid ann --regid ann --init-groups sh -c '${line}' 2>&1`;
    const read = `${asAnn('cat /home/ann/diary')} || true`;
    const logIn = (line: string) =>
      `cd /; echo secret-ann | setpriv --reuid nobody --regid nogroup --clear-groups su - ann -c '${line}'`;
    await waitForNodes(
      directory,
      ['n1', 'n2'],
      ({ agent }) => agent?.takesJobs === true && agent.counts.alive === 1,
      180,
    );
    const wire = await captured(async () => {
      await onConsole(lab, 'n1', logIn('echo dear diary >diary; setsid -f sleep 1000 >/dev/null 2>&1'));
      const job = 'until [ -e /tmp/go ]; do :; done; tr a-z A-Z </home/ann/diary';
      await onConsole(lab, 'n1', `(${asAnn(`mosrun -2 sh -c "${job}"`)} >/tmp/said &)`);
      await onConsole(lab, 'n1', "until mps -e | grep -E ' 2 .* sh'; do sleep 1; done; touch /tmp/go", 180);
      await onConsole(lab, 'n1', "until grep 'DEAR DIARY' /tmp/said; do sleep 1; done");
    });
    expect(['secret-ann', 'dear diary', '/tmp/go'].filter((text) => wire.includes(text))).toEqual([]);
    expect(await onConsole(lab, 'n2', read)).toContain('Permission denied');
    expect(await onConsole(lab, 'n2', `${asAnn('cat /mfs/1/home/ann/diary')} || true`)).not.toContain('dear diary');
    await onConsole(lab, 'n1', 'pkill -u ann');
    await expect.poll(() => readFileSync(lab.serveLog, 'utf8'), { timeout: 90_000 }).toContain('"user.logout"');
    expect(await onConsole(lab, 'n1', `echo 3 >/proc/sys/vm/drop_caches; ${read}`)).toContain('Permission denied');
  });

  it('tells a running node which others are trusted', async () => {
    expect(await onConsole(lab, 'n1', 'grep untrusted /hpc/info/nodes')).toMatch(/^\{"id":2,.*"untrusted":true\}$/);
    appendFileSync(join(directory, 'farm.yaml'), 'trusted_nodes: n2\n');
    await onConsole(lab, 'n1', 'while grep -q untrusted /hpc/info/nodes; do sleep 1; done');
    expect(await onConsole(lab, 'n2', 'grep untrusted /hpc/info/nodes')).toMatch(/^\{"id":1,/);
  });

  it('gives a new account to a running root in RAM, knows while its program runs, and takes the account back', async () => {
    const uses = async () => (await fetchStatus(directory)).nodes.find(({ name }) => name === 'n2')?.agent?.uses;
    const config = join(directory, 'farm.yaml');
    const before = readFileSync(config, 'utf8');
    const text = parseDocument(before);
    text.setIn(['users', 'bea'], { uid: 1002 });
    writeFileSync(config, String(text));
    expect(await onConsole(lab, 'n2', 'until id -u bea 2>/dev/null; do sleep 1; done')).toBe('1002');
    await expect.poll(uses, { timeout: 120_000, interval: 1000 }).toEqual([]);
    await onConsole(lab, 'n2', 'systemd-run --quiet --unit left --uid bea sleep 1000');
    await expect.poll(uses, { timeout: 60_000, interval: 1000 }).toEqual(['left-running']);
    await onConsole(lab, 'n2', 'systemctl stop left');
    writeFileSync(config, before);
    await onConsole(lab, 'n2', 'while id bea >/dev/null 2>&1; do sleep 1; done');
  });

  it('passes a lock from one node to a waiting one', async () => {
    await onConsole(lab, 'n1', 'exec 9>/srv/lock; flock 9');
    expect(await onConsole(lab, 'n2', 'flock -n /srv/lock true || echo held; (flock /srv/lock touch /run/got &)')).toBe(
      'held',
    );
    await onConsole(lab, 'n1', 'exec 9>&-');
    await onConsole(lab, 'n2', 'until [ -e /run/got ]; do sleep 0.2; done');
  });

  it('keeps its tunnels and its swap when the server is killed', async () => {
    const checker = MemoryChecker.of(lab, 'n1');
    await waitForSwap(lab, 'n1', 64);
    await onConsole(lab, 'n1', 'swapoff /dev/zram0');
    await checker.fill(8);
    expect(await checker.swapOut()).toBeGreaterThan(7);
    await lab.killServe('SIGKILL');
    await lab.restartServe();
    await onConsole(lab, 'n1', 'echo one >/srv/after; sync');
    expect(await onConsole(lab, 'n2', 'cat /srv/after')).toBe('one');
    expect(await checker.check()).toBe(checkedOutput);
  });

  itInLongForm('keeps a tunnel through rekeying after the node’s clock is set back', async () => {
    await onConsole(lab, 'n1', 'systemctl stop systemd-timesyncd; date -s "-2 hours"');
    await onConsole(lab, 'n1', 'for i in $(seq 80); do echo $i >/srv/count; sleep 5; done', 520);
  });

  itInLongForm('admits both nodes again after a reset', async () => {
    const resetAt = Date.now();
    await Promise.all(['n1', 'n2'].map((name) => lab.power(name, 'reset')));
    await waitForNodes(directory, ['n1', 'n2'], (node) => isUp(node) && (node.bootedAt ?? 0) > resetAt, bootSeconds);
    expect(farm(directory, 'status')).toContain('Sealed. Attested by a TPM: n1. No TPM: n2.');
  });
});
