// Tests migration with the real driver and balancer on several nodes, injecting failures at every step.

import * as fc from 'fast-check';
import { afterEach, describe, expect, test } from 'vitest';
import { type Step, steps } from '../../../../../src/agent/jobs/self-contained/migration/outgoing-migration.ts';
import { FarmError } from '../../../../../src/base/errors.ts';
import { versions } from '../../../../support/fake-node.ts';
import { type EnvironmentOptions, MigrationFixture } from '../../../../support/migration-fixture.ts';

let made: MigrationFixture[] = [];

function environmentOf(count: number, options: EnvironmentOptions = {}): MigrationFixture {
  const environment = new MigrationFixture(count, options);
  made.push(environment);
  return environment;
}

afterEach(async () => {
  const all = made;
  made = [];
  await Promise.all(all.map((environment) => environment.close()));
});

describe('a job', () => {
  test('a migrated job resumes on the target, and its home is notified', async () => {
    const environment = environmentOf(2);
    const job = await environment.job(1, 100);
    await environment.seconds(2);
    environment.node(1).following.request(job, 2);
    await environment.seconds(4);
    expect(environment.environment.running.get(job)).toBe(2);
    expect(environment.believedAt(job)).toBe(2);
    expect(environment.asked(job)).toBe('done');
    expect(environment.node(1).engine.standing + environment.node(2).engine.standing).toBe(0);
    expect(environment.environment.faults).toEqual([]);
  });

  test('a home whose files are hidden keeps its own jobs and says why, but lets guests leave', async () => {
    const environment = environmentOf(2, { whyJobsStay: (node) => (node === 1 ? 'its image is old' : undefined) });
    const own = await environment.job(1, 100);
    const guest = await environment.job(2, 200, 1);
    environment.node(1).following.request(own, 2);
    await environment.seconds(4);
    expect([environment.environment.running.get(own), environment.asked(own)]).toEqual([
      1,
      expect.stringContaining('its image is old'),
    ]);
    environment.node(2).following.request(guest, 2);
    await environment.seconds(4);
    expect([environment.environment.running.get(guest), environment.asked(guest)]).toEqual([2, 'done']);
  });

  test('a job can be sent home again', async () => {
    const environment = environmentOf(2);
    const job = await environment.job(1, 100);
    environment.node(1).following.request(job, 2);
    await environment.seconds(4);
    environment.node(1).following.request(job, 1);
    await environment.seconds(4);
    expect([environment.environment.running.get(job), environment.believedAt(job)]).toEqual([1, 1]);
    expect(environment.environment.faults).toEqual([]);
  });

  test('a large job is pre-copied before it is frozen', async () => {
    const environment = environmentOf(2);
    environment.environment.memory = 9 * 2 ** 20;
    const copies: string[] = [];
    const other = environmentOf(2, { fault: (step) => void copies.push(step) });
    other.environment.memory = 9 * 2 ** 20;
    const job = await other.job(1, 100);
    await other.seconds(1);
    other.node(1).following.request(job, 2);
    await other.seconds(6);
    expect(copies.filter((step) => step === 'copy').length).toBeGreaterThan(0);
    expect(other.environment.running.get(job)).toBe(2);
  });

  test('a job that cannot migrate stays and reports why', async () => {
    const environment = environmentOf(2);
    const job = await environment.job(1, 100);
    environment.environment.blockers = [
      { code: 'socket', message: 'it has a connection to 10.0.0.9:80', remedy: 'end it' },
    ];
    environment.node(1).following.request(job, 2);
    await environment.seconds(2);
    expect(environment.asked(job)).toBe('failed: it has a connection to 10.0.0.9:80');
    expect(environment.environment.running.get(job)).toBe(1);
  });

  test('a job stays if the target has a different kernel, and the reason is reported', async () => {
    const environment = environmentOf(2, {
      versions: (node) => (node === 2 ? { ...versions, kernel: '5.10.0' } : versions),
    });
    const job = await environment.job(1, 100);
    await environment.seconds(1);
    environment.node(1).following.request(job, 2);
    await environment.seconds(3);
    expect(environment.asked(job)).toBe(
      'failed: node 2 cannot take it: its kernel is 5.10.0, but the job needs 6.12.1',
    );
    expect(environment.environment.running.get(job)).toBe(1);
  });

  test('a job whose mosrun process is gone is terminated, and its user is told', async () => {
    const environment = environmentOf(2);
    const job = await environment.job(1, 100);
    environment.node(1).following.request(job, 2);
    await environment.seconds(4);
    environment.node(1).table.remove(job);
    await environment.seconds(30);
    expect(environment.environment.running.has(job)).toBe(false);
    expect(environment.events).toContain('job.homeless');
    expect(environment.notices).toMatchObject([
      { pid: 100, reason: 'no mosrun on its home, node 1, waits for this copy of it any more' },
    ]);
  });

  test('automatic placement avoids the busy node', async () => {
    const environment = environmentOf(2);
    await environment.job(1, 100);
    await environment.seconds(2);
    const job = await environment.job(1, 101, 'best');
    expect(environment.environment.running.get(job)).toBe(2);
  });
});

describe('the balancer', () => {
  test("the balancer spreads one node's jobs over all nodes, then settles", async () => {
    const environment = environmentOf(3);
    for (let deputy = 100; deputy < 106; deputy += 1) await environment.job(1, deputy);
    await environment.seconds(60);
    const perNode = [1, 2, 3].map(
      (node) => [...environment.environment.running.values()].filter((at) => at === node).length,
    );
    expect(perNode).toEqual([2, 2, 2]);
    expect(environment.environment.faults).toEqual([]);
    const moved = environment.events.filter((event) => event === 'move.done').length;
    await environment.seconds(60);
    expect(environment.events.filter((event) => event === 'move.done').length).toBe(moved);
  });

  test('the balancer migrates guests off a node in expel mode', async () => {
    const environment = environmentOf(2);
    const job = await environment.job(1, 100, 2);
    await environment.seconds(1);
    expect(environment.node(2).hosting.guests().length).toBe(1);
    environment.flags.set(2, { expel: true, block: true });
    await environment.seconds(8);
    expect(environment.environment.running.get(job)).toBe(1);
    expect(environment.node(2).hosting.guests().length).toBe(0);
    // Otherwise node 2 would expel for ever.
    expect(environment.events.findLast((event) => event.startsWith('node 2 has'))).toBe('node 2 has 0 guests');
  });

  test('the balancer does not migrate a job locked by its user', async () => {
    const environment = environmentOf(2);
    for (const deputy of [100, 101, 102]) await environment.job(1, deputy, 1, { locked: true });
    await environment.seconds(30);
    expect([...environment.environment.running.values()]).toEqual([1, 1, 1]);
  });

  test('the balancer chooses a node for a job on request, even if the job is locked and its node keeps its jobs', async () => {
    const environment = environmentOf(2);
    environment.flags.set(1, { stay: true, lstay: true });
    const job = await environment.job(1, 100, 1, { locked: true });
    await environment.job(1, 101);
    await environment.seconds(2);
    environment.node(1).following.request(job, 'balance');
    await environment.seconds(4);
    expect(environment.environment.running.get(job)).toBe(2);
  });

  test('the balancer does not confuse a requested migration with the recall of another job', async () => {
    const environment = environmentOf(3);
    environment.flags = new Map([1, 2, 3].map((node) => [node, { stay: true }]));
    const called = await environment.job(3, 100, 1, { locked: true });
    for (const deputy of [101, 102]) await environment.job(3, deputy);
    const job = await environment.job(1, 103);
    await environment.seconds(2);
    const hosted = environment.node(1).hosting.jobs.get(called);
    if (hosted !== undefined) hosted.recalled = true;
    environment.node(1).following.request(job, 'balance');
    await environment.seconds(6);
    expect([environment.environment.running.get(job), environment.environment.running.get(called)]).toEqual([2, 3]);
  });

  test('the balancer does not wait for a home that is off', async () => {
    const environment = environmentOf(3);
    const called = await environment.job(1, 100, 3);
    for (const deputy of [101, 102]) await environment.job(3, deputy);
    environment.links.down.add(1);
    const hosted = environment.node(3).hosting.jobs.get(called);
    if (hosted !== undefined) hosted.recalled = true;
    await environment.seconds(12);
    expect([...environment.environment.running.values()]).toContain(2);
  });

  test('the balancer brings home jobs recalled by their owner', async () => {
    const environment = environmentOf(2);
    const job = await environment.job(1, 100);
    environment.node(1).following.request(job, 2);
    await environment.seconds(4);
    environment.node(1).following.bring();
    await environment.seconds(6);
    expect([environment.environment.running.get(job), environment.node(1).following.abroad().length]).toEqual([1, 0]);
  });
});

describe('a failed migration', () => {
  test.each(steps.filter((step) => step !== 'discard' && step !== 'copy'))(
    'a failure at step "%s" leaves the job at the source',
    async (failing) => {
      const environment = environmentOf(2, {
        fault: (step) => {
          if (step === failing) throw new FarmError('test.fault', `it breaks at ${step}`);
        },
      });
      const job = await environment.job(1, 100);
      await environment.seconds(1);
      environment.node(1).following.request(job, 2);
      await environment.seconds(8);
      expect(environment.environment.running.get(job)).toBe(1);
      expect(environment.environment.faults).toEqual([]);
      expect(environment.node(1).engine.standing + environment.node(2).engine.standing).toBe(0);
      expect(environment.asked(job)).toMatch(/^failed: .*(breaks|gave up|did not answer|ended)/);
    },
  );

  test('a failure during pre-copy leaves the job at the source', async () => {
    const environment = environmentOf(2, {
      fault: (step) => {
        if (step === 'copy') throw new FarmError('test.fault', 'it breaks');
      },
    });
    environment.environment.memory = 9 * 2 ** 20;
    const job = await environment.job(1, 100);
    await environment.seconds(1);
    environment.node(1).following.request(job, 2);
    await environment.seconds(4);
    expect(environment.environment.running.get(job)).toBe(1);
    expect(environment.environment.faults).toEqual([]);
  });

  test.each(['receive', 'restore'] as const)(
    'a job stays put if the target loses power at step "%s" without closing its connections',
    async (when) => {
      const environment = environmentOf(2, {
        fault(step) {
          if (step !== when) return;
          environment.links.down.add(2);
          return new Promise(() => {});
        },
      });
      const job = await environment.job(1, 100);
      await environment.seconds(1);
      environment.node(1).following.request(job, 2);
      await environment.seconds(8);
      expect(environment.environment.running.get(job)).toBe(1);
      expect(environment.environment.faults).toEqual([]);
    },
  );

  test('a job eventually resumes at the source if the target powers off for good right after the handover', async () => {
    let end = (_error: Error): void => {};
    const environment = environmentOf(3, {
      fault(step) {
        if (step !== 'run') return;
        environment.links.down.add(2);
        return new Promise((_, reject) => {
          end = reject;
        });
      },
    });
    const job = await environment.job(1, 100, 3);
    await environment.seconds(1);
    environment.node(1).following.request(job, 2);
    await environment.seconds(30);
    expect(environment.environment.running.has(job)).toBe(false); // the job may be running on node 2
    await environment.seconds(75);
    expect(environment.environment.running.get(job)).toBe(3);
    expect(environment.environment.faults).toEqual([]);
    end(new FarmError('test.fault', 'it is off'));
  });

  test('a job stays at the source if its agent stops during the migration', async () => {
    let reached = () => {};
    const isSending = new Promise<void>((resolve) => {
      reached = resolve;
    });
    let goOn = () => {};
    const environment = environmentOf(2, {
      fault(step) {
        if (step !== 'send') return;
        reached();
        return new Promise((resolve) => {
          goOn = resolve;
        });
      },
    });
    const job = await environment.job(1, 100);
    await environment.seconds(1);
    environment.node(1).following.request(job, 2);
    await isSending;
    const closed = environment.node(1).balancer.close();
    goOn();
    await closed;
    expect(environment.environment.running.get(job)).toBe(1);
    expect(environment.environment.faults).toEqual([]);
  });

  test('an agent that is shutting down accepts no job', async () => {
    const environment = environmentOf(2);
    const job = await environment.job(1, 100);
    await environment.node(2).balancer.close();
    environment.node(1).following.request(job, 2);
    await environment.seconds(3);
    expect([environment.environment.running.get(job), environment.asked(job)]).toEqual([
      1,
      'failed: node 2 abandoned the migration, or its agent is stopping',
    ]);
  });

  test('the balancer backs off after a failed migration', async () => {
    let tries = 0;
    const environment = environmentOf(2, {
      fault: (step) => {
        if (step !== 'freeze') return;
        tries += 1;
        throw new FarmError('test.fault', 'it breaks');
      },
    });
    for (const deputy of [100, 101, 102, 103]) await environment.job(1, deputy);
    await environment.seconds(60);
    // Without backoff there would be one attempt per second.
    expect(tries).toBeGreaterThan(2);
    expect(tries).toBeLessThan(25);
  });
});

describe('under arbitrary failures', () => {
  const fates = ['arrives', 'arrives', 'arrives', 'lost', 'cut'] as const;

  test('each job ends up running exactly once, and never runs twice', { timeout: 30_000 }, async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 2, max: 4 }),
        fc.array(fc.nat(fates.length - 1), { minLength: 20, maxLength: 60 }),
        fc.array(
          fc.record({ step: fc.constantFrom<Step>(...steps.filter((step) => step !== 'discard')), on: fc.nat(6) }),
          { maxLength: 6 },
        ),
        fc.array(fc.record({ job: fc.nat(3), to: fc.nat(3), wait: fc.nat(3), cut: fc.boolean() }), {
          minLength: 1,
          maxLength: 6,
        }),
        async (count, losses, faults, orders) => {
          let calls = 0;
          const reached = new Map<Step, number>();
          const environment = environmentOf(count, {
            fault: (step) => {
              const nth = reached.get(step) ?? 0;
              reached.set(step, nth + 1);
              if (faults.some((one) => one.step === step && one.on === nth))
                throw new FarmError('test.fault', `it breaks at ${step}`);
            },
          });
          const jobs = [
            await environment.job(1, 100),
            await environment.job(1, 101),
            await environment.job(2, 102),
            await environment.job(2, 103),
          ];
          environment.links.fate = () => {
            const fate = fates[losses[calls % losses.length] ?? 0] ?? 'arrives';
            calls += 1;
            return fate;
          };
          for (const { job, to, wait, cut } of orders) {
            const id = jobs[job] ?? '';
            environment.node(Number(id.split('-')[0])).following.request(id, (to % count) + 1);
            await environment.seconds(wait);
            if (cut) environment.links.cut((to % count) + 1);
          }
          environment.links.fate = () => 'arrives';
          environment.flags = new Map([...environment.nodes.keys()].map((id) => [id, { stay: true }] as const));
          await environment.seconds(15);
          expect(environment.environment.faults).toEqual([]);
          expect([...environment.environment.running.keys()].sort()).toEqual([...jobs].sort());
          for (const id of jobs)
            expect([id, environment.believedAt(id)]).toEqual([id, environment.environment.running.get(id)]);
          for (const { engine } of environment.nodes.values()) expect(engine.standing).toBe(0);
          await environment.close();
        },
      ),
      { numRuns: 12 },
    );
  });
});
