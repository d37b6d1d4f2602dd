// Receives a job that moves to this node, or restores a job from a checkpoint.
// Rounds of pages arrive first, then the other images. criu restores the job from them, and the job stands frozen until `run`.

import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Duplex } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../../base/errors.ts';
import { readJson } from '../../../base/fields.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { hurried } from '../../machine/precedence.ts';
import type { ArrivingJob, LargeImage } from '../job/types.ts';
import { holders, makePlace, type Place, type Places, removePlace } from './body.ts';
import type { Cgroup } from './cgroup.ts';
import { type PageServer, type Restorer, startPageServer, startRestorer } from './criu.ts';
import { passportName } from './dumps.ts';
import { closeEnds, closeSides, type Ends, namesOf, type Sides, startHolder } from './holder.ts';
import { unpackImages } from './images.ts';
import type { Body } from './job-record.ts';
import { readPassport, writeRecord } from './job-record.ts';
import { type Job, unreadName } from './running.ts';
import { checkSameFiles } from './same-files.ts';

/** Pause between two looks for sessions that criu has made, in milliseconds. Each new session begins without precedence. */
const lookEvery = 50;

/** Time for the restore of a job that moves with locks, in milliseconds. criu waits for each lock, and the job stands meanwhile. */
const locksPatience = 60_000;

/** Builds a running job from its parts on this node. */
export type Build = (body: Body, sides: Sides) => Job;

export class Arrival implements ArrivingJob {
  private readonly places: Places;
  private readonly spec: JobSpec;
  private readonly directory: string;
  private readonly cgroup: Cgroup;
  private readonly build: Build;
  private readonly rounds: PageServer[] = [];
  /** Both ends of the job's pipes, open in the agent until the job is restored. */
  private ends: Promise<Ends> | undefined;
  private restorer: Restorer | undefined;
  private holder: number | undefined;
  private body: Body | undefined;
  private sides: Sides | undefined;
  private unread: Buffer = Buffer.alloc(0);

  private constructor(places: Places, spec: JobSpec, build: Build, place: Place) {
    this.places = places;
    this.spec = spec;
    this.build = build;
    this.directory = place.directory;
    this.cgroup = place.cgroup;
  }

  static async begin(places: Places, spec: JobSpec, build: Build): Promise<Arrival> {
    await places.rootOf(spec.home); // the first mount takes seconds on an old machine, and the job runs on at its source until this returns
    const arrival = new Arrival(places, spec, build, await makePlace(places, spec.id));
    arrival.ends = arrival.prepare();
    arrival.ends.catch(() => {}); // `stand` waits for the same promise and throws the error
    return arrival;
  }

  /** Starts everything that a restore needs before the job stands still: the user waits for every process that is started later. */
  private async prepare(): Promise<Ends> {
    const { places, spec, directory } = this;
    const { holder, ends, sides } = await startHolder(directory, join(places.cgroups, holders), spec.streams === 'separate');
    this.holder = holder;
    this.sides = sides;
    try {
      this.restorer = await this.startRestorer(ends);
      return ends;
    } catch (error) {
      closeEnds(ends);
      throw error;
    }
  }

  private startRestorer({ input, output, errors, status }: Ends, heir?: string): Promise<Restorer> {
    const { places, spec, directory } = this;
    const ends = { input: input.reader, output: output.writer, errors: errors?.writer, status: status.writer };
    return startRestorer({ places, spec, directory, cgroup: this.cgroup.path, heir, ends });
  }

  /** Takes over a job that stood here when the previous agent ended. */
  static async found(places: Places, body: Body, sides: Sides, build: Build): Promise<Arrival> {
    const arrival = new Arrival(places, body.spec, build, body);
    arrival.holder = body.holder;
    arrival.body = body;
    arrival.sides = sides;
    arrival.unread = await readFile(join(body.directory, unreadName));
    return arrival;
  }

  async listen(): Promise<Duplex> {
    await this.roundsAreWhole();
    const round = this.rounds.length + 1;
    const directory = this.imageDirectory(round);
    await mkdir(directory, { recursive: true, mode: 0o700 });
    const server = startPageServer(directory, round === 1 ? undefined : String(round - 1));
    this.rounds.push(server);
    return server.pages;
  }

  async restore(images: Buffer, unread: Buffer, large: readonly LargeImage[] = []): Promise<void> {
    try {
      await this.roundsAreWhole();
      if (this.rounds.length === 0) throw new FarmError('job.unrestorable', 'the images came without pages');
      const directory = this.imageDirectory(this.rounds.length);
      await Promise.all(unpackImages(images).map(({ name, content }) => writeFile(join(directory, name), content, { mode: 0o600 })));
      for (const image of large) await writeFile(join(directory, image.name), image.pieces(), { mode: 0o600 });
      await this.stand(directory, unread, true);
      await rm(join(this.directory, 'rounds'), { recursive: true, force: true });
    } catch (error) {
      await this.drop();
      throw error;
    }
  }

  /** Restores the job from the files of a checkpoint, which stay. */
  async restoreFrom(directory: string): Promise<void> {
    try {
      await this.stand(join(directory, 'images'), await readFile(join(directory, unreadName)), false);
    } catch (error) {
      await this.drop();
      throw error;
    }
  }

  private async stand(images: string, unread: Buffer, consume: boolean): Promise<void> {
    const { pipes, cpuTime, heir, hasLocks } = readJson(await readFile(join(images, passportName), 'utf8'), readPassport);
    const { spec, directory, cgroup } = this;
    const ends = await this.ends;
    const { holder, restorer } = this;
    if (ends === undefined || holder === undefined || restorer === undefined)
      throw new FarmError('job.unrestorable', `job ${spec.id} is not awaited here`, 'it can be restored once');
    this.ends = undefined;
    try {
      const fitting = heir === undefined ? restorer : await restorer.dismiss().then(() => this.startRestorer(ends, heir));
      const restoring = hurriedWhile(cgroup, fitting.restore(images, pipes, consume));
      const pid = await (hasLocks === true ? Promise.race([restoring, locksRefused()]) : restoring);
      if (!cgroup.events().frozen) await cgroup.freeze();
      await checkSameFiles(images, cgroup.pids());
      this.body = { spec, directory, cgroup, pid, holder, pipes: namesOf(ends), cpuTime };
      this.unread = unread;
      await writeFile(join(directory, unreadName), unread);
      writeRecord(this.body, 'arrived');
    } finally {
      closeEnds(ends);
    }
  }

  async run(): Promise<Job> {
    const { body, sides } = this;
    if (body === undefined || sides === undefined) throw new FarmError('job.unrestorable', `job ${this.spec.id} is not here`, 'restore it first');
    writeRecord(body, 'running');
    this.sides = undefined;
    const job = this.build(body, sides);
    job.noteCode();
    job.input.release(this.unread);
    await body.cgroup.thaw();
    return job;
  }

  async drop(): Promise<void> {
    await this.ends?.then(closeEnds, () => {});
    this.ends = undefined;
    if (this.sides !== undefined) closeSides(this.sides);
    this.sides = undefined;
    for (const server of this.rounds) server.stop();
    await removePlace(this.places, this.spec.id, this.holder);
  }

  private async roundsAreWhole(): Promise<void> {
    for (const { finished } of this.rounds) await finished;
  }

  private imageDirectory(round: number): string {
    return join(this.directory, 'rounds', String(round));
  }
}

/**
 * Gives the processes in `cgroup` precedence until `restoring` settles. On a crowded node the new processes would otherwise get the processor as seldom as any
 * job.
 */
async function hurriedWhile<Value>(cgroup: Cgroup, restoring: Promise<Value>): Promise<Value> {
  const over = new AbortController();
  async function push(): Promise<void> {
    while (!over.signal.aborted) {
      cgroup.precede(hurried);
      await delay(lookEvery, undefined, { signal: over.signal }).catch(() => {});
    }
  }
  const pushed = push();
  try {
    return await restoring;
  } finally {
    over.abort();
    await pushed;
  }
}

async function locksRefused(): Promise<never> {
  await delay(locksPatience, undefined, { ref: false });
  throw new FarmError('job.unrestorable', 'it has not got its locks here within a minute', 'see whether another program locks the same file by another call');
}
