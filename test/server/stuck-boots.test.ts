// Plays boots against the DHCP rules and the boot files, and tests what status, doctor and the log make of them.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { type Ipv4, ipv4, type Mac, mac } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import { nodeSet } from '../../src/cli/nodes/node-set.ts';
import { firstProblemsText } from '../../src/cli/nodes/status-problems.ts';
import { scriptTemplate } from '../../src/cli/package.ts';
import { initFarm } from '../../src/config/edit/init-farm.ts';
import type { Node } from '../../src/config/farm.ts';
import { disruptionFindings, nodeFindings } from '../../src/doctor/nodes/problems.ts';
import { statusFindings } from '../../src/doctor/status-findings.ts';
import { BootActions } from '../../src/nodes/machines/action-store.ts';
import { BootTracker } from '../../src/nodes/machines/boot-tracker.ts';
import { bootPlan, createDhcpCallbacks } from '../../src/nodes/planning.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { answerDhcp } from '../../src/protocols/dhcp/answer.ts';
import { composeDiscover } from '../../src/protocols/dhcp/discover.ts';
import { LeaseTable } from '../../src/protocols/dhcp/leases/lease-table.ts';
import { addressesValue, dhcpMessageTypes, option, textValue, u8Value } from '../../src/protocols/dhcp/options.ts';
import type { DownloadEvent } from '../../src/protocols/tftp/request-handler.ts';
import { createBootDelivery } from '../../src/server/boot-delivery.ts';
import { bootFiles } from '../../src/server/boot-files.ts';
import { runCommand } from '../support/run-command.ts';

const arp = new Map<Ipv4, Mac>();
const server = ipv4('10.11.0.1');
const router = ipv4('10.11.0.254');
const pooled = ipv4('10.11.0.150');
const relay = ipv4('10.12.0.1');
const farPooled = ipv4('10.12.0.150');
const n1 = { mac: mac('52:54:00:00:00:01'), address: ipv4('10.11.0.11') };
const n2 = { mac: mac('52:54:00:00:00:02'), address: ipv4('10.11.0.12') };
const far = { mac: mac('52:54:00:00:00:03'), address: ipv4('10.12.0.13'), relay };
const dock = mac('52:54:00:00:0d:01');
const otherDock = mac('52:54:00:00:0d:02');
const uuid = '8c3f1e52-7a41-4b9e-9d06-5f2a6c1b7e34';
const version = 'debian-13/0123456789ab';
const clock = { now: () => Date.now() };
const seconds = (count: number) => vi.advanceTimersByTime(count * 1000);
let close: () => Promise<void>;
afterEach(() => close());

type Sender = 'rom' | 'ipxe' | 'initramfs' | 'system';
type Machine = { readonly mac: Mac; readonly relay?: Ipv4; readonly uuid?: string };

function serve(dhcp: 'full' | 'proxy' | 'off', { moreNodes = '', servesBootFiles = true } = {}) {
  const top = mkdtempSync(join(tmpdir(), 'farm-stuck-'));
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: `${server}/24` }, []);
  writeFileSync(
    join(directory, 'farm.yaml'),
    `name: lab
auto_shim: false
networks:
  main: { interface: eth1, address: ${server}/24, dhcp: ${dhcp} }
  annex: { via: main, address: 10.12.0.0/24, router: ${relay}, dhcp: ${dhcp} }
nodes:
  n1: { id: 1, mac: "${n1.mac}", ip: ${n1.address} }
  n2: { id: 2, mac: "${n2.mac}", ip: ${n2.address} }
  far: { id: 3, mac: "${far.mac}", ip: ${far.address} }
${moreNodes}`,
  );
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const log = vi.fn();
  const images = { current: () => version };
  const neighbourMac = (address: Ipv4) => arp.get(address);
  const bootTracker = new BootTracker(live, clock, log, { images, servesDhcp: true, servesBootFiles, neighbourMac });
  const actions = new BootActions(live, silentLog);
  const plan = (node: Node) => bootPlan(live.published.farm, node, { images, kernelArgs: [] });
  const callbacks = createDhcpCallbacks(live, plan, () => ({ reason: 'registering', detail: '' }));
  const files = bootFiles(live, plan, scriptTemplate());
  const deliver = createBootDelivery({ files, actions, bootTracker, live, clock });
  arp.clear();
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
  close = async () => {
    await bootTracker.close();
    vi.useRealTimers();
    live.close();
    await actions.close();
    rmSync(top, { recursive: true });
  };

  /** Sends a DISCOVER, and then a REQUEST if the machine `takes` an address. Returns the boot file. */
  function ask(machine: Machine, sender: Sender, takes?: { address: Ipv4; from: Ipv4 }): string {
    const discover = composeDiscover(machine, 'bios', sender === 'initramfs' ? 'system' : sender);
    const options = new Map(discover.options);
    if (sender === 'initramfs') options.set(option.vendorClass, textValue('farm-initramfs'));
    const send = () => {
      const context = { server, names: [], callbacks, leases: new LeaseTable(() => false), now: 0, port: 67 } as const;
      const { exchange } = answerDhcp({ ...discover, options }, context);
      bootTracker.recordDhcp(exchange);
      return exchange.file ?? '';
    };
    const file = send();
    if (takes === undefined) return file;
    options.set(option.messageType, u8Value(dhcpMessageTypes.indexOf('REQUEST')));
    options.set(option.requestedAddress, addressesValue([takes.address]));
    options.set(option.serverIdentifier, addressesValue([takes.from]));
    send();
    return file;
  }

  async function fetch(
    client: Ipv4,
    path: string,
    events: readonly DownloadEvent[] = ['answered', 'done'],
  ): Promise<void> {
    const body = await deliver(path, client);
    for (const event of body === undefined ? ['missing' as const] : events)
      bootTracker.evidence.download(client, path, event);
  }

  const lease = ({ address }: typeof n1) => ({ address, from: dhcp === 'full' ? server : router });

  /** Boots up to the kernel, as slowly as a healthy PC may. */
  async function loadKernel(name: string, machine: typeof n1): Promise<void> {
    if (dhcp !== 'off') ask(machine, 'rom', lease(machine));
    seconds(10);
    await fetch(machine.address, 'undionly.kpxe');
    await fetch(machine.address, 'undionly.kpxe');
    await fetch(machine.address, 'optional.file');
    seconds(35);
    if (dhcp !== 'off') ask(machine, 'ipxe', lease(machine));
    seconds(20);
    await fetch(machine.address, `boot/${name}.ipxe`);
    await fetch(machine.address, `images/${version}/kernel`);
  }

  const status = () => bootTracker.status();
  const problemOf = (name: string) => status().nodes.find((node) => node.name === name)?.problem;
  const causes = () =>
    [...status().nodes.map(({ problem }) => problem), ...(status().problems ?? [])].flatMap(
      (problem) => problem?.cause ?? [],
    );

  /** Runs the command that status prints, as a shell splits it. */
  async function typeCommand(): Promise<void> {
    const [, line] = /^ {4}farm node (set .*)$/m.exec(firstProblemsText(statusFindings(status(), Date.now()))) ?? [];
    const words = execFileSync('bash', ['-O', 'failglob', '-c', `printf '%s\\n' ${line}`], { encoding: 'utf8' });
    vi.useRealTimers();
    expect(await runCommand(nodeSet(), directory, words.trim().split('\n'))).toMatchObject({ status: 0 });
    await live.readNow();
  }
  return { live, bootTracker, log, ask, fetch, lease, loadKernel, status, problemOf, causes, typeCommand };
}

describe.each(['full', 'proxy', 'off'] as const)('with dhcp: %s', (dhcp) => {
  it('slow boots, reboots, and a look at the menus raise nothing', async () => {
    const { loadKernel, fetch, ask, causes, log } = serve(dhcp);
    arp.set(pooled, dock);
    for (let boot = 0; boot < 4; boot++) {
      await loadKernel('n1', n1);
      await loadKernel('far', far);
    }
    await fetch(pooled, 'boot/n2.ipxe');
    await fetch(pooled, 'favicon.ico');
    await fetch(server, 'autoexec.ipxe');
    ask(n2, 'system', { address: pooled, from: router });
    seconds(600);
    expect([causes(), log.mock.calls]).toEqual([[], []]);
  });

  it('a slow download raises nothing', async () => {
    const { fetch, causes } = serve(dhcp);
    await fetch(n1.address, 'snponly.efi', ['answered']);
    seconds(100);
    expect(causes()).toEqual([]);
  });

  it.each<[string, DownloadEvent[]]>([
    ['gets no data', []],
    ['breaks off', ['answered', 'failed']],
  ])('a download that %s is not taken for a loop or for Secure Boot', async (_, events) => {
    const { fetch, causes, log } = serve(dhcp);
    for (let attempt = 0; attempt < 6; attempt++) {
      await fetch(n1.address, 'snponly.efi', events);
      seconds(10);
    }
    expect(causes()).toEqual(['download-failed']);
    expect(log).toHaveBeenCalledOnce();
  });

  it("a dock's second MAC address goes to its node, by the command that status prints", async () => {
    const { loadKernel, ask, bootTracker, status, causes, typeCommand, live, log } = serve(dhcp);
    await loadKernel('far', far);
    await loadKernel('n1', n1);
    arp.set(pooled, dock);
    if (dhcp === 'off') bootTracker.evidence.strayInitramfs(pooled);
    else ask({ mac: dock }, 'initramfs');
    seconds(20);
    expect([causes(), status().unknown]).toEqual([['second-mac'], []]);
    expect(log.mock.calls).toMatchObject([['warn', 'boot.stuck', { node: 'n1', cause: 'second-mac' }]]);
    await typeCommand();
    expect(live.published.byName.get('n1')).toMatchObject({ mac: n1.mac, otherMacs: [dock] });
    expect(causes()).toEqual([]);
  });
});

describe('a loader that loads itself', () => {
  it.each([
    [['undionly.kpxe'], 'pxelinux.0'],
    [['snponly.efi'], 'grubx64.efi'],
    [['ipxe.pxe', 'undionly.kpxe'], 'pxelinux.0'],
  ])('%s is named once, with %s as the way out, until the PC has its menu', async (files, bootFile) => {
    const { fetch, status, log, causes } = serve('off');
    for (const file of Array.from({ length: 6 }, () => files).flat()) {
      await fetch(n1.address, file);
      seconds(8);
    }
    const hint = expect.stringContaining(`change the boot file to ${bootFile}`);
    expect(nodeFindings(status().nodes, Date.now())).toMatchObject([{ nodes: ['n1'], hint }]);
    expect(log.mock.calls).toMatchObject([['warn', 'boot.stuck', { node: 'n1', cause: 'loader-loop', hint }]]);
    await fetch(n1.address, 'pxelinux.cfg/default');
    expect(causes()).toEqual([]);
  });

  it('has the way out that PXELINUX gets its files and its menu by bare names', async () => {
    const { fetch, status, causes } = serve('off');
    for (const path of ['pxelinux.0', 'ldlinux.c32', `pxelinux.cfg/${uuid}`]) await fetch(n1.address, path);
    seconds(600);
    expect([status().nodes[0]?.stage, causes()]).toEqual(['menu', []]);
  });

  it("is blamed on the other server's boot file under proxy DHCP, wherever that file is", async () => {
    const { ask, fetch, lease, problemOf } = serve('proxy');
    for (const machine of [n1, n2]) await fetch(machine.address, ask(machine, 'rom', lease(machine)));
    for (let round = 0; round < 5; round++) {
      for (const machine of [n1, n2]) ask(machine, 'ipxe', lease(machine));
      await fetch(n1.address, 'undionly.kpxe');
      seconds(8);
    }
    const hint = expect.stringContaining('Remove the boot file');
    expect([problemOf('n1'), problemOf('n2')]).toMatchObject([
      { cause: 'loader-loop', hint },
      { cause: 'not-fetched', hint },
    ]);
  });

  it('is told from a firmware that starts over', async () => {
    const { ask, fetch, lease, causes } = serve('full');
    for (let boot = 0; boot < 3; boot++) await fetch(n1.address, ask(n1, 'rom', lease(n1)));
    expect(causes()).toEqual(['no-menu']);
  });
});

describe('an offer that nothing follows', () => {
  it('is put down to a missing address or to the boot file, after a while, and is forgotten in the end', () => {
    const { ask, lease, causes } = serve('proxy');
    ask(n1, 'rom');
    ask(n2, 'rom', lease(n2));
    seconds(16);
    ask(n1, 'rom');
    expect(causes()).toEqual([]);
    seconds(16);
    expect(causes()).toEqual(['no-address', 'not-fetched']);
    seconds(7200);
    expect([causes(), vi.getTimerCount()]).toEqual([[], 0]);
  });

  it('is no sign if another process serves the files', () => {
    const { ask, lease, causes } = serve('proxy', { servesBootFiles: false });
    ask(n1, 'rom', lease(n1));
    seconds(600);
    expect(causes()).toEqual([]);
  });
});

it('a boot file that farm does not have is named, as plain text', async () => {
  const { fetch, problemOf } = serve('off');
  await fetch(n1.address, `ltsp/\u001b[2Jpxe${'x'.repeat(500)}`);
  seconds(30);
  expect(problemOf('n1')?.reason).toMatch(/^[ -~]{1,60}"ltsp\/\?\[2Jpxe[ -~]{1,150}$/);
});

it("an unknown MAC address that is refused with a node's address is named, and can be given to the node", async () => {
  const { bootTracker, fetch, causes, typeCommand } = serve('off');
  arp.set(n1.address, dock);
  for (let boot = 0; boot < 4; boot++) {
    await fetch(n1.address, 'undionly.kpxe');
    bootTracker.evidence.strayRequest(n1.address, { isServed: false });
  }
  expect(causes()).toEqual(['address-taken']);
  await typeCommand();
  expect(causes()).toEqual([]);
});

describe('an address that farm.yaml does not have', () => {
  it("does not put one PC's downloads on the node whose address it has got", () => {
    const { bootTracker, status } = serve('proxy');
    arp.set(n1.address, n2.mac);
    bootTracker.evidence.download(n1.address, 'old.0', 'missing');
    seconds(30);
    expect(status().nodes.map(({ problem }) => problem?.cause)).toEqual([undefined, 'missing-file', undefined]);
  });

  it('is named with the server that answered first, until the node boots with its own', async () => {
    const { ask, loadKernel, problemOf, causes } = serve('full');
    ask(n1, 'rom', { address: pooled, from: router });
    expect(problemOf('n1')).toMatchObject({
      reason: expect.stringContaining(`${pooled} from the DHCP server ${router}`),
      hint: expect.stringContaining(`ignore ${n1.mac}`),
    });
    await loadKernel('n1', n1);
    expect(causes()).toEqual([]);
  });

  it('is traced to a node behind a relay by its menu', async () => {
    const { fetch, causes, typeCommand, live } = serve('proxy');
    await fetch(farPooled, 'autoexec.ipxe');
    await fetch(farPooled, 'boot/far.ipxe');
    expect(causes()).toEqual(['foreign-address']);
    await typeCommand();
    expect([live.published.byName.get('far')?.address, causes()]).toEqual([farPooled, []]);
  });

  it('is listed with the nodes that it may be, until they have booted', async () => {
    const { fetch, loadKernel, status, causes } = serve('off');
    await fetch(farPooled, 'undionly.kpxe');
    expect(disruptionFindings(status())).toMatchObject([
      {
        message: expect.stringMatching(/10.12.0.150.*may be far$/),
        hint: expect.stringMatching(/set far ip=10.12.0.150$/),
      },
    ]);
    await loadKernel('far', far);
    expect(causes()).toEqual([]);
  });

  it('is traced to a node without `mac` by the NIC of its ROM', async () => {
    const { ask, fetch, problemOf, typeCommand, live } = serve('proxy', {
      moreNodes: `  n4: { id: 4, uuid: ${uuid}, ip: 10.11.0.14 }\n`,
    });
    arp.set(pooled, dock);
    await fetch(pooled, ask({ mac: dock, uuid }, 'rom', { address: pooled, from: router }));
    expect(problemOf('n4')?.cause).toBe('foreign-address');
    await typeCommand();
    expect(live.published.byName.get('n4')).toMatchObject({ mac: dock, address: pooled });
  });

  it("is offered as a new node if its MAC address is no node's", async () => {
    const { fetch, status } = serve('off');
    arp.set(pooled, dock);
    await fetch(pooled, 'autoexec.ipxe');
    expect(status().unknown).toMatchObject([{ mac: dock }]);
    expect(firstProblemsText(statusFindings(status(), Date.now()))).toContain(
      `\n    farm add-node ${dock} --ip ${pooled}\n`,
    );
  });

  it('fills neither the status nor the log when there are many', async () => {
    const { fetch, status, log } = serve('off');
    for (let host = 20; host < 250; host++) await fetch(ipv4(`10.12.0.${host}`), 'autoexec.ipxe');
    expect(status().problems?.length).toBeLessThan(10);
    expect(log.mock.calls.length).toBeLessThan(200);
  });
});

describe('a second MAC address while several PCs boot', () => {
  it('is given to no node until the others have been heard', async () => {
    const { loadKernel, ask, status, problemOf, causes } = serve('proxy');
    await loadKernel('n1', n1);
    await loadKernel('n2', n2);
    ask({ mac: dock }, 'initramfs');
    expect(causes()).toEqual(['unmatched-mac', 'unmatched-mac']);
    expect(firstProblemsText(statusFindings(status(), Date.now()))).not.toMatch(/node set n\d/);
    ask(n1, 'initramfs');
    expect(causes()).toEqual(['second-mac']);
    expect(problemOf('n2')?.hint).toContain(`farm node set n2 'mac=[${n2.mac},${dock}]'`);
  });

  it('is not laid on a node that loads its kernel later', async () => {
    const { fetch, ask, status, causes } = serve('full');
    ask({ mac: otherDock }, 'initramfs');
    await fetch(n1.address, `images/${version}/kernel`);
    seconds(3);
    ask({ mac: otherDock }, 'initramfs');
    expect([causes(), status().unknown]).toMatchObject([[], [{ mac: otherDock }]]);
  });
});
