// Tests automatic registration of unknown machines in farm.yaml.
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it, test, vi } from 'vitest';
import { ipv4, type Mac, mac } from '../../../src/base/addresses.ts';
import { loadFarm } from '../../../src/config/config.ts';
import { takeLock } from '../../../src/config/edit/config-lock.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { Registrar } from '../../../src/nodes/machines/register.ts';
import {
  noRegistration,
  type RegisterEvent,
  type RegisterOutcome,
  type RegisterPolicy,
  registerStep,
} from '../../../src/nodes/machines/register-rules.ts';
import { createDhcpCallbacks } from '../../../src/nodes/planning.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import type { BootClient } from '../../../src/protocols/dhcp/pxe.ts';
import { farmOf, message, nodeMac, pxeRom, requestedAddress, serverIdentifier } from '../../protocols/dhcp/packets.ts';
import { verdict } from '../../protocols/dhcp/verdict.ts';

const rom: BootClient = {
  firmware: 'bios',
  loader: 'rom',
  http: false,
  pxe: true,
  bootp: false,
  architectures: [0],
  features: new Set(),
};
const policy: RegisterPolicy = { scope: '', limit: 2, windowSeconds: 60, profile: 'default' };
const nic = (number: number): Mac => mac(`52:54:00:00:00:${number.toString(16).padStart(2, '0')}`);
const seen = (number: number, client = rom, scope = ''): RegisterEvent => ({
  kind: 'seen',
  mac: nic(number),
  network: 'main',
  scope,
  client,
});
const published = (...policies: readonly RegisterPolicy[]): RegisterEvent => ({
  kind: 'published',
  policies,
  isNode: () => false,
});

/** Returns the outcomes of timed events (in ms). */
function run(...events: readonly (readonly [number, RegisterEvent])[]): readonly RegisterOutcome[] {
  let registration = noRegistration(0);
  return events.map(([at, event]) => {
    const outcome = registerStep(registration, event, at);
    registration = outcome.registration;
    return outcome;
  });
}

function verdicts(...events: readonly (readonly [number, RegisterEvent])[]): readonly string[] {
  return run(...events).flatMap(({ verdict }) =>
    verdict === undefined ? [] : [verdict.kind === 'no' ? verdict.why.split(' ').slice(0, 3).join(' ') : verdict.kind],
  );
}

describe('registration', () => {
  test.each<[string, readonly (readonly [number, RegisterEvent])[], readonly string[]]>([
    ['a boot ROM', [[1, seen(1)]], ['new']],
    ['iPXE', [[1, seen(1, { ...rom, loader: 'ipxe' })]], ['new']],
    ['a BOOTP client, which may be a ROM', [[1, seen(1, { ...rom, loader: 'none', bootp: true })]], ['new']],
    ['no operating system', [[1, seen(1, { ...rom, loader: 'none' })]], ['the request comes']],
    [
      'each machine once',
      [
        [1, seen(1)],
        [2, seen(1)],
        [3, seen(2)],
      ],
      ['new', 'waiting', 'new'],
    ],
    [
      'as many as the limit',
      [
        [1, seen(1)],
        [2, seen(2)],
        [3, seen(3)],
        [4, seen(1)],
      ],
      ['new', 'new', 'registering ended at', 'waiting'],
    ],
    [
      'nobody after the window',
      [
        [59_000, seen(1)],
        [60_000, seen(2)],
      ],
      ['new', 'registering ended 60'],
    ],
    ['nobody in a network without this policy', [[1, seen(1, rom, 'other')]], ['this network does']],
    [
      'those who come in the same window after the clock went back',
      [
        [50_000, seen(1)],
        [-900_000, seen(2)],
      ],
      ['new', 'new'],
    ],
    [
      'nobody once the window has ended, wherever the clock goes',
      [
        [50_000, { kind: 'tick' }],
        [-900_000, { kind: 'tick' }],
        [-889_000, seen(2)],
      ],
      ['registering ended 60'],
    ],
  ])('accepts %s', (_, events, expected) => {
    expect(verdicts([0, published(policy)], ...events)).toEqual(expected);
  });

  it('resets when the policy changes, but not when it adds nodes', () => {
    expect(
      verdicts([0, published(policy)], [1, seen(1)], [2, seen(2)], [3, published({ ...policy })], [4, seen(3)]),
    ).toEqual(['new', 'new', 'registering ended at']);
    expect(
      verdicts([0, published(policy)], [61_000, published({ ...policy, windowSeconds: 61 })], [61_001, seen(3)]),
    ).toEqual(['new']);
  });

  it('does not count machines that could not be added, and pauses after them', () => {
    const [, first] = run([0, published(policy)], [1, seen(1)]);
    const newNodes = [...(first?.registration.pendingNodes.values() ?? [])];
    expect(
      verdicts(
        [0, published(policy)],
        [1, seen(1)],
        [2, { kind: 'failed', pendingNodes: newNodes }],
        [3, seen(1)],
        [31_000, seen(1)],
        [31_001, seen(2)],
      ),
    ).toEqual(['new', 'adding a machine', 'new', 'new']);
  });

  it('reports once that it has ended, and why', () => {
    const ends = (...events: readonly (readonly [number, RegisterEvent])[]): readonly string[] =>
      run([0, published(policy)], ...events).flatMap(({ closed }) => closed.map(({ why, count }) => `${why} ${count}`));
    expect(ends([1, seen(1)], [60_000, { kind: 'tick' }], [60_001, { kind: 'tick' }])).toEqual(['time 1']);
    expect(ends([1, seen(1)], [2, seen(2)], [3, { kind: 'tick' }], [90_000, { kind: 'tick' }])).toEqual(['limit 2']);
  });

  it('never accepts more machines than its limit, and none twice, for any series of events', async () => {
    const event = fc.oneof(
      fc.nat(9).map((number) => seen(number)),
      fc.constant<RegisterEvent>({ kind: 'tick' }),
      fc.constant(published(policy)),
    );
    await fc.assert(
      fc.property(
        fc.array(fc.tuple(fc.integer({ min: -100_000, max: 100_000 }), event), { maxLength: 40 }),
        (events) => {
          const outcomes = run([0, published(policy)], ...events);
          const added = outcomes.flatMap(({ verdict }) => (verdict?.kind === 'new' ? [verdict.pendingNode.mac] : []));
          expect(added.length).toBeLessThanOrEqual(policy.limit);
          expect(new Set(added).size).toBe(added.length);
        },
      ),
      { numRuns: 200 },
    );
  });
});

describe('the registrar', () => {
  beforeEach(() => {
    vi.useFakeTimers();
  });
  afterEach(() => {
    vi.useRealTimers();
  });

  function farm(range: string): {
    readonly directory: string;
    readonly live: LiveFarm;
    readonly registrar: Registrar;
    readonly log: string[];
  } {
    const directory = mkdtempSync(join(tmpdir(), 'farm-test-'));
    initFarm(directory, { name: 'lab', interface: 'eth1', address: '10.11.0.1/24', range }, []);
    const path = join(directory, 'farm.yaml');
    writeFileSync(path, `unknown: { policy: register, limit: 4 }\n${readFileSync(path, 'utf8')}`);
    const log: string[] = [];
    const note = (_level: string, event: string, fields: Readonly<Record<string, unknown>> = {}): void => {
      if (event.startsWith('register.')) log.push(`${event} ${fields['node'] ?? fields['mac'] ?? fields['why']}`);
    };
    const live = new LiveFarm({
      directory,
      builtinOverlays: [join(directory, 'overlays', 'root')],
      programFiles: [],
      log: note,
    });
    return { directory, live, registrar: new Registrar({ live, log: note, clock: { now: () => Date.now() } }), log };
  }

  const ask = ({ live, registrar }: ReturnType<typeof farm>, number: number): string => {
    const network = live.published.farm.networks[0];
    if (network === undefined) throw new Error('no network');
    return registrar.seen({ mac: nic(number), link: ipv4('10.11.0.1'), client: rom }, network).reason;
  };

  it('adds machines in the order seen, with the next names, ids and addresses', async () => {
    const environment = farm('10.11.0.10-10.11.0.99');
    expect([3, 1, 3, 2].map((number) => ask(environment, number))).toEqual([
      'registering',
      'registering',
      'registering',
      'registering',
    ]);
    await vi.advanceTimersByTimeAsync(500);
    await environment.live.reload();
    expect(loadFarm(environment.directory).nodes.map(({ name, mac: of, address }) => [name, of, address])).toEqual([
      ['n1', nic(3), '10.11.0.10'],
      ['n2', nic(1), '10.11.0.11'],
      ['n3', nic(2), '10.11.0.12'],
    ]);
    expect([4, 5].map((number) => ask(environment, number))).toEqual(['registering', 'unknown-machine']);
    await environment.registrar.close();
    expect(environment.log).toEqual([
      'register.node n1',
      'register.node n2',
      'register.node n3',
      'register.closed limit',
      'register.node n4',
    ]);
  });

  it("adds a machine that boots with another DHCP server's lease, since farm offers none until it is a node", async () => {
    const environment = farm('10.11.0.10-10.11.0.99');
    const callbacks = createDhcpCallbacks(environment.live, () => undefined, environment.registrar.seen);
    const taken = message('request', [...pxeRom, serverIdentifier('10.11.0.99'), requestedAddress('10.11.0.150')]);
    expect(verdict(taken, { ...farmOf(), callbacks })).toBe('silence other-server');
    await environment.registrar.close();
    expect(loadFarm(environment.directory).nodes.map(({ mac: of }) => of)).toEqual([nodeMac]);
  });

  it('adds machines until addresses run out, then logs the reason', async () => {
    const environment = farm('10.11.0.10-10.11.0.11');
    for (const number of [1, 2, 3, 4]) ask(environment, number);
    await vi.advanceTimersByTimeAsync(500);
    await environment.live.reload();
    expect(loadFarm(environment.directory).nodes.map(({ mac: of }) => of)).toEqual([nic(1), nic(2)]);
    expect(environment.log.filter((line) => line.startsWith('register.failed'))).toEqual([`register.failed ${nic(3)}`]);
    expect(ask(environment, 3)).toBe('unknown-machine');
    await environment.registrar.close();
  });

  it('keeps replying while another command edits farm.yaml, and adds the machines afterwards', async () => {
    const environment = farm('10.11.0.10-10.11.0.99');
    const lock = takeLock(join(environment.directory, 'farm.yaml.lock'));
    expect(ask(environment, 1)).toBe('registering');
    await vi.advanceTimersByTimeAsync(500);
    expect(ask(environment, 2)).toBe('registering');
    expect(loadFarm(environment.directory).nodes).toEqual([]);
    lock[Symbol.dispose]();
    await environment.registrar.close();
    expect(loadFarm(environment.directory).nodes.map(({ mac: of }) => of)).toEqual([nic(1), nic(2)]);
  });

  it('logs the end of the registration window even if no request arrives', async () => {
    const environment = farm('10.11.0.10-10.11.0.99');
    vi.advanceTimersByTime(1_805_000);
    expect(environment.log).toEqual(['register.closed time']);
    expect(ask(environment, 1)).toBe('unknown-machine');
    await environment.registrar.close();
  });
});
