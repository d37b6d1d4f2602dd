// Serves the farm server's requests for `farm job`, `farm power` and the web UI, one per stream. The link admits no
// other caller.
import type { Duplex } from 'node:stream';
import { errorMessage, FarmError, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { encodeFailure } from '../../cluster/link/calls.ts';
import { encodeFrame } from '../../cluster/link/frames.ts';
import type { Link } from '../../cluster/link/link.ts';
import { closedRoomPurpose, readClosedRoomRequest } from '../../cluster/messages/server/closed-room.ts';
import {
  type CheckpointSummary,
  type JobList,
  type JobListed,
  type JobRequest,
  jobPurpose,
  maxListedJobs,
  readJobRequest,
} from '../../cluster/messages/server/jobs.ts';
import {
  type AgentPowerRequest,
  idlePowerPurpose,
  powerPurpose,
  readAgentPowerRequest,
  refusedOrder,
} from '../../cluster/messages/server/power.ts';

export interface ServerRequestsOptions {
  readonly link: Pick<Link, 'serve'>;
  /** Lists the jobs whose home is this node. */
  readonly list: () => readonly JobListed[];
  /** Checkpoints a job, wherever it runs. */
  readonly checkpoint: (id: JobId) => Promise<CheckpointSummary>;
  /** Restarts a job from its last checkpoint and returns its new node. */
  readonly back: (id: JobId, node: number | undefined) => Promise<number>;
  /** Restores a job whose home is lost: this node becomes its home. */
  readonly adopt: (id: JobId) => Promise<void>;
  /** Migrates a job and returns its new node. */
  readonly move: (id: JobId, node: number) => Promise<number>;
  /** Returns the output lines for why(1). */
  readonly why: (id: JobId) => readonly string[];
  readonly signal: (id: JobId, signal: NodeJS.Signals) => void;
  readonly log: Log;
}

export function serveJobRequests(options: ServerRequestsOptions): void {
  options.link.serve(
    jobPurpose,
    (_from, header, stream) =>
      void respond(stream, () => handleJobRequest(readJobRequest(header), options), options.log),
  );
}

/**
 * Serves `farm power`, and replies once the system has accepted or refused the order. An accepted order stops this agent,
 * which must therefore await `close` before it closes the link.
 */
export function servePowerRequests(
  link: Pick<Link, 'serve'>,
  run: (program: AgentPowerRequest['program']) => Promise<unknown>,
  findUses: () => readonly string[],
  log: Log,
): { close(): Promise<unknown> } {
  const execute = async (header: unknown): Promise<object> => {
    const { program } = readAgentPowerRequest(header);
    log('info', 'power.ordered', { program });
    try {
      await run(program);
      return {};
    } catch (error) {
      const reason = errorMessage(error);
      log('error', 'power.failed', { program, reason });
      throw refusedOrder(program, reason);
    }
  };
  const executeIfIdle = async (header: unknown): Promise<object> => {
    const uses = findUses();
    if (uses.length === 0) await execute(header);
    return { uses };
  };
  let replies: Promise<unknown> = Promise.resolve();
  const serve = (purpose: string, work: (header: unknown) => Promise<object>): void => {
    link.serve(purpose, (_from, header, stream) => {
      replies = Promise.all([replies, respond(stream, () => work(header), log)]).then(() => {});
    });
  };
  serve(powerPurpose, execute);
  serve(idlePowerPurpose, executeIfIdle);
  return { close: () => replies };
}

/** Serves the message that the room is closed. `logOutForgotten` returns the users whom it has logged out. */
export function serveClosedRoom(
  link: Pick<Link, 'serve'>,
  logOutForgotten: (minutes: number) => Promise<readonly string[]>,
  log: Log,
): void {
  link.serve(closedRoomPurpose, (_from, header, stream) => {
    void respond(
      stream,
      async () => ({ loggedOut: await logOutForgotten(readClosedRoomRequest(header).minutes) }),
      log,
    );
  });
}

async function respond(stream: Duplex, work: () => unknown, log: Log): Promise<void> {
  stream.on('error', () => stream.destroy()); // the server disconnected
  stream.resume();
  try {
    stream.end(encodeFrame({ ok: true, value: await work() }));
  } catch (error) {
    // Other errors are checkpoint storage failures or bugs.
    if (!(error instanceof FarmError || error instanceof WireError))
      log('error', 'job.fault', { reason: errorMessage(error) });
    stream.end(encodeFailure(error));
  }
}

async function handleJobRequest(
  request: JobRequest,
  { list, checkpoint, back, adopt, move, why, signal }: ServerRequestsOptions,
): Promise<unknown> {
  switch (request.ask) {
    case 'list': {
      const end = request.from + maxListedJobs;
      const jobs = list();
      return { jobs: jobs.slice(request.from, end), more: jobs.length > end } satisfies JobList;
    }
    case 'checkpoint':
      return await checkpoint(request.job);
    case 'restart':
      return { node: await back(request.job, request.node) };
    case 'restore':
      await adopt(request.job);
      return {};
    case 'move':
      return { node: await move(request.job, request.node) };
    case 'why':
      return { lines: why(request.job) };
    case 'kill':
      signal(request.job, signalOf(request.signal));
      return {};
  }
}

function signalOf(name: string): NodeJS.Signals {
  if (!/^SIG[A-Z0-9]{2,8}$/.test(name))
    throw new FarmError('job.signal', `"${name.replace(/[^\x20-\x7e]/g, '?')}" is not a signal`);
  return name as NodeJS.Signals;
}
