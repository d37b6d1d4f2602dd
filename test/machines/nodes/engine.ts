// Tests CRIU migration on real kernels, between two engines on one node and from n1 to n2. The programs are in
// test/support/job-fixtures.ts.
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { PreCopyRound } from '../../../src/agent/jobs/self-contained/job/types.ts';
import type { ThreeNodes } from '../../support/three-nodes.ts';

/** Emulated machines take seconds to start a program. */
const fixtureSeconds = 400;

const other = '10.11.0.12:4670';
const terminated = 143;
const undisturbed = { counts: true, status: terminated, obstacles: [] };

export function jobsMoveByEngine(nodes: () => ThreeNodes): void {
  const on: ThreeNodes['on'] = (...asked) => nodes().on(...asked);

  /** Runs fixtures or trials and returns their results by name. */
  async function trials(
    where: string,
    ...names: readonly string[]
  ): Promise<Readonly<Record<string, Record<string, unknown>>>> {
    const said = await on(
      'n1',
      `/usr/lib/farm/runtime/bin/node /root/job-node.mjs move ${where} ${names.join(' ')} 2> /run/jobs.err; cat /run/jobs.err >&2`,
      fixtureSeconds,
    );
    const lines = said
      .split('\n')
      .flatMap((line) => (line.startsWith('{') ? [JSON.parse(line) as Record<string, unknown>] : []));
    return Object.fromEntries(lines.map((line) => [String(line['name']), line]));
  }

  beforeAll(async () => {
    await on(
      'n2',
      '/usr/lib/farm/runtime/bin/node /root/job-node.mjs serve 4670 > /run/serve.out 2>&1 & echo $! > /run/serve.pid; until grep -q ready /run/serve.out; do sleep 0.5; done',
    );
    await on('n1', 'mkdir -p /home/jobs');
  });
  afterAll(async () => {
    await on('n2', 'kill $(cat /run/serve.pid)');
    for (const name of ['n1', 'n2'] as const)
      await on(name, 'umount -l /run/test-source /run/test-target 2> /dev/null; true');
  });

  describe('a job', () => {
    it('has its user, groups, limits, arguments and status, and exits as sh would', async () => {
      const { ends } = await trials('here', 'ends');
      expect(ends?.['statuses']).toEqual({
        status: [7, ''],
        missing: [127, expect.stringMatching(/^mosrun: .*nonesuch: not found$/)],
        locked: [126, expect.stringMatching(/Permission denied$/)],
        nowhere: [126, 'mosrun: /none: there is no such directory, or it may not be entered'],
        killed: [137, ''],
        named: [0, expect.stringMatching(/^another /)],
      });
    });

    it('is frozen and thawed transparently, keeping unread input', async () => {
      const { thaw } = await trials('here', 'thaw');
      expect(thaw).toMatchObject({ text: 'one\ntwo\nthree\nfour\nover\n', status: 3 });
    });

    it('reports its migration blockers, and survives failed attempts', async () => {
      const { obstacles: blockers, refused } = await trials('here', 'obstacles', 'refused');
      expect(blockers?.['seen']).toEqual({
        socket: ['socket: perl # has a tcp socket to the outside: listens at 127.0.0.1:4711'],
        realtime: ['realtime: sh # runs in real time (SCHED_FIFO)'],
        traced: ['traced: perl # is being debugged by #'],
        namespace: ['namespace: sh # made namespaces of its own (uts)'],
        none: [],
      });
      expect(refused).toMatchObject({
        text: 'one\ntwo\n',
        status: 0,
        codes: ['socket', 'socket', 'socket'],
        error: expect.stringMatching(/^the job cannot be moved: /),
      });
    });

    it('can be restored from a checkpoint repeatedly', async () => {
      const { checkpoint } = await trials('here', 'checkpoint');
      expect(checkpoint).toMatchObject({ statuses: [0, 0, 0], text: '1 one\n2 two\n2 three\n2 four\n' });
    });

    it('survives its agent and is found by the next one', async () => {
      const said = await on(
        'n1',
        '/usr/lib/farm/runtime/bin/node /root/job-node.mjs leave 2> /dev/null; /usr/lib/farm/runtime/bin/node /root/job-node.mjs find 2> /dev/null',
      );
      expect(said).toContain('{"id":"50","text":"one\\ntwo\\n","status":5}');
    });
  });

  describe('a migrated job', () => {
    it('keeps counting, for every kind of job', async () => {
      const seen = await trials(other, 'user', 'tree', 'threads', 'shared', 'files');
      expect(seen['user']).toMatchObject({ ...undisturbed, errors: "33:33:33 50:0027:100:/tmp:n1:it's" });
      for (const name of ['tree', 'threads', 'shared', 'files']) expect(seen[name], name).toMatchObject(undisturbed);
    });

    it('migrates with its terminal, including a stopped job', async () => {
      const { terminal, input } = await trials(other, 'terminal', 'input');
      expect(terminal).toMatchObject({ status: 9 });
      // More than a pipe holds.
      expect(input).toMatchObject({ status: 0, text: '201000', unread: 200_000 });
    });

    it('transfers less memory while frozen after pre-copy', async () => {
      const seen = await trials(other, 'memory', 'memory++');
      expect(seen['memory']).toMatchObject(undisturbed);
      expect(seen['memory++']).toMatchObject(undisturbed);
      const [first, second] = (seen['memory++']?.['copied'] ?? []) as readonly PreCopyRound[];
      expect(first?.sent).toBeGreaterThan(64 * 2 ** 20);
      expect(second?.sent).toBeLessThan((first?.sent ?? 0) / 10);
      // Dirty memory according to the kernel, before CRIU reports it.
      expect(first?.written).toBeGreaterThan(0);
      expect(first?.written).toBeLessThanOrEqual((second?.sent ?? 0) * 2);
    });
  });
}
