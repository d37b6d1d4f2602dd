// Moves a job away: copies its memory while it runs, then freezes it and sends the rest.
// The job stands here until the handshake says which node may run it.

import type { Duplex } from 'node:stream';
import { FarmError, sentence } from '../../../base/errors.ts';
import { notWeighed } from '../../../cluster/balancing/deflating.ts';
import type { MoveId } from '../../../cluster/balancing/handshake.ts';
import { anotherRound } from '../../../cluster/balancing/precopy.ts';
import { ask } from '../../../cluster/link/link.ts';
import { bootCall } from '../../../cluster/messages/locks.ts';
import { type ImagesHead, type MoveHeader, movePurpose, type PagesHeader, pagesPurpose, readProgress } from '../../../cluster/messages/moves.ts';
import { type Hosted, hasOutgrownOffer, luggageOf } from '../job/hosted.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { FrozenJob, Round, TakePages } from '../job/types.ts';
import { type Reader, readerOf, write } from './lines.ts';
import type { Carried } from './page-frames.ts';
import { type Sending, sendPages } from './tunnel.ts';

/** The points at which a test can make a move fail. */
export const steps = ['open', 'ready', 'copy', 'freeze', 'detach', 'send', 'receive', 'restore', 'run', 'discard'] as const;
export type Step = (typeof steps)[number];

/** Called at each point of a move; an error that it throws makes the move fail. Only tests set it. */
export type Fault = (step: Step, job: string) => void | Promise<void>;

/** Figures of a move, for the log and the bench. */
export interface MoveFigures extends Carried {
  /** Time until the job's copy here was gone, in milliseconds. */
  readonly total: number;
  /** Time for which the job stood, until the target said that it runs, in milliseconds. */
  readonly frozen: number;
  readonly rounds: number;
  /** Time from the beginning of the move to the end of each part, in milliseconds. */
  readonly parts: Readonly<Partial<Record<Part, number>>>;
}

/**
 * A part of a move. `open`: the target is ready. `copy`: rounds of pre-copy. `dump`: the job stands, and all its memory is there. `restore`: it stands at the
 * target.
 */
type Part = 'open' | 'copy' | 'dump' | 'detach' | 'send' | 'restore' | 'begin' | 'discard';

export type Departure = ReturnType<typeof depart>;

export interface DepartureOptions {
  readonly to: number;
  readonly move: MoveId;
  readonly precopy: boolean;
  readonly fault: Fault;
  /** Called with the reason when the job could not be dumped or sent. */
  readonly onFailed: (why: string) => void;
}

export function depart({ link, now, whyJobsStay }: ThisNode, hosted: Hosted, options: DepartureOptions) {
  const { to, move, fault } = options;
  const { job, attached } = hosted;
  const { id } = job.spec;
  const began = now();
  const carried: Carried = { plain: 0, sent: 0 };
  const weighing = { now: notWeighed };
  let control: Duplex | undefined;
  let pages: Duplex | undefined;
  /** The next stream of pages, which is opened while other work goes on. */
  let next: Promise<Sending> | undefined;
  let sending: Sending | undefined;
  let frozen: FrozenJob | undefined;
  let frozenAt = 0;
  /** True once nothing is handed to the job any more, but kept for wherever it goes on. `detached`: the job's streams have ended here. */
  let paused = false;
  let detached = false;
  let cancelled = false;
  const rounds: Round[] = [];
  const parts: Partial<Record<Part, number>> = {};
  let given: Promise<void> | undefined;

  const goOn = (): void => {
    if (cancelled) throw new FarmError('move.withdrawn', 'the move was withdrawn');
  };

  const passed = (part: Part): void => {
    parts[part] = Math.round(now() - began);
  };

  const openPages = async (): Promise<Sending> => {
    goOn();
    pages = await link.open(to, pagesPurpose, { move } satisfies PagesHeader);
    if (cancelled) pages.destroy();
    return sendPages(pages, carried, weighing, now);
  };

  /** Runs criu once, with the pages going to the target. */
  const carry = async <Value>(dump: (pages: TakePages) => Promise<Value>): Promise<Value> => {
    goOn();
    const opening = next ?? openPages();
    next = undefined;
    sending = await opening;
    try {
      goOn();
      return await dump(sending.take);
    } finally {
      sending.close();
      sending = undefined;
    }
  };

  const copyRounds = async (): Promise<void> => {
    while (options.precopy && anotherRound(hosted.memory, rounds) && job.mayBeCopied?.() !== false) {
      await fault('copy', id);
      const before = now();
      const round = await carry((pages) => job.copy(pages));
      rounds.push(round);
      const took = now() - before;
      if (took > 0) hosted.dirtyRate = (1000 * round.written) / took;
    }
  };

  const send = async (): Promise<void> => {
    await fault('open', id);
    if (whyJobsStay !== undefined && job.spec.home === link.self) throw new FarmError('job.immovable', whyJobsStay);
    control = await link.open(to, movePurpose, { move, spec: job.spec, luggage: luggageOf(hosted, link.self, now()) } satisfies MoveHeader);
    control.on('error', () => {}); // the reader reports the error
    goOn();
    const answers = readerOf(control);
    next = openPages();
    next.catch(() => {}); // `carry` gets the error; the target's own answer may come first
    await heard(answers);
    passed('open');
    await fault('ready', id);
    await copyRounds();
    passed('copy');
    await fault('freeze', id);
    goOn();
    paused = true;
    attached.pause(); // a signal that comes as criu copies the memory would be lost with this copy
    frozen = await carry((pages) =>
      job.freeze(pages, () => {
        frozenAt = now();
      }),
    );
    passed('dump');
    if (await hasOutgrownOffer(hosted)) throw new FarmError('job.immovable', 'it has just started a program, which may use all instructions of this processor');
    if (frozen.hasLocks === true) await ask(link, to, bootCall, {}); // an older agent refuses; it would run the job without its locks
    await fault('detach', id);
    goOn();
    detached = true;
    const positions = await attached.detach();
    passed('detach');
    await fault('send', id);
    goOn();
    const { images, unread, large = [] } = frozen;
    await write(control, `${JSON.stringify({ positions, images: images.length, unread: unread.length, large } satisfies ImagesHead)}\n`);
    await write(control, images);
    await write(control, unread);
    // The answer is awaited meanwhile: a target that has no room for the large images says so, and reads no more.
    const [answer, stream] = [heard(answers), control];
    const sendLarge = async (): Promise<void> => {
      for (const image of large) for await (const piece of image.pieces()) await write(stream, piece);
      passed('send');
    };
    await Promise.all([answer, sendLarge()]);
    passed('restore');
  };

  const over = send().catch((error: unknown) => {
    control?.destroy();
    options.onFailed(sentence(error));
  });

  return {
    hosted,
    /** Writes down that the target may run the job. To be called, and awaited, before the target is told. */
    give(): Promise<void> {
      given ??= (frozen?.give(to) ?? Promise.reject(new FarmError('move.broken', 'it does not stand yet'))).catch((error: unknown) => {
        given = undefined; // the handshake repeats its message, and then this is written again
        throw error;
      });
      return given;
    },
    /** Lets the job run on here. Settles when it does. */
    async keep(): Promise<void> {
      cancelled = true;
      control?.destroy();
      pages?.destroy();
      sending?.close();
      await over;
      control?.destroy();
      try {
        await frozen?.thaw();
      } finally {
        // A job that was killed meanwhile cannot be thawed, and its home has to hear of its end.
        if (detached) attached.resume();
        else if (paused) attached.unpause();
      }
    },
    /** Removes the copy here, because the job runs elsewhere. Settles when the copy is gone. */
    async discard(): Promise<MoveFigures> {
      control?.destroy(); // the target has the whole job
      await over;
      passed('begin');
      const stood = now() - frozenAt;
      await fault('discard', id);
      await frozen?.discard();
      passed('discard');
      attached.release();
      return { ...carried, total: now() - began, frozen: stood, rounds: rounds.length, parts };
    },
  };
}

/** Waits until the target has gone on. Throws the error that the target reports. */
async function heard(answers: Reader): Promise<void> {
  const answer = await answers.line(readProgress);
  if (!answer.ok) throw new FarmError(answer.code, answer.why);
}
