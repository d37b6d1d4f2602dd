// Requests of users to move a job, made at its home by migrate, goto and mosctl bring, and what became of each.
import { FarmError } from '../../../base/errors.ts';
import type { JobNews } from '../../../cluster/messages/jobs.ts';

/** A request for a move: to a node, or wherever the balancer wants it (`balance`). */
export interface MoveRequest {
  readonly to: number | 'balance';
  /** Time of the request, in milliseconds. */
  readonly at: number;
  /** Number of moves that the job had made then; `attempts`: those that came to nothing. */
  readonly moves: number;
  readonly attempts: number;
  /** The job has reached the node that its user asked for; the balancer may have moved it on since. */
  readonly isDone?: true;
  /** Reason why the request was refused at once. */
  readonly refused?: string;
  /** Reason why there was nothing to do: no node is better. */
  readonly settled?: string | undefined;
}

/** Longest time without news of a requested move, in milliseconds; after it the request counts as failed. */
const patience = 120_000;

/** Returns the request, marked as done if the job has reached its target. */
export function witnessed(request: MoveRequest, where: number, news: JobNews | undefined): MoveRequest {
  const { to, moves, isDone } = request;
  if (isDone) return request;
  const isThere = to === 'balance' ? news !== undefined && news.moves > moves : where === to && (news?.goingTo ?? to) === to;
  return isThere ? { ...request, isDone: true } : request;
}

/** Returns `done`, `moving`, or `failed: ...`, as the file `asked` of a job has it. `where`: the node on which the job runs. */
export function outcome(request: MoveRequest | undefined, where: number, news: JobNews | undefined, now: number): string {
  if (request === undefined) return '';
  if (witnessed(request, where, news).isDone) return 'done';
  if (request.settled !== undefined) return `done: ${request.settled}`;
  if (request.refused !== undefined) return `failed: ${request.refused}`;
  if (news?.goingTo !== undefined && (request.to === 'balance' || news.goingTo === request.to)) return 'moving';
  if (news !== undefined && news.attempts > request.attempts && news.moves === request.moves) return `failed: ${news.failure ?? 'for an unknown reason'}`;
  return now - request.at > patience ? 'failed: no word of it' : 'moving';
}

/** Reads a place as `goto` takes it: a node's id, `home` or 0, `balance` or -1. Throws `FarmError` `job.place`. */
export function placeOf(text: string, home: number): number | 'balance' {
  const word = text.trim();
  if (word === 'home' || word === '0') return home;
  if (word === 'balance' || word === '-1') return 'balance';
  if (/^[1-9]\d{0,4}$/.test(word)) return Number(word);
  throw new FarmError(
    'job.place',
    `"${word.replace(/[^\x20-\x7e]/g, '?').slice(0, 40)}" is no place for a job`,
    "write the id of a node, 0 for home, -1 for the balancer's choice",
  );
}
