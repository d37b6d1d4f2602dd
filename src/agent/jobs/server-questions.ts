// Answers the farm's server, which asks about the jobs of this home for `farm job` and the page, and gives the orders of `farm power`.
// Each stream brings one question. The link lets nobody else ask.
import type { Duplex } from 'node:stream';
import { FarmError, sentence, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { encodeFailure } from '../../cluster/link/calls.ts';
import { encodeFrame } from '../../cluster/link/frames.ts';
import type { Link } from '../../cluster/link/link.ts';
import { type JobList, type JobListed, type JobQuestion, jobPurpose, listedMax, type Made, readJobQuestion } from '../../cluster/messages/server/jobs.ts';
import { type PowerQuestion, powerPurpose, readPowerQuestion } from '../../cluster/messages/server/power.ts';

export interface ServerQuestionsOptions {
  readonly link: Pick<Link, 'serve'>;
  /** The jobs whose home this node is. */
  readonly list: () => readonly JobListed[];
  /** Makes a checkpoint of a job of this home, wherever the job runs. */
  readonly checkpoint: (id: JobId) => Promise<Made>;
  /** Takes a job back to its last checkpoint; returns the node on which it runs then. */
  readonly back: (id: JobId, node: number | undefined) => Promise<number>;
  /** Restores a job whose home is lost: this node becomes its home. */
  readonly adopt: (id: JobId) => Promise<void>;
  /** Moves a job; returns the node on which it runs then. */
  readonly move: (id: JobId, node: number) => Promise<number>;
  /** Returns the lines of why(1). */
  readonly why: (id: JobId) => readonly string[];
  readonly signal: (id: JobId, signal: NodeJS.Signals) => void;
  readonly log: Log;
}

export function answerServer(options: ServerQuestionsOptions): void {
  options.link.serve(jobPurpose, (_from, header, stream) => void answer(stream, () => done(readJobQuestion(header), options), options.log));
}

/** Takes the orders of `farm power`. The answer does not wait for the program, which ends this agent. */
export function answerPower(link: Pick<Link, 'serve'>, run: (program: PowerQuestion['program']) => Promise<unknown>, log: Log): void {
  const obey = (header: unknown): object => {
    const { program } = readPowerQuestion(header);
    log('info', 'power.ordered', { program });
    run(program).catch((error: unknown) => log('error', 'power.failed', { program, reason: sentence(error) }));
    return {};
  };
  link.serve(powerPurpose, (_from, header, stream) => void answer(stream, () => obey(header), log));
}

async function answer(stream: Duplex, work: () => unknown, log: Log): Promise<void> {
  stream.on('error', () => stream.destroy()); // the server has gone
  stream.resume();
  try {
    stream.end(encodeFrame({ ok: true, value: await work() }));
  } catch (error) {
    // Other errors come from the disk that has the checkpoints, or are mistakes.
    if (!(error instanceof FarmError || error instanceof WireError)) log('error', 'job.fault', { reason: sentence(error) });
    stream.end(encodeFailure(error));
  }
}

async function done(question: JobQuestion, { list, checkpoint, back, adopt, move, why, signal }: ServerQuestionsOptions): Promise<unknown> {
  switch (question.ask) {
    case 'list': {
      const end = question.from + listedMax;
      const jobs = list();
      return { jobs: jobs.slice(question.from, end), more: jobs.length > end } satisfies JobList;
    }
    case 'checkpoint':
      return await checkpoint(question.job);
    case 'restart':
      return { node: await back(question.job, question.node) };
    case 'restore':
      await adopt(question.job);
      return {};
    case 'move':
      return { node: await move(question.job, question.node) };
    case 'why':
      return { lines: why(question.job) };
    case 'kill':
      signal(question.job, signalOf(question.signal));
      return {};
  }
}

function signalOf(name: string): NodeJS.Signals {
  if (!/^SIG[A-Z0-9]{2,8}$/.test(name)) throw new FarmError('job.signal', `"${name.replace(/[^\x20-\x7e]/g, '?')}" is no signal`);
  return name as NodeJS.Signals;
}
