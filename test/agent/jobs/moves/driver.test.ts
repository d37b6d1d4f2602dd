// Tests moves of jobs with the real driver and balancer on several nodes, with losses and failures at every step.

import fc from 'fast-check';
import { afterEach, describe, expect, test } from 'vitest';
import { type Step, steps } from '../../../../src/agent/jobs/moves/departure.ts';
import { FarmError } from '../../../../src/base/errors.ts';
import { versions } from '../../../support/fake-node.ts';
import { MovesWorld, type WorldOptions } from '../../../support/moves-world.ts';

let made: MovesWorld[] = [];

function worldOf(count: number, options: WorldOptions = {}): MovesWorld {
  const world = new MovesWorld(count, options);
  made.push(world);
  return world;
}

afterEach(async () => {
  const all = made;
  made = [];
  await Promise.all(all.map((world) => world.close()));
});

describe('a job', () => {
  test('a job that is sent to another node goes on there, where it was, and its home knows', async () => {
    const world = worldOf(2);
    const job = await world.job(1, 100);
    await world.seconds(2);
    world.node(1).following.request(job, 2);
    await world.seconds(4);
    expect(world.world.running.get(job)).toBe(2);
    expect(world.believedAt(job)).toBe(2);
    expect(world.asked(job)).toBe('done');
    expect(world.node(1).engine.standing + world.node(2).engine.standing).toBe(0);
    expect(world.world.faults).toEqual([]);
  });

  test('a home whose files are hidden keeps its own jobs and says why, but lets guests leave', async () => {
    const world = worldOf(2, { whyJobsStay: (node) => (node === 1 ? 'its image is old' : undefined) });
    const [own, guest] = [await world.job(1, 100), await world.job(2, 200, 1)];
    world.node(1).following.request(own, 2);
    await world.seconds(4);
    expect([world.world.running.get(own), world.asked(own)]).toEqual([1, expect.stringContaining('its image is old')]);
    world.node(2).following.request(guest, 2);
    await world.seconds(4);
    expect([world.world.running.get(guest), world.asked(guest)]).toEqual([2, 'done']);
  });

  test('a job can be sent home again', async () => {
    const world = worldOf(2);
    const job = await world.job(1, 100);
    world.node(1).following.request(job, 2);
    await world.seconds(4);
    world.node(1).following.request(job, 1);
    await world.seconds(4);
    expect([world.world.running.get(job), world.believedAt(job)]).toEqual([1, 1]);
    expect(world.world.faults).toEqual([]);
  });

  test('a job with much memory is copied while it runs, before it is frozen', async () => {
    const world = worldOf(2);
    world.world.memory = 9 * 2 ** 20;
    const copies: string[] = [];
    const other = worldOf(2, { fault: (step) => void copies.push(step) });
    other.world.memory = 9 * 2 ** 20;
    const job = await other.job(1, 100);
    await other.seconds(1);
    other.node(1).following.request(job, 2);
    await other.seconds(6);
    expect(copies.filter((step) => step === 'copy').length).toBeGreaterThan(0);
    expect(other.world.running.get(job)).toBe(2);
  });

  test('a job that cannot move stays, and says why', async () => {
    const world = worldOf(2);
    const job = await world.job(1, 100);
    world.world.obstacles = [{ code: 'socket', message: 'it has a connection to 10.0.0.9:80', remedy: 'end it' }];
    world.node(1).following.request(job, 2);
    await world.seconds(2);
    expect(world.asked(job)).toBe('failed: it has a connection to 10.0.0.9:80');
    expect(world.world.running.get(job)).toBe(1);
  });

  test('a job stays if the other node has another kernel, and the reason is told in words', async () => {
    const world = worldOf(2, { versions: (node) => (node === 2 ? { ...versions, kernel: '5.10.0' } : versions) });
    const job = await world.job(1, 100);
    await world.seconds(1);
    world.node(1).following.request(job, 2);
    await world.seconds(3);
    expect(world.asked(job)).toBe('failed: node 2 cannot take it: kernel 5.10.0 here, 6.12.1 there');
    expect(world.world.running.get(job)).toBe(1);
  });

  test('a job whose home has no deputy for it any more is ended', async () => {
    const world = worldOf(2);
    const job = await world.job(1, 100);
    world.node(1).following.request(job, 2);
    await world.seconds(4);
    world.node(1).table.remove(job);
    await world.seconds(30);
    expect(world.world.running.has(job)).toBe(false);
    expect(world.events).toContain('job.homeless');
  });

  test('a job that is to begin on the best node does not begin on the busy one', async () => {
    const world = worldOf(2);
    await world.job(1, 100);
    await world.seconds(2);
    const job = await world.job(1, 101, 'best');
    expect(world.world.running.get(job)).toBe(2);
  });
});

describe('the balancer', () => {
  test('the balancer spreads the jobs of one node over all, and then leaves them', async () => {
    const world = worldOf(3);
    for (let deputy = 100; deputy < 106; deputy += 1) await world.job(1, deputy);
    await world.seconds(60);
    const perNode = [1, 2, 3].map((node) => [...world.world.running.values()].filter((at) => at === node).length);
    expect(perNode).toEqual([2, 2, 2]);
    expect(world.world.faults).toEqual([]);
    const moved = world.events.filter((event) => event === 'move.done').length;
    await world.seconds(60);
    expect(world.events.filter((event) => event === 'move.done').length).toBe(moved);
  });

  test('the balancer sends guests away from a node that expels them', async () => {
    const world = worldOf(2);
    const job = await world.job(1, 100, 2);
    await world.seconds(1);
    expect(world.node(2).hosting.guests().length).toBe(1);
    world.flags.set(2, { expel: true, block: true });
    await world.seconds(8);
    expect(world.world.running.get(job)).toBe(1);
    expect(world.node(2).hosting.guests().length).toBe(0);
    expect(world.events.findLast((event) => event.startsWith('node 2 has'))).toBe('node 2 has 0 guests'); // otherwise node 2 would expel for ever
  });

  test('the balancer does not move a job that its user has locked', async () => {
    const world = worldOf(2);
    for (const deputy of [100, 101, 102]) await world.job(1, deputy, 1, { locked: true });
    await world.seconds(30);
    expect([...world.world.running.values()]).toEqual([1, 1, 1]);
  });

  test('the balancer chooses a node for a job on request, even if the job is locked and its node keeps its jobs', async () => {
    const world = worldOf(2);
    world.flags.set(1, { stay: true, lstay: true });
    const job = await world.job(1, 100, 1, { locked: true });
    await world.job(1, 101);
    await world.seconds(2);
    world.node(1).following.request(job, 'balance');
    await world.seconds(4);
    expect(world.world.running.get(job)).toBe(2);
  });

  test('the balancer does not confuse a job on request with another one that is called home', async () => {
    const world = worldOf(3);
    world.flags = new Map([1, 2, 3].map((node) => [node, { stay: true }]));
    const called = await world.job(3, 100, 1, { locked: true });
    for (const deputy of [101, 102]) await world.job(3, deputy);
    const job = await world.job(1, 103);
    await world.seconds(2);
    const hosted = world.node(1).hosting.jobs.get(called);
    if (hosted !== undefined) hosted.recalled = true;
    world.node(1).following.request(job, 'balance');
    await world.seconds(6);
    expect([world.world.running.get(job), world.world.running.get(called)]).toEqual([2, 3]);
  });

  test('the balancer does not wait for a home that is off', async () => {
    const world = worldOf(3);
    const called = await world.job(1, 100, 3);
    for (const deputy of [101, 102]) await world.job(3, deputy);
    world.links.down.add(1);
    const hosted = world.node(3).hosting.jobs.get(called);
    if (hosted !== undefined) hosted.recalled = true;
    await world.seconds(12);
    expect([...world.world.running.values()]).toContain(2);
  });

  test('the balancer brings home the jobs that their owner calls', async () => {
    const world = worldOf(2);
    const job = await world.job(1, 100);
    world.node(1).following.request(job, 2);
    await world.seconds(4);
    world.node(1).following.bring();
    await world.seconds(6);
    expect([world.world.running.get(job), world.node(1).following.abroad().length]).toEqual([1, 0]);
  });
});

describe('a move that fails', () => {
  test.each(steps.filter((step) => step !== 'discard' && step !== 'copy'))(
    'a move that fails at the step "%s" leaves the job where it was',
    async (failing) => {
      const world = worldOf(2, {
        fault: (step) => {
          if (step === failing) throw new FarmError('test.fault', `it breaks at ${step}`);
        },
      });
      const job = await world.job(1, 100);
      await world.seconds(1);
      world.node(1).following.request(job, 2);
      await world.seconds(8);
      expect(world.world.running.get(job)).toBe(1);
      expect(world.world.faults).toEqual([]);
      expect(world.node(1).engine.standing + world.node(2).engine.standing).toBe(0);
      expect(world.asked(job)).toMatch(/^failed: .*(breaks|gave up|did not answer|ended)/);
    },
  );

  test('a move that fails during a round of pre-copy leaves the job where it was', async () => {
    const world = worldOf(2, {
      fault: (step) => {
        if (step === 'copy') throw new FarmError('test.fault', 'it breaks');
      },
    });
    world.world.memory = 9 * 2 ** 20;
    const job = await world.job(1, 100);
    await world.seconds(1);
    world.node(1).following.request(job, 2);
    await world.seconds(4);
    expect(world.world.running.get(job)).toBe(1);
    expect(world.world.faults).toEqual([]);
  });

  test.each(['receive', 'restore'] as const)(
    'a job stays where it was if the target is switched off at the step "%s", though no connection ends',
    async (when) => {
      const world = worldOf(2, {
        fault(step) {
          if (step !== when) return;
          world.links.down.add(2);
          return new Promise(() => {});
        },
      });
      const job = await world.job(1, 100);
      await world.seconds(1);
      world.node(1).following.request(job, 2);
      await world.seconds(8);
      expect(world.world.running.get(job)).toBe(1);
      expect(world.world.faults).toEqual([]);
    },
  );

  test('a job runs on where it was, after a while, if the target is switched off for good just as it had been given the job', async () => {
    let end = (_error: Error): void => {};
    const world = worldOf(3, {
      fault(step) {
        if (step !== 'run') return;
        world.links.down.add(2);
        return new Promise((_, reject) => {
          end = reject;
        });
      },
    });
    const job = await world.job(1, 100, 3);
    await world.seconds(1);
    world.node(1).following.request(job, 2);
    await world.seconds(30);
    expect(world.world.running.has(job)).toBe(false); // the job may run on node 2
    await world.seconds(75);
    expect(world.world.running.get(job)).toBe(3);
    expect(world.world.faults).toEqual([]);
    end(new FarmError('test.fault', 'it is off'));
  });

  test('a job stays where it was if the agent of its node ends during the move', async () => {
    let reached = () => {};
    const isSending = new Promise<void>((resolve) => {
      reached = resolve;
    });
    let goOn = () => {};
    const world = worldOf(2, {
      fault(step) {
        if (step !== 'send') return;
        reached();
        return new Promise((resolve) => {
          goOn = resolve;
        });
      },
    });
    const job = await world.job(1, 100);
    await world.seconds(1);
    world.node(1).following.request(job, 2);
    await isSending;
    const closed = world.node(1).balancer.close();
    goOn();
    await closed;
    expect(world.world.running.get(job)).toBe(1);
    expect(world.world.faults).toEqual([]);
  });

  test('a job is not taken by a node whose agent is ending', async () => {
    const world = worldOf(2);
    const job = await world.job(1, 100);
    await world.node(2).balancer.close();
    world.node(1).following.request(job, 2);
    await world.seconds(3);
    expect([world.world.running.get(job), world.asked(job)]).toEqual([1, 'failed: node 2 gave up the move, or its agent is ending']);
  });

  test('a job whose move failed rests before the balancer tries it again', async () => {
    let tries = 0;
    const world = worldOf(2, {
      fault: (step) => {
        if (step !== 'freeze') return;
        tries += 1;
        throw new FarmError('test.fault', 'it breaks');
      },
    });
    for (const deputy of [100, 101, 102, 103]) await world.job(1, deputy);
    await world.seconds(60);
    // Without the rest there would be one attempt each second.
    expect(tries).toBeGreaterThan(2);
    expect(tries).toBeLessThan(25);
  });
});

describe('whatever is lost or breaks', () => {
  const fates = ['arrives', 'arrives', 'arrives', 'lost', 'cut'] as const;

  test('each job runs exactly once in the end, and never twice, whatever is lost or breaks', { timeout: 30_000 }, async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.integer({ min: 2, max: 4 }),
        fc.array(fc.nat(fates.length - 1), { minLength: 20, maxLength: 60 }),
        fc.array(fc.record({ step: fc.constantFrom<Step>(...steps.filter((step) => step !== 'discard')), on: fc.nat(6) }), { maxLength: 6 }),
        fc.array(fc.record({ job: fc.nat(3), to: fc.nat(3), wait: fc.nat(3), cut: fc.boolean() }), { minLength: 1, maxLength: 6 }),
        async (count, losses, faults, orders) => {
          let calls = 0;
          const reached = new Map<Step, number>();
          const world = worldOf(count, {
            fault: (step) => {
              const nth = reached.get(step) ?? 0;
              reached.set(step, nth + 1);
              if (faults.some((one) => one.step === step && one.on === nth)) throw new FarmError('test.fault', `it breaks at ${step}`);
            },
          });
          const jobs = [await world.job(1, 100), await world.job(1, 101), await world.job(2, 102), await world.job(2, 103)];
          world.links.fate = () => {
            const fate = fates[losses[calls % losses.length] ?? 0] ?? 'arrives';
            calls += 1;
            return fate;
          };
          for (const { job, to, wait, cut } of orders) {
            const id = jobs[job] ?? '';
            world.node(Number(id.split('-')[0])).following.request(id, (to % count) + 1);
            await world.seconds(wait);
            if (cut) world.links.cut((to % count) + 1);
          }
          world.links.fate = () => 'arrives';
          world.flags = new Map([...world.nodes.keys()].map((id) => [id, { stay: true }] as const));
          await world.seconds(15);
          expect(world.world.faults).toEqual([]);
          expect([...world.world.running.keys()].sort()).toEqual([...jobs].sort());
          for (const id of jobs) expect([id, world.believedAt(id)]).toEqual([id, world.world.running.get(id)]);
          for (const { engine } of world.nodes.values()) expect(engine.standing).toBe(0);
          await world.close();
        },
      ),
      { numRuns: 12 },
    );
  });
});
