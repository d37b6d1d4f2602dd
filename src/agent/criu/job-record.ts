// Writes and reads the record from which the next agent takes a job over, and the passport of a job's images.
import { readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';
import { amount, fields, oneOf, perhaps, readJson, text, whole } from '../../base/fields.ts';
import { type JobSpec, readSpec } from '../messages/job-spec.ts';
import type { Body, PipeNames } from './body.ts';

const stages = ['running', 'frozen', 'given', 'arrived'] as const;
/**
 * `running`: the job runs here, or has ended since. `frozen`: the job stands here, to move to another node. `given`: the same, and another node may run it.
 * `arrived`: the job stands here and has not run here yet.
 */
export type Stage = (typeof stages)[number];

/** The facts from which the next agent takes a job over. */
export interface JobRecord {
  readonly stage: Stage;
  readonly spec: JobSpec;
  readonly pid: number;
  readonly holder: number;
  readonly pipes: PipeNames;
  readonly cpuTime: number;
  /** Node that may run the job; only in the stage `given`. */
  readonly to?: number;
}

const recordName = 'job.json';

/** Writes all of the record or nothing. */
export async function writeRecord(body: Body, stage: Stage, to?: number): Promise<void> {
  const { spec, pid, holder, pipes, cpuTime } = body;
  const record: JobRecord = { stage, spec, pid, holder, pipes, cpuTime, ...(to === undefined ? {} : { to }) };
  const path = join(body.directory, recordName);
  await writeFile(`${path}.new`, JSON.stringify(record));
  await rename(`${path}.new`, path);
}

/** Removes the record of a copy that must never run. */
export async function forgetRecord(directory: string): Promise<void> {
  await rm(join(directory, recordName), { force: true });
}

/** Returns undefined only if there is no record, because the job was not completely here. Throws system errors, and `WireError` `shape` for a damaged file. */
export async function readRecord(directory: string): Promise<JobRecord | undefined> {
  try {
    return readJson(await readFile(join(directory, recordName), 'utf8'), readJobRecord);
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

function readJobRecord(value: unknown): JobRecord {
  const from = fields(value, 'a record');
  const to = perhaps(from, 'to', whole);
  return {
    ...{ stage: oneOf(from, 'stage', stages), spec: readSpec(from.get('spec')), pid: whole(from, 'pid', 1), holder: whole(from, 'holder', 1) },
    ...readPassport(value),
    ...(to === undefined ? {} : { to }),
  };
}

/** Facts that go with the images of a job: the names of the pipes in the images, and the processor time that the job has used so far, in milliseconds. */
export interface Passport {
  readonly pipes: PipeNames;
  readonly cpuTime: number;
}

export function readPassport(value: unknown): Passport {
  const from = fields(value, 'a passport');
  const pipes = fields(from.get('pipes'), 'pipes');
  return {
    pipes: { input: text(pipes, 'input'), output: text(pipes, 'output'), errors: perhaps(pipes, 'errors', text), status: text(pipes, 'status') },
    cpuTime: amount(from, 'cpuTime'),
  };
}
