// The journal of a private tree. When it has become long, or lacks changes, it is written anew from the state in memory.

import { systemCode } from '../../base/errors.ts';
import type { Journal } from '../../base/journal.ts';
import type { Steps } from '../../base/steps.ts';
import { openingCheckedJournal } from '../checked-journal.ts';
import { ioError } from '../open-files.ts';
import { type Change, readChanges } from './changes.ts';
import type { PrivateState } from './private-state.ts';
import { snapshot } from './snapshot.ts';

/** The journal is rewritten when it has grown by this part of its size, and by `growthBytes`. Appended lines take ten times as long to read for each file. */
const growthPart = 0.25;
const growthBytes = 1 << 20;
/** Usual bytes of a file with its name in a rewritten journal, and the further bytes of another object. */
const usualBytes = { file: 60, other: 300 };

export class StateJournal {
  /** The state that the journal describes. */
  state: PrivateState;
  /** The journal lacks changes that are in memory, such as those of a new base. It is rewritten by `catchUp`, or else before the next change. */
  isBehind = false;
  private readonly journal: Journal<readonly Change[]>;
  /** Bytes that were appended since the last rewriting began; an estimate if an earlier process did that. */
  private grown: number;
  private rewriting: Promise<void> | undefined;
  /** Another journal may already use the file, which must not be replaced any more. */
  private isEnding = false;

  /** Opens the journal and applies all its changes to `state`. */
  static *opening(path: string, state: PrivateState): Steps<StateJournal> {
    return new StateJournal(yield* openingCheckedJournal(path, readChanges, (changes) => state.applyAll(changes)), state);
  }

  private constructor(journal: Journal<readonly Change[]>, state: PrivateState) {
    this.journal = journal;
    this.state = state;
    this.grown = Math.max(0, journal.size - state.objects.size * usualBytes.file - state.objects.others.size * usualBytes.other);
    this.journal.appendAll([]); // writes nothing, but makes the next sync call fdatasync(2): lines of an earlier process may not be on disk yet
  }

  isInPlace(): boolean {
    return this.journal.isInPlace();
  }

  /** Writes changes that are not in memory yet. Throws system errors; the changes are not in the journal then. */
  append(changes: readonly Change[]): void {
    if (this.isBehind) this.compact();
    try {
      this.write(changes);
    } catch (error) {
      this.journal.stopCompacting();
      throw error;
    }
  }

  /** Writes changes that are made in any case. If the disk is full, they are in memory only. */
  record(changes: readonly Change[]): void {
    if (this.isBehind) return;
    try {
      this.write(changes);
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      this.fallBehind();
    }
  }

  private write(changes: readonly Change[]): void {
    const { size } = this.journal;
    this.journal.append(changes);
    this.grown += this.journal.size - size;
  }

  /** Notes that the state was changed or replaced without the journal. */
  fallBehind(state = this.state): void {
    this.state = state;
    this.isBehind = true;
    this.journal.stopCompacting();
  }

  /** Writes the changes that the journal lacks, if the disk has room. */
  async catchUp(): Promise<void> {
    if (this.isBehind) await this.rewriting; // it was stopped, and ends in its next turn
    if (this.isBehind) await this.rewrite();
  }

  /** Begins to rewrite a journal that has become long, while the tree goes on. Must be called when all changes in the journal are in memory. */
  shorten(): void {
    if (this.grown > (this.journal.size - this.grown) * growthPart + growthBytes) void this.rewrite();
  }

  /** Rewrites the journal in turns. If the disk refuses that, the old file stays, and `append` or `stable` throw if it lacks anything. */
  private rewrite(): Promise<void> {
    if (this.isEnding) return Promise.resolve();
    if (this.rewriting === undefined) this.grown = 0;
    this.rewriting ??= this.journal
      .compactInTurns(snapshot(this.state))
      .then((isReplaced) => {
        if (isReplaced) this.isBehind = false;
      })
      .catch((error: unknown) => {
        if (systemCode(error) === undefined) throw error;
      })
      .finally(() => {
        this.rewriting = undefined;
      });
    return this.rewriting;
  }

  private compact(): void {
    this.journal.compact(snapshot(this.state));
    this.isBehind = false;
    this.grown = 0;
  }

  async stable(): Promise<void> {
    try {
      await this.journal.stable();
    } catch (error) {
      // The kernel drops lines that it could not write. The whole state is in memory, so it is written to a new file.
      await this.rewrite();
      if (this.isEnding) throw ioError(error);
      await this.journal.stable().catch(() => Promise.reject(ioError(error)));
    }
  }

  /** Must be called before the first wait of whoever closes the journal. Changes can still be appended. */
  end(): void {
    this.isEnding = true;
    this.journal.stopCompacting();
  }

  close(): Promise<void> {
    return this.journal.close();
  }
}
