// Tests that a UEFI PC gets nothing that changes how its own system starts, unless the administrator has chosen so.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { parseDocument } from 'yaml';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import type { BootAction } from '../../src/boot/plan.ts';
import { nodeSet } from '../../src/cli/nodes/node-set.ts';
import { statusCommand } from '../../src/cli/nodes/status.ts';
import { initCommand } from '../../src/cli/server/init.ts';
import { identityText } from '../../src/config/farm.ts';
import { nodeFindings } from '../../src/doctor/nodes/problems.ts';
import { shimFindings } from '../../src/doctor/nodes/shim.ts';
import { BootActions } from '../../src/nodes/machines/action-store.ts';
import { BootTracker } from '../../src/nodes/machines/boot-tracker.ts';
import { FirmwareBoots } from '../../src/nodes/machines/firmware-boots.ts';
import { mediumHasShim } from '../../src/nodes/media.ts';
import { bootPlan, createDhcpCallbacks } from '../../src/nodes/planning.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { answerDhcp } from '../../src/protocols/dhcp/answer.ts';
import { composeDiscover, type DiscoveringLoader } from '../../src/protocols/dhcp/discover.ts';
import { LeaseTable } from '../../src/protocols/dhcp/leases/lease-table.ts';
import { trackDhcpReplies } from '../../src/server/boot-delivery.ts';
import { runCommand } from '../support/run-command.ts';

const nic = mac('52:54:00:00:00:01');
const secondNic = mac('52:54:00:00:00:02');
const server = ipv4('10.11.0.1');
const address = ipv4('10.11.0.10');
const clock = { now: () => Date.now() };
const seconds = (count: number) => vi.advanceTimersByTime(count * 1000);
let close: () => Promise<void>;
afterEach(() => close());

interface Setup {
  readonly init?: readonly string[];
  readonly node?: Readonly<Record<string, string>>;
  readonly dhcp?: string;
  readonly withoutChoice?: boolean;
}

/** Serves a new farm, whose one node has a profile that inherits nothing. */
async function serve({ init = [], node = {}, dhcp = 'full', withoutChoice = false }: Setup = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'own-'));
  const options = ['--interface', 'eth1', '--address', `${server}/24`, ...init];
  await runCommand(initCommand([]), directory, ['init', directory, ...options]);
  const config = parseDocument(readFileSync(join(directory, 'farm.yaml'), 'utf8'));
  config.setIn(['networks', 'main', 'dhcp'], dhcp);
  config.setIn(['profiles', 'other'], {});
  config.set('nodes', { n1: { id: 1, mac: [nic, secondNic], ip: address, profile: 'other', ...node } });
  if (withoutChoice) for (const key of ['auto_shim', 'local_boot']) config.delete(key);
  writeFileSync(join(directory, 'farm.yaml'), String(config));
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const { farm } = live.published;
  const log = vi.fn();
  const images = { current: () => 'debian-13/0123456789ab' };
  const bootTracker = new BootTracker(live, clock, log, { images, servesDhcp: true });
  const actions = new BootActions(live, silentLog);
  let boots = new FirmwareBoots(actions, clock);
  const callbacks = createDhcpCallbacks(
    live,
    (of, client, from) =>
      bootPlan(farm, of, {
        images,
        kernelArgs: [],
        ordered: () => boots.actionFor(of, client, from),
        failedBoots: () => bootTracker.failedBoots(of),
      }),
    () => ({ reason: 'registering', detail: '' }),
  );
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] });
  close = async () => {
    await bootTracker.close();
    vi.useRealTimers();
    await actions.close();
    rmSync(directory, { recursive: true });
  };

  /** Sends a DISCOVER after a pause, fetches the boot file if there is one, and returns its name. */
  function ask(pauseSeconds: number, loader: DiscoveringLoader = 'rom', from = nic): string {
    seconds(pauseSeconds);
    const context = { server, names: [], callbacks, leases: new LeaseTable(() => false), now: 0, port: 67 } as const;
    const { exchange } = answerDhcp(composeDiscover({ mac: from }, 'efi-x64', loader), context);
    trackDhcpReplies({ actions, bootTracker, live, clock }, boots)(exchange, bootTracker.recordDhcp(exchange).boots);
    if (exchange.file === undefined) return 'none';
    bootTracker.fetched(address, 'loader', basename(exchange.file));
    bootTracker.evidence.download(address, exchange.file, 'done');
    return basename(exchange.file);
  }
  const order = (action: BootAction, once = true) =>
    actions.take({ id: `${action}${Date.now()}`, nodes: farm.nodes.map(identityText), action, once }, Date.now());
  const restart = () => {
    boots = new FirmwareBoots(actions, clock);
  };
  return { directory, farm, bootTracker, actions, log, ask, order, restart };
}

describe('shim', () => {
  it.each<[string, Setup, boolean, string | undefined]>([
    ['is withheld in a new farm', {}, false, undefined],
    ['is withheld from a loader that only BIOS has', { node: { loader: 'pxelinux' } }, false, undefined],
    ['goes to a node that names it', { node: { loader: 'shim' } }, true, 'ok'],
    ['is tried after farm init --auto-shim', { init: ['--auto-shim'] }, true, 'ok'],
    ['is withheld if farm.yaml has no choice', { withoutChoice: true }, false, undefined],
  ])('%s', async (_, setup, isSent, state) => {
    const { ask, farm } = await serve(setup);
    const files = Array.from({ length: 8 }, (_, boot) => ask(100, boot < 4 ? 'rom' : 'http'));
    expect(files).not.toContain('none');
    expect(files.includes('shimx64.efi')).toBe(isSent);
    expect(farm.nodes.map(({ profile }) => mediumHasShim(farm, profile))).toEqual([isSent]);
    expect(shimFindings(farm)[0]?.state).toBe(state);
  });

  it('is proposed with its risk by status, doctor and the log, until the node has it', async () => {
    const { ask, directory, bootTracker, log } = await serve();
    const hint = expect.stringMatching(/older\s+Linux.*farm node set NODE loader=shim/s);
    const status = async () => (await runCommand(statusCommand([]), directory, ['status'])).stdout;
    ask(0);
    expect(await status()).not.toContain('shim');
    seconds(20);
    expect(await status()).toEqual(hint);
    expect(nodeFindings(bootTracker.status().nodes, Date.now())).toMatchObject([{ state: 'warn', hint }]);
    expect(log.mock.calls).toMatchObject([['warn', 'loader.not-started', { node: 'n1', hint }]]);
    bootTracker.reached(address, 'dhcp', 'efi-x64 rom');
    seconds(20);
    expect(await status()).toEqual(hint);
    expect((await runCommand(nodeSet(), directory, ['set', 'n1', 'loader=shim'])).stderr).toContain('older Linux');
    expect(await status()).not.toContain('shim');
  });

  it('is not proposed for a PC whose iPXE has started', async () => {
    const { ask, bootTracker, log } = await serve();
    ask(0);
    bootTracker.fetched(address, 'loader', 'autoexec.ipxe');
    seconds(600);
    expect(JSON.stringify([nodeFindings(bootTracker.status().nodes, Date.now()), log.mock.calls])).not.toContain(
      'shim',
    );
  });
});

describe.each(['full', 'proxy'])('the action local, with dhcp: %s,', (dhcp) => {
  const setup = { dhcp, node: { loader: 'shim' } };
  const retries = [4, 8, 16, 32];

  it.each(['rom', 'http', 'ipxe'] as const)('gives %s no boot file, once or always', async (loader) => {
    const { ask, order } = await serve(setup);
    await order('local');
    for (const pause of [0, ...retries]) expect(ask(pause, loader)).toBe('none');
    expect(ask(60, loader)).toBe('shimx64.efi');
    await order('local', false);
    for (const pause of [0, 100, 1000]) expect(ask(pause, loader)).toBe('none');
  });

  it('lasts through all boot options of one boot, and keeps a later order for the next', async () => {
    const { ask, order, actions } = await serve(setup);
    await order('local');
    for (const from of [nic, secondNic])
      for (const loader of ['rom', 'http'] as const) {
        for (const pause of [150, ...retries]) expect(ask(pause, loader, from)).toBe('none');
        await order('shell');
      }
    expect(ask(30)).toBe('shimx64.efi');
    expect(actions.requested('n1')).toEqual({ once: 'shell' });
  });

  it('applies from the first request after another one-shot action', async () => {
    const { ask, order, actions } = await serve({ dhcp, node: { boot: 'local' } });
    await order('memtest');
    expect(ask(0)).toBe('snponly.efi');
    await actions.menu('n1', Date.now());
    expect(ask(30)).toBe('none');
  });

  it('is neither cut short nor repeated by a restart of the server', async () => {
    const { ask, order, restart } = await serve(setup);
    await order('local');
    const files = [0, 4, 100].map((pause) => {
      restart();
      return ask(pause);
    });
    expect(files).toEqual(['none', 'none', 'shimx64.efi']);
  });

  it('is not repeated for a boot option that had its turn before the server restarted', async () => {
    const { ask, order, restart } = await serve(setup);
    await order('local');
    expect([ask(0), ask(100, 'http')]).toEqual(['none', 'none']);
    restart();
    expect([ask(4, 'http'), ask(200)]).toEqual(['none', 'shimx64.efi']);
  });

  it('ends for a PC without a disk, which keeps asking', async () => {
    const { ask, order } = await serve(setup);
    await order('local');
    expect(Array.from({ length: 8 }, () => ask(30)).indexOf('shimx64.efi')).toBe(6);
  });

  it('gets no loader if farm.yaml has no choice', async () => {
    const { ask, order } = await serve({ dhcp, withoutChoice: true });
    await order('local');
    expect(ask(0)).toBe('none');
  });

  it('is left to the menu with local_boot: loader', async () => {
    const { ask, order, actions } = await serve({ dhcp, node: { local_boot: 'loader' } });
    await order('local');
    expect([ask(0), actions.requested('n1')]).toEqual(['snponly.efi', { once: 'local' }]);
  });
});

it("a one-shot local ends when the PC's own system asks for an address", async () => {
  const { ask, order } = await serve();
  await order('local');
  expect([ask(0), ask(10, 'system'), ask(10)]).toEqual(['none', 'none', 'snponly.efi']);
});
