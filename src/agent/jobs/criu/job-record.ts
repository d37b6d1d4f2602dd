// Writes and reads the record from which the next agent takes a job over, and the passport of a job's images.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { amount, flag, text, whole } from '../../../base/fields.ts';
import { readSpec } from '../../../cluster/messages/job-spec.ts';
import { rootAddress } from '../../../cluster/messages/locks.ts';
import { inner, optional, shape, wholeIn, wordOf } from '../../../cluster/messages/shapes.ts';
import { jsonIn, replaceFile } from '../job/kept-file.ts';
import type { Place } from './body.ts';

const passport = {
  /** The names of the job's pipes, as criu writes them. A job gets new pipes with each move. */
  pipes: inner({ input: text, output: text, errors: optional(text), status: text }),
  /** Processor time that the job has used on other nodes, in milliseconds. */
  cpuTime: amount,
};

/** Reads the facts that go with the images of a job. */
export const readPassport = shape({
  ...passport,
  /** The address of the root on which the job has to be restored, to get its exclusive locks. */
  heir: optional(rootAddress),
  /** True if the job moves with locks, for which criu may have to wait. */
  hasLocks: optional(flag),
});
export type Passport = ReturnType<typeof readPassport>;
export type PipeNames = Passport['pipes'];

const readJobRecord = shape({
  /**
   * `running`: the job runs here, or has ended since. `frozen`: the job stands here, to move to another node. `given`: the same, and the node `to` may run it.
   * `arrived`: the job stands here and has not run here yet.
   */
  stage: wordOf(['running', 'frozen', 'given', 'arrived']),
  to: optional(whole),
  spec: inner(readSpec),
  /** Process ids of the job's first process, and of the holder of its pipes. */
  pid: wholeIn(1),
  holder: wholeIn(1),
  ...passport,
});
export type JobRecord = ReturnType<typeof readJobRecord>;

/** All that a job has on one node. It outlives the agent. */
export type Body = Place & Omit<JobRecord, 'stage' | 'to'>;

const recordName = 'job.json';

/** Writes all of the record or nothing. */
export function writeRecord({ directory, spec, pid, holder, pipes, cpuTime }: Body, stage: JobRecord['stage'], to?: number): void {
  replaceFile(join(directory, recordName), JSON.stringify({ stage, spec, pid, holder, pipes, cpuTime, to } satisfies JobRecord));
}

/** Removes the record of a copy that must never run. */
export async function forgetRecord(directory: string): Promise<void> {
  await rm(join(directory, recordName), { force: true });
}

/** Returns undefined only if there is no record, because the job was not completely here. Throws system errors, and `WireError` `shape` for a damaged file. */
export function readRecord(directory: string): JobRecord | undefined {
  return jsonIn(join(directory, recordName), readJobRecord);
}
