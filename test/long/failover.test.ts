// Sets two servers up as docs/server/second-server.md says, with real DRBD, Pacemaker and watchdogs, and cuts power and
// cables while two nodes write and lock. FARM_CUTS is a number of random cuts, or their names; FARM_SEED picks them.
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { FindingJson } from '../../src/doctor/finding.ts';
import { seeded } from '../support/balance-simulation.ts';
import { provideImage } from '../support/farm-under-test.ts';
import { haSetting, steps } from '../support/ha-chapter.ts';
import { controlFactor, secondsTaken } from '../support/time-limits.ts';
import { EmulatedPc, netbootArguments, nicArguments, until } from './failover/emulated-pc.ts';
import { Room, type Server } from './failover/room.ts';
import { Witness } from './failover/witness.ts';

const farmYaml = `name: lab
reserve: 0
nfs: { processes: 1 }
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
profiles:
  default: { image: minimal, console_login: true, kernel_args: [console=ttyS0, no_timer_check, clearcpuid=141], shared: [{ path: /home, squash: none }] }
nodes:
${[1, 2, 3].map((id) => `  n${id}: { id: ${id}, mac: "52:54:00:00:01:0${id}", ip: 10.11.0.1${id} }`).join('\n')}
${haSetting}`;

const { FARM_CUTS = '30', FARM_SEED = '1' } = process.env;
const random = seeded(Number(FARM_SEED));
const room = new Room();
let witnesses: readonly Witness[] = [];

interface Cut {
  /** True if the other server has to take over. */
  readonly moves: boolean;
  /** Resolves when the cut is made or, if nothing moves, when the active server has noticed it. */
  readonly make: (active: Server, passive: Server) => Promise<void>;
}

/** Waits in a loop on the server, since a login costs it seconds. */
async function notices(server: Server, test: string): Promise<void> {
  await until(`${server.name} has: ${test}`, () => server.succeeds(`until ${test}; do sleep 5; done`));
}

const isAlone = 'grep -q cs:WFConnection /proc/drbd';

const cuts = {
  power: { moves: true, make: (active) => active.cutPower() },
  /** The server is back before it has been declared dead. */
  reset: { moves: true, make: (active) => active.cutPower().then(() => active.powerOn()) },
  nodes: { moves: true, make: async (active) => active.unplug('nodes') },
  both: {
    moves: true,
    make: async (active) => {
      active.unplug('sync');
      active.unplug('nodes');
    },
  },
  link: {
    moves: false,
    make: (active) => {
      active.unplug('sync');
      return notices(active, isAlone);
    },
  },
  'other-power': { moves: false, make: (active, passive) => passive.cutPower().then(() => notices(active, isAlone)) },
  'other-nodes': {
    moves: false,
    make: (active, passive) => {
      passive.unplug('nodes');
      return notices(active, `attrd_updater -Q -n farm-ping -N ${passive.name} | grep -q 'value="0"'`);
    },
  },
} satisfies Record<string, Cut>;

/** Deals the cuts from shuffled decks, so that a short run has no two alike. */
function chosenCuts(): readonly string[] {
  if (!/^\d+$/.test(FARM_CUTS)) return FARM_CUTS.split(',');
  const deck = (): string[] =>
    Object.keys(cuts)
      .map((name) => ({ name, place: random() }))
      .sort((a, b) => a.place - b.place)
      .map(({ name }) => name);
  return Array.from({ length: Number(FARM_CUTS) }, deck)
    .flat()
    .slice(0, Number(FARM_CUTS));
}

/** Waits until each of these counts has grown, by default by more than what may have been under way. */
async function growth(what: string, counts: (witness: Witness) => readonly number[], by = 2): Promise<void> {
  const before = witnesses.flatMap(counts);
  await until(what, () => witnesses.flatMap(counts).every((count, index) => count >= before[index]! + by));
}

/** After a takeover, no reply of the old server is under way. */
const firstSyncs = () => growth('each writer has synced', (witness) => witness.synced(), 1);
const writesGoOn = () => growth('all writers go on', (witness) => witness.written());
const locksGoOn = () =>
  growth('locks are granted', (witness) => [witness.lines('counted').length, witness.lines('refused').length]);

async function doctor(server: Server): Promise<readonly string[]> {
  const findings: readonly FindingJson[] = JSON.parse(await server.ssh(`${steps.at(-1)?.command} --json; true`));
  const checks = ['pacemaker', 'votes', 'fencing', 'drbd', 'clocks', 'servers'];
  return findings
    .filter(({ check }) => checks.includes(check))
    .map((each) => `${each.state} ${each.check}: ${each.says}`);
}

/** Repairs everything, and waits until the next failure can be survived. */
async function repair(): Promise<void> {
  for (const server of room.servers) {
    server.plugIn();
    server.powerOn();
  }
  const { active } = room.roles();
  await notices(active, 'grep -q "cs:Connected.*UpToDate/UpToDate" /proc/drbd');
  await notices(active, `[ "$(attrd_updater -QA -n farm-ping | grep -c 'value="5000"')" = 2 ]`);
  await notices(active, 'corosync-quorumtool -s | grep -q "Total votes: *3"');
  await notices(active, '! cibadmin --query --scope constraints | grep -q drbd-fence');
  await notices(active, `[ "$(attrd_updater -QA -n master-farm-drbd | grep -c 'value="10000"')" = 2 ]`);
}

/** Returns the servers in the order in which they have had the address since then. Overlaps show as extra turns. */
function turnsSince(startMs: number): readonly string[] {
  const names = room.answers.filter(({ atMs }) => atMs >= startMs).map(({ server }) => server.name);
  return names.filter((name, index) => name !== names[index - 1]);
}

const secondsSince = (startMs: number): number => Math.round((performance.now() - startMs) / 1000);

/** The nodes' TCP and NFS timers do not run faster on a fast host, so the limit for writes to go on is at least this. */
const leastLimitSeconds = 30;

async function survive({ moves, make }: Cut): Promise<string> {
  const { active, passive } = room.roles();
  const beganAt = performance.now();
  await until('the server answers', () => turnsSince(beganAt).length > 0);
  // The control must need the CPU, as a new server does; the writers mostly sleep. A host's speed drifts, so it is repeated.
  const controlSeconds = moves ? await secondsTaken(() => active.ssh('farm --version')) : 0;
  await delay(3000 * random());
  const cutAt = performance.now();
  await Promise.all([make(active, passive), moves && passive.prints(/serve\.ready/)]);
  const readySeconds = secondsSince(cutAt);
  const readyAt = performance.now();
  const [syncSeconds, resumeSeconds] = await Promise.all(
    [firstSyncs(), writesGoOn()].map((done) => done.then(() => secondsSince(readyAt))),
  );
  await Promise.all([repair(), locksGoOn(), ...witnesses.map((witness) => witness.verify())]);
  expect(turnsSince(beganAt)).toEqual(moves ? [active.name, passive.name] : [active.name]);
  const counted = witnesses.flatMap((witness) => witness.lines('counted'));
  expect(new Set(counted).size).toBe(counted.length);
  const writes = `first fsync ${syncSeconds} s later, writes ${resumeSeconds} s later`;
  if (!moves) return `noticed after ${readySeconds} s, ${writes}`;
  const limitSeconds = Math.max(leastLimitSeconds, Math.round(controlFactor * controlSeconds));
  const control = `control ${controlSeconds.toFixed(1)} s, limit ${limitSeconds} s`;
  // A slow takeover fails its cut, but leaves the room fit for the next.
  expect.soft(resumeSeconds, control).toBeLessThanOrEqual(limitSeconds);
  return `served after ${readySeconds} s, ${writes} (${control})`;
}

describe('two servers under Pacemaker', { timeout: 3_600_000 }, () => {
  let isBroken = true;

  beforeAll(async () => {
    for (const image of ['debian-13', 'minimal']) provideImage(image);
    await room.open(farmYaml);
  });

  afterAll(() => room.close());

  it('are set up by the commands of the manual', async () => {
    for (const server of room.servers) await until(`${server.name} has booted`, () => server.succeeds('true'));
    for (const { command, isForBoth } of steps.slice(0, -1)) {
      if (command.startsWith('cibadmin')) await notices(room.one, 'crm_mon -1 | grep -q "Online: . one two"');
      await Promise.all((isForBoth ? room.servers : [room.one]).map((server) => server.ssh(command)));
      console.log(`${Math.round(process.uptime())} s: ${command}`);
    }
    const booting = Promise.all([1, 2].map((id) => Witness.start(room, id)));
    await until('a server is ready', () => room.servers.some(({ output }) => output.includes('serve.ready')));
    witnesses = await booting;
    await Promise.all([repair(), ...witnesses.map((witness) => witness.begin())]);
    await until('both nodes hold a lock', () => witnesses.every((witness) => witness.lines('holds').length > 0));
    await Promise.all(witnesses.map((witness, index) => witness.compete(witnesses[1 - index]!)));
    await Promise.all([writesGoOn(), locksGoOn(), ...room.servers.map((server) => server.ssh('sync'))]);
    isBroken = false;
  });

  /** The active server dies while a PC loads its kernel. */
  async function surviveWithBoot(): Promise<string> {
    room.addTap('n3', 'nodes');
    const args = ['-m', '256', ...netbootArguments, ...nicArguments('n3', '52:54:00:00:01:03')];
    const pc = new EmulatedPc(room.space, join(room.directory, 'n3.log'), args);
    const booted = pc.prints(/n3:\S+#/);
    const make = async (active: Server): Promise<void> => {
      pc.powerOn();
      await pc.prints(/kernel\.\.\./);
      await active.cutPower();
    };
    const [result] = await Promise.all([survive({ moves: true, make }), booted]);
    expect(await pc.run('cat /home/n1/0')).toBe('0');
    await pc.cutPower();
    return result;
  }

  const names = /^\d+$/.test(FARM_CUTS) ? [...chosenCuts(), 'boot'] : chosenCuts();
  it.for(names.map((name, index) => [index + 1, name] as const))('survive cut %i: %s', async ([, name], { skip }) => {
    skip(isBroken, 'an earlier step has failed');
    isBroken = true;
    const cut: Cut | undefined = Reflect.get(cuts, name);
    if (cut === undefined && name !== 'boot') throw new Error(`there is no cut ${name}`);
    const result = await (cut === undefined ? surviveWithBoot() : survive(cut));
    console.log(`${name}: ${result}; rounds so far: ${witnesses.flatMap((witness) => witness.written()).join(', ')}`);
    isBroken = false;
  });

  it('satisfy farm doctor', async ({ skip }) => {
    skip(isBroken, 'an earlier step has failed');
    expect(await doctor(room.roles().active)).toEqual(Array(6).fill(expect.stringMatching(/^ok/)));
  });
});
