// Tests the rules of a roll-out on a simulated farm with a virtual clock, in examples and with random events.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { maxBatchSize, maxMisses } from '../../../src/features/rollout/batches.ts';
import { begin, cancel, holdBackMs, rejectedVersions, upcomingVersion } from '../../../src/features/rollout/rules.ts';
import { lostMs } from '../../../src/features/rollout/verdict.ts';
import { type Fault, newVersion, oldVersion, otherVersion, SimulatedFarm } from './simulated-farm.ts';

const hour = 3600;

describe('a good version', () => {
  it('restarts one node, then two, then four, and becomes current last', () => {
    const farm = new SimulatedFarm(9);
    while (farm.batches.length < 4) farm.step();
    expect(farm.current).toBe(oldVersion);
    farm.run(hour);
    expect(farm.batches).toEqual([['n1'], ['n2', 'n3'], ['n4', 'n5', 'n6', 'n7'], ['n8', 'n9']]);
    expect([farm.rollout.state, farm.current]).toEqual(['done', newVersion]);
  });

  it('has a largest batch', () => {
    const { batches } = new SimulatedFarm(140).run(hour / 2);
    expect(Math.max(...batches.map((batch) => batch.length))).toBe(maxBatchSize);
    expect(batches.flat()).toHaveLength(140);
  });

  it('tries each profile early', () => {
    const farm = new SimulatedFarm(8);
    farm.node('n7').profile = 'gpu';
    farm.node('n8').profile = 'old';
    expect(farm.run(hour).batches.slice(0, 2)).toEqual([['n1'], ['n7', 'n8']]);
  });

  it('passes although a unit fails that had failed before', () => {
    const farm = new SimulatedFarm(1);
    farm.node('n1').brokenUnits = ['smartd.service'];
    expect(farm.run(hour).rollout.state).toBe('done');
  });

  it('waits for a person, and meanwhile is kept from a node that merely boots', () => {
    const farm = new SimulatedFarm(3);
    farm.node('n1').hasPerson = true;
    farm.node('n3').power = 'off';
    farm.run(hour);
    expect(farm.batches).toEqual([['n2']]);
    expect(farm.machines.map((machine) => farm.nextVersion(machine))).toEqual([oldVersion, newVersion, oldVersion]);
    expect(['n1', 'n2'].map((name) => upcomingVersion(farm.rollout, name, oldVersion))).toEqual([
      { version: newVersion, reason: 'is being rolled out, but its turn has not come' },
      undefined,
    ]);
    farm.node('n1').hasPerson = false;
    farm.run(hour);
    expect([farm.rollout.state, farm.nextVersion(farm.node('n3'))]).toEqual(['done', newVersion]);
  });

  it('waits for a node to try it if all are off', () => {
    const farm = new SimulatedFarm(2);
    for (const machine of farm.machines) machine.power = 'off';
    expect(farm.run(hour).current).toBe(oldVersion);
    farm.boot(farm.node('n2'));
    expect(farm.run(hour)).toMatchObject({ batches: [['n2']], current: newVersion });
  });

  it.each([
    [3, newVersion],
    [2, oldVersion],
  ])('after a day with one of %i nodes in use, the current version is %s', (count, current) => {
    const farm = new SimulatedFarm(count);
    farm.node('n1').hasPerson = true;
    expect(farm.run(hour).current).toBe(oldVersion);
    farm.restartServer(holdBackMs / 1000);
    expect(farm.run(100)).toMatchObject({ current, rollout: { state: 'running' } });
  });

  it('gives the place of a node that refuses at the last moment to another', () => {
    const farm = new SimulatedFarm(2);
    farm.step({ logsIn: true });
    expect(farm.nextVersion(farm.node('n1'))).toBe(oldVersion);
    farm.step();
    expect(farm.batches).toEqual([['n2']]);
  });

  it('skips a node that does not restart when asked twice, and does not count it as passed', () => {
    const farm = new SimulatedFarm(1);
    for (let step = 0; step < 100; step++) farm.step({ requestIsLost: true });
    expect(farm.run(hour)).toMatchObject({ batches: [], current: oldVersion, rollout: { state: 'running' } });
  });

  it('leaves excluded nodes alone', () => {
    const farm = new SimulatedFarm(2);
    farm.rollout = { ...farm.rollout, excluded: ['n1'] };
    expect(farm.run(hour)).toMatchObject({ batches: [['n2']], current: newVersion });
  });
});

describe('a bad version', () => {
  it.each<[Fault, string, string]>([
    ['unit', 'units', 'n1 has a newly failed unit: cups.service'],
    ['fallback', 'fallback', `n1 has fallen back to ${oldVersion}: its kernel panicked`],
    ['dead', 'lost', 'n1 has not come up within 30 minutes; its last stage is kernel'],
  ])('with the fault %s reaches one node', (fault, kind, message) => {
    const farm = new SimulatedFarm(4, { fault }).run(hour);
    expect(farm.rollout).toMatchObject({ state: 'stopped', failure: { node: 'n1', kind, message } });
    expect([...farm.reached]).toEqual(['n1']);
    expect(farm.machines.map((machine) => farm.nextVersion(machine))).not.toContain(newVersion);
  });

  it('is remembered through the roll-out that takes its node back, until a person starts it again', () => {
    const { rollout: stopped, now } = new SimulatedFarm(1, { fault: 'unit' }).run(hour);
    const back = begin({ version: oldVersion, current: oldVersion, excluded: [], now }, stopped);
    const again = begin({ version: newVersion, current: oldVersion, excluded: [], now }, back);
    expect([stopped, back, again].map(rejectedVersions)).toEqual([[newVersion], [newVersion], []]);
  });

  it('is not blamed for an outage of the server', () => {
    const farm = new SimulatedFarm(1).run(20);
    farm.restartServer((2 * lostMs) / 1000);
    expect(farm.run(hour).rollout.state).toBe('done');
  });

  it.each([
    ['stopped', ['smartd.service', 'cups.service']],
    ['running', ['smartd.service']],
  ])('leaves the next roll-out %s if its node then has the failed units %j', (state, failedUnits) => {
    const farm = new SimulatedFarm(1, { fault: 'unit' });
    farm.node('n1').brokenUnits = ['smartd.service'];
    const { rollout: stopped, now } = farm.run(hour);
    const start = { version: otherVersion, current: oldVersion, excluded: [], now };
    // A roll-out in between must not make the next one forget.
    farm.rollout = begin(start, cancel(begin(start, stopped), 'farm rollout cancel was run'));
    farm.step();
    farm.node('n1').brokenUnits = failedUnits;
    expect(farm.run(80)).toMatchObject({ rollout: { state }, current: oldVersion });
  });

  it('does not become current when it is started again while its failed node still runs it', () => {
    const farm = new SimulatedFarm(1, { fault: 'unit' }).run(hour);
    farm.rollout = begin({ version: newVersion, current: oldVersion, excluded: [], now: farm.now }, farm.rollout);
    expect(farm.run(hour).current).toBe(oldVersion);
  });

  it.each([
    ['cancelled and started again', newVersion, true],
    ['replaced by a version with the same fault', otherVersion, false],
  ])('is not excused for a unit that fails after its roll-out is %s', (_, version, isCancelled) => {
    const farm = new SimulatedFarm(1).run(20);
    if (isCancelled) farm.rollout = cancel(farm.rollout, 'farm rollout cancel was run');
    farm.rollout = begin({ version, current: oldVersion, excluded: [], now: farm.now }, farm.rollout);
    farm.node('n1').brokenUnits = ['cups.service'];
    expect(farm.run(hour)).toMatchObject({ current: oldVersion, rollout: { state: 'stopped' } });
  });

  it('is not excused on a node of the same batch, whose unit fails after the stop', () => {
    const farm = new SimulatedFarm(3);
    farm.node('n2').fault = 'unit';
    farm.run(hour).node('n3').brokenUnits = ['gpu.service'];
    farm.rollout = begin({ version: newVersion, current: oldVersion, excluded: ['n2'], now: farm.now }, farm.rollout);
    expect(farm.run(hour)).toMatchObject({ current: oldVersion, rollout: { failure: { node: 'n3' } } });
  });

  it('is not excused on a node that has lost its turn, as by a typo in farm.yaml', () => {
    const farm = new SimulatedFarm(1, { fault: 'unit' }).run(20);
    farm.rollout = { ...farm.rollout, turns: farm.rollout.turns.map((turn) => ({ ...turn, step: 'waiting' })) };
    expect(farm.run(hour)).toMatchObject({ current: oldVersion, rollout: { state: 'stopped' } });
  });

  /** Returns a farm whose roll-out has passed n1, has stopped on n2, and is started again. n3 is idle by then. */
  function repeated(excluded: readonly string[] = []): SimulatedFarm {
    const farm = new SimulatedFarm(3);
    farm.node('n2').fault = 'unit';
    farm.node('n3').hasPerson = true;
    farm.run(hour).node('n3').hasPerson = false;
    farm.rollout = begin({ version: newVersion, current: oldVersion, excluded, now: farm.now }, farm.rollout);
    farm.batches.length = 0;
    return farm;
  }

  it('is tried again only on the node where it has failed', () => {
    expect(repeated().run(hour)).toMatchObject({
      batches: [['n2']],
      current: oldVersion,
      rollout: { state: 'stopped' },
    });
  });

  it('waits for that node while it is off, also beyond a day', () => {
    const farm = repeated();
    farm.node('n2').power = 'off';
    farm.restartServer(holdBackMs / 1000);
    expect(farm.run(hour)).toMatchObject({ batches: [], current: oldVersion, rollout: { state: 'running' } });
  });

  it('goes on once that node passes after a restart, or is excluded', () => {
    const mended = repeated();
    mended.node('n2').fault = 'none';
    expect(mended.run(hour)).toMatchObject({ batches: [['n2'], ['n3']], current: newVersion });
    expect(repeated(['n2']).run(hour)).toMatchObject({
      batches: [['n3']],
      rollout: { state: 'done', leftOut: [{ node: 'n2', reason: 'it is excluded' }] },
    });
  });
});

describe('with Slurm', () => {
  it('drains one busy node first, and restarts it after its job', () => {
    const farm = new SimulatedFarm(4, { hasSlurm: true });
    for (const machine of farm.machines) farm.startJob(machine);
    farm.run(hour);
    expect(farm.machines.map(({ isDrained }) => isDrained)).toEqual([true, false, false, false]);
    expect(farm.batches).toEqual([]);
    farm.node('n1').hasJob = false;
    farm.run(hour);
    expect(farm.batches).toEqual([['n1']]);
    expect(farm.machines.map(({ isDrained }) => isDrained)).toEqual([false, true, true, false]);
  });

  it('does not wait for a long job if another node is idle', () => {
    const farm = new SimulatedFarm(2, { hasSlurm: true });
    for (const machine of farm.machines) farm.startJob(machine);
    farm.run(hour).node('n2').hasJob = false;
    expect(farm.run(hour).batches).toEqual([['n2']]);
  });

  it('gives a drained node back while a person uses it', () => {
    const farm = new SimulatedFarm(1, { hasSlurm: true });
    farm.startJob(farm.node('n1'));
    farm.run(hour).node('n1').hasPerson = true;
    expect(farm.run(hour).node('n1').isDrained).toBe(false);
  });

  it('keeps jobs from the node with the failed unit, until it is back on the old version', () => {
    const farm = new SimulatedFarm(2, { hasSlurm: true, fault: 'unit' }).run(hour);
    expect(farm.machines.map(({ isDrained }) => isDrained)).toEqual([true, false]);
    farm.boot(farm.node('n1'));
    expect(farm.run(hour).node('n1').isDrained).toBe(false);
  });
});

describe('a command during a roll-out', () => {
  function halfDone(): SimulatedFarm {
    const farm = new SimulatedFarm(2);
    farm.node('n2').hasPerson = true;
    return farm.run(hour);
  }

  it('that makes another version current applies at once, and cancels it', () => {
    const farm = halfDone();
    farm.current = otherVersion;
    expect(farm.nextVersion(farm.node('n1'))).toBe(otherVersion);
    expect(farm.run(20).rollout).toMatchObject({
      state: 'cancelled',
      cancelReason: `${otherVersion} was made current`,
    });
  });

  it('that makes its version current lets the restarts go on', () => {
    const farm = halfDone();
    farm.current = newVersion;
    farm.run(hour).node('n2').hasPerson = false;
    expect(farm.run(hour)).toMatchObject({ batches: [['n1'], ['n2']], rollout: { state: 'done' } });
  });

  it.each([
    [otherVersion, newVersion],
    [oldVersion, oldVersion],
  ])('that rolls %s out leaves a node that has passed on %s until its turn', (version, kept) => {
    const farm = halfDone();
    farm.rollout = begin({ version, current: oldVersion, excluded: [], now: farm.now }, farm.rollout);
    expect(farm.machines.map((machine) => farm.nextVersion(machine))).toEqual([kept, oldVersion]);
  });
});

describe('with random events', () => {
  const rarely = fc.nat(5).map((value) => value === 0);
  const nodeEvents = ['login', 'logout', 'job', 'job-end', 'off', 'on', 'reboot'] as const;
  const event = fc.oneof(
    {
      weight: 30,
      arbitrary: fc.record({ kind: fc.constant('step'), logsIn: rarely, requestIsLost: rarely, serverDies: rarely }),
    },
    { weight: 20, arbitrary: fc.record({ kind: fc.constantFrom(...nodeEvents), node: fc.nat() }) },
    { weight: 3, arbitrary: fc.record({ kind: fc.constant('outage'), seconds: fc.nat(2 * 86_400) }) },
  );
  const farms = fc.record({ count: fc.integer({ min: 1, max: 9 }), hasSlurm: fc.boolean() });
  const events = fc.array(event, { maxLength: 150, size: 'max' });
  type Event = typeof event extends fc.Arbitrary<infer Value> ? Value : never;

  function play(farm: SimulatedFarm, all: readonly Event[]): void {
    for (const next of all) {
      if (next.kind === 'step') farm.step(next);
      else if (next.kind === 'outage') farm.restartServer(next.seconds);
      else playOnNode(farm, next);
    }
  }

  function playOnNode(farm: SimulatedFarm, next: Extract<Event, { node: number }>): void {
    const machine = farm.node(`n${(next.node % farm.machines.length) + 1}`);
    const isUp = machine.power === 'up';
    if (next.kind === 'login') machine.hasPerson = isUp;
    if (next.kind === 'logout') machine.hasPerson = false;
    if (next.kind === 'job') farm.startJob(machine);
    if (next.kind === 'job-end') machine.hasJob = false;
    if (next.kind === 'off' && isUp) Object.assign(machine, { power: 'off', hasPerson: false, hasJob: false });
    if (next.kind === (isUp ? 'reboot' : 'on') && machine.power !== 'booting') farm.boot(machine);
  }

  /** Everybody goes home, all nodes are switched on, and a long time passes. */
  function calmDown(farm: SimulatedFarm): void {
    for (const machine of farm.machines) {
      Object.assign(machine, { hasPerson: false, hasJob: false });
      if (machine.power === 'off') farm.boot(machine);
    }
    farm.run(hour);
  }

  it('a good version never stops, and becomes current', async () => {
    await fc.assert(
      fc.property(farms, events, ({ count, hasSlurm }, all) => {
        const farm = new SimulatedFarm(count, { hasSlurm });
        play(farm, all);
        calmDown(farm);
        const hasGivenAllUp = farm.rollout.turns.filter(({ misses }) => misses >= maxMisses).length === count;
        expect([farm.rollout.state, farm.current]).toEqual(
          hasGivenAllUp ? ['running', oldVersion] : ['done', newVersion],
        );
        expect(farm.machines.filter(({ isDrained }) => isDrained)).toEqual([]);
      }),
    );
  }, 120_000);

  it('after a cancel or a plain build, no node restarts, stays drained, or boots the version', async () => {
    await fc.assert(
      fc.property(farms, events, fc.boolean(), events, ({ count, hasSlurm }, first, isCancel, second) => {
        const farm = new SimulatedFarm(count, { hasSlurm });
        play(farm, first);
        fc.pre(farm.current === oldVersion);
        if (isCancel) farm.rollout = cancel(farm.rollout, 'by the test');
        else farm.current = otherVersion;
        const before = { restarts: farm.batches.length, reached: farm.reached.size };
        play(farm, second);
        calmDown(farm);
        expect({ restarts: farm.batches.length, reached: farm.reached.size }).toEqual(before);
        expect([farm.rollout.state, farm.current]).toEqual(['cancelled', isCancel ? oldVersion : otherVersion]);
        expect(farm.machines.filter(({ isDrained }) => isDrained)).toEqual([]);
      }),
    );
  }, 120_000);

  it('a version that fails everywhere never becomes current, and reaches one node', async () => {
    const faults = fc.constantFrom<Fault>('unit', 'fallback', 'dead');
    await fc.assert(
      fc.property(farms, faults, events, ({ count, hasSlurm }, fault, all) => {
        const farm = new SimulatedFarm(count, { hasSlurm, fault });
        play(farm, all);
        calmDown(farm);
        expect(farm.current).toBe(oldVersion);
        expect(farm.reached.size).toBeLessThanOrEqual(1);
        expect(farm.rollout.failure?.node).toBe([...farm.reached][0]);
      }),
    );
  }, 120_000);
});
