// A job engine whose jobs only count: a job that runs twice, nowhere, or goes back in time is noticed.
// Pages go through real sockets, as criu's do.
import { type Duplex, PassThrough } from 'node:stream';
import type { ArrivingJob, Attach, Attached, FrozenJob, JobEngine, RunningJob, TakePages } from '../../src/agent/jobs/job/types.ts';
import { FarmError } from '../../src/base/errors.ts';
import type { JobSpec } from '../../src/cluster/messages/job-spec.ts';
import type { Obstacle } from '../../src/cluster/messages/jobs.ts';
import type { StreamPositions } from '../../src/cluster/messages/luggage.ts';
import type { Ended } from '../../src/cluster/messages/streams.ts';
import { memoryNotes } from './memory-notes.ts';
import { socketPair } from './socket-pair.ts';

export function jobSpec(home: number, deputy: number, more: Partial<JobSpec> = {}): JobSpec {
  return {
    ...{ id: `${home}-${deputy}-77`, home, hostname: `n${home}`, deputy, args: ['awk', 'BEGIN{for(;;);}'], name: undefined, environment: ['HOME=/root'] },
    ...{
      directory: '/root',
      umask: 0o22,
      uid: 1000,
      gid: 1000,
      groups: [1000],
      niceness: 0,
      limits: [],
      streams: 'merged',
      window: undefined,
      mounts: [],
      image: '',
    },
    ...more,
  };
}

/** All nodes of a test: which copy of each job runs. */
export class FakeWorld {
  /** Job -> node, of the copies that run. */
  readonly running = new Map<string, number>();
  /** The number to which each job has counted, wherever it ran. */
  readonly counts = new Map<string, number>();
  readonly faults: string[] = [];
  /** Conversations with page servers that are not over. */
  talking = 0;
  /** Bytes of each job. */
  memory = 1000;
  obstacles: readonly Obstacle[] = [];

  begin(id: string, node: number, count: number): void {
    const other = this.running.get(id);
    if (other !== undefined) this.faults.push(`${id} runs on ${other} and on ${node}`);
    const before = this.counts.get(id) ?? 0;
    if (count !== before) this.faults.push(`${id} goes on at ${count}, it was at ${before}`);
    this.running.set(id, node);
  }

  halt(id: string, node: number): number {
    if (this.running.get(id) !== node) this.faults.push(`${id} is stopped on ${node}, where it does not run`);
    this.running.delete(id);
    return this.counts.get(id) ?? 0;
  }

  /** Every job that runs does a piece of work. */
  work(): void {
    for (const id of this.running.keys()) this.counts.set(id, (this.counts.get(id) ?? 0) + 1);
  }
}

export class FakeEngine implements JobEngine {
  /** Functions that end a job, by the job's id. */
  readonly ends = new Map<string, (ended: Ended) => void>();
  /** Number of copies that stand still, on their way out or in. */
  standing = 0;
  private readonly world: FakeWorld;
  private readonly node: number;

  constructor(world: FakeWorld, node: number) {
    this.world = world;
    this.node = node;
  }

  start(spec: JobSpec): Promise<RunningJob> {
    return Promise.resolve(this.run(spec, 0));
  }

  restart(spec: JobSpec): Promise<RunningJob> {
    return Promise.resolve(this.run(spec, this.world.counts.get(spec.id) ?? 0));
  }

  receive(spec: JobSpec): Promise<ArrivingJob> {
    let count: number | undefined;
    let over = false;
    const end = (how: string): void => {
      if (over) this.world.faults.push(`${spec.id} is ${how} on ${this.node} after it was ended`);
      over = true;
    };
    return Promise.resolve({
      listen: () => pageServer(),
      restore: (images: Buffer) => {
        count = Number(images.toString());
        this.standing += 1;
        return Promise.resolve();
      },
      run: () => {
        if (count === undefined) throw new FarmError('job.unrestorable', 'nothing was restored');
        const job = this.run(spec, count);
        this.standing -= 1;
        end('run');
        return Promise.resolve(job);
      },
      drop: () => {
        end('dropped');
        if (count !== undefined) this.standing -= 1;
        return Promise.resolve();
      },
    });
  }

  private run(spec: JobSpec, from: number): RunningJob {
    const { world, node } = this;
    world.begin(spec.id, node, from);
    const ended = new Promise<Ended>((resolve) => {
      this.ends.set(spec.id, resolve);
    });
    const beganAt = world.counts.get(spec.id) ?? 0;
    return {
      ...{ spec, pid: 4242, input: new PassThrough(), output: new PassThrough(), errors: undefined, ended },
      signal: (name) => {
        if (name === 'SIGKILL' && world.running.get(spec.id) === node) {
          world.halt(spec.id, node);
          this.ends.get(spec.id)?.({ status: 137, cpuTime: 0 });
        }
        return Promise.resolve();
      },
      resize: () => Promise.resolve(),
      giveWay() {},
      hasNewCode: () => false,
      usage: () => Promise.resolve({ cpuTime: ((world.counts.get(spec.id) ?? 0) - beganAt) * 1000, waited: 0, memory: world.memory, processes: 1 }),
      obstacles: () => Promise.resolve(world.obstacles),
      copy: async (pages) => ({ sent: await this.say(pages, world.memory), written: 0 }),
      freeze: async (pages, begun) => {
        begun();
        const count = world.halt(spec.id, node);
        this.standing += 1;
        const thaw = (): void => {
          this.standing -= 1;
          world.begin(spec.id, node, count);
        };
        try {
          await this.say(pages, 100);
        } catch (error) {
          thaw();
          throw error;
        }
        return this.frozen(spec, count, thaw);
      },
      checkpoint: () => Promise.resolve(),
      letBe: () => ({ output: Buffer.alloc(0), errors: Buffer.alloc(0) }),
      notes: memoryNotes(),
    };
  }

  private async say(pages: TakePages, bytes: number): Promise<number> {
    this.world.talking += 1;
    try {
      return await say(pages, bytes);
    } finally {
      this.world.talking -= 1;
    }
  }

  private frozen(spec: JobSpec, count: number, thaw: () => void): FrozenJob {
    let over = false;
    const end = (how: string): void => {
      if (over) this.world.faults.push(`${spec.id} is ${how} on ${this.node} after it was ended`);
      over = true;
    };
    return {
      images: Buffer.from(String(count)),
      unread: Buffer.alloc(0),
      give: () => Promise.resolve(),
      thaw: () => {
        end('thawed');
        thaw();
        return Promise.resolve();
      },
      discard: () => {
        end('discarded');
        this.standing -= 1;
        return Promise.resolve();
      },
    };
  }
}

/** A page server of criu's: answers how much it got when all is said, and closes its end at once. */
async function pageServer(): Promise<Duplex> {
  const [agents, own] = await socketPair();
  let got = 0;
  own.on('data', (bytes: Buffer) => {
    got += bytes.length;
    if (bytes.at(-1) === 0x0a) own.end(`${got}\n`);
  });
  return agents;
}

/** Announces `bytes` as criu does, and waits for the answer. */
async function say(pages: TakePages, bytes: number): Promise<number> {
  const [agents, own] = await socketPair();
  pages(agents);
  own.write(Buffer.concat([Buffer.alloc(bytes - 1, 'p'), Buffer.from('\n')]));
  let answer = '';
  for await (const chunk of own) answer += String(chunk);
  own.destroy();
  if (answer !== `${bytes}\n`) throw new FarmError('job.immovable', `the page server answered "${answer.trim()}" to ${bytes} bytes`);
  return bytes;
}

/** Streams that only have positions. */
export const fakeAttach: Attach = (job, from): Attached => {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  return {
    over: Promise.race([released, job.ended.then(() => {})]),
    pause() {},
    standing: () => positionsOf(from),
    unpause() {},
    delivered: () => Promise.resolve(),
    detach: (): Promise<StreamPositions> => Promise.resolve(positionsOf(from)),
    resume() {},
    release,
    leave: () => Promise.resolve(),
  };
};

const positionsOf = (from: Parameters<Attach>[1]): StreamPositions => (typeof from === 'object' ? from : { input: 0, inputEnded: false, output: 0, errors: 0 });
