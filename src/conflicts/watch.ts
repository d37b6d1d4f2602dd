// Keeps the conflicts that the status shows. Scans run in another process, or in the command that made a change.
import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { SharedRun } from '../base/disk/shared-run.ts';
import { errorMessage, systemCode } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { imagesDirectory } from '../config/directory.ts';
import { isSameList } from '../overlays/farm-changes.ts';
import { imagesOf } from '../overlays/file-owners.ts';
import type { LiveFarm, Published } from '../overlays/live.ts';
import { nodesWith } from './findings.ts';
import { comparedFiles, comparedSettings } from './scan/base-stamps.ts';
import type { ScanRequest } from './scan/current.ts';
import { parseRecord, recordPath, type ScanHead } from './scan/record.ts';
import type { ScanSources } from './scan/scan.ts';
import { identityStamp, statStamp, treesDirectory } from './scan/stamps.ts';
import { type ConflictSummary, noConflicts } from './summary.ts';

const pollIntervalMs = 2000;

/** Running nodes write all the time, so their trees are looked at only this often. */
const treeCheckIntervalMs = 60_000;

/** A scan of so many trees is short enough for a command to wait for. */
const maxAwaitedTrees = 100;

/** Runs `scanForConflicts` in another process. */
type ScanApart = (request: ScanRequest, signal: AbortSignal) => Promise<ScanHead>;

/** All of a farm that can begin or end a conflict. */
interface ComparedParts {
  readonly settings: string;
  readonly files: Published['overlay'];
}

function comparedParts({ farm, overlay }: Published): ComparedParts {
  return {
    settings: JSON.stringify(farm.nodes.map((node) => comparedSettings(farm, node))),
    files: comparedFiles(overlay),
  };
}

export class ConflictWatch {
  private readonly live: LiveFarm;
  private readonly sources: ScanSources;
  private readonly scanApart: ScanApart;
  private readonly log: Log;
  private readonly scans = new SharedRun(() => this.scan().catch((error: unknown) => this.logError(error)));
  private readonly polls = new SharedRun(() => this.poll().catch((error: unknown) => this.logError(error)));
  private readonly shutdown = new AbortController();
  private head: ScanHead | undefined;
  /** The record's file and the images' current versions at the last poll. */
  private seen: { readonly record: string; readonly versions: string } | undefined;
  /** The `waitingJournals` at the last poll. */
  private seenWaiting = '';
  /** Undefined if the next published farm needs a scan in any case. */
  private compared: ComparedParts | undefined;
  private checksAllTrees = false;
  /** Resolves when the last change of images or overlays is scanned. */
  private changeScanned: Promise<void> = Promise.resolve();
  private treeCount = 0;
  private treesCheckedAt = performance.now();
  private lastError: string | undefined;
  private timer: NodeJS.Timeout | undefined;

  constructor(
    live: LiveFarm,
    { directory, builtinOverlays, programFiles, accounts }: ScanSources,
    scanApart: ScanApart,
    log: Log,
  ) {
    this.scanApart = scanApart;
    this.live = live;
    this.sources = { directory, builtinOverlays, programFiles, ...(accounts !== undefined && { accounts }) };
    this.log = log;
  }

  get summary(): ConflictSummary {
    return this.head?.summary ?? noConflicts;
  }

  start(): void {
    this.compared = comparedParts(this.live.published);
    this.live.onPublish((published) => {
      const before = this.lastError === undefined ? this.compared : undefined;
      this.compared = comparedParts(published);
      if (before?.settings !== this.compared.settings || !isSameList(before.files, this.compared.files))
        this.scanChange(true);
    });
    this.timer = setInterval(() => this.polls.schedule(), pollIntervalMs).unref();
    this.checksAllTrees = true;
    this.polls.schedule();
  }

  /** Resolves once `summary` has what commands have found, and in a small farm also what was changed by hand. */
  async caughtUp(): Promise<void> {
    this.polls.schedule();
    await this.polls.done;
    if (this.treeCount <= maxAwaitedTrees) await this.changeScanned;
  }

  /** `isPublished` has the overlays rendered, since they also depend on files without a stamp, such as /etc/passwd. */
  private scanChange(isPublished: boolean): void {
    this.checksAllTrees ||= isPublished;
    this.scans.schedule();
    this.changeScanned = this.scans.done;
  }

  private async poll(): Promise<void> {
    const { directory, published } = this.live;
    const links = imagesOf(published.farm.nodes).map((name) => join(imagesDirectory(directory), name, 'current'));
    const [record, trees, ...versions] = await Promise.all([
      stat(recordPath(directory)).then(statStamp, () => ''),
      stat(treesDirectory(directory)).then(statStamp, () => ''),
      ...links.map((link) => readlink(link).catch(errorMessage)),
    ]);
    const before = this.seen;
    this.seen = { record, versions: versions.join() };
    if (record !== '' && record !== before?.record) this.take(parseRecord(await readFile(recordPath(directory)))?.head);
    const waiting = await this.waitingJournals();
    const mayHaveBooted = waiting !== '' && waiting !== this.seenWaiting;
    this.seenWaiting = waiting;
    if (this.seen.versions !== before?.versions || mayHaveBooted) {
      await this.countTrees();
      this.scanChange(false);
    } else if (performance.now() - this.treesCheckedAt > treeCheckIntervalMs) {
      this.treesCheckedAt = performance.now();
      if (this.head?.trees !== trees || this.head.watched.length > 0 || this.lastError !== undefined)
        this.scans.schedule();
    }
  }

  /** Changes when a boot carries out a revert, after which the status must not ask for another restart. */
  private async waitingJournals(): Promise<string> {
    const trees = treesDirectory(this.live.directory);
    const stamps = nodesWith(this.summary, ['waiting']).map((node) =>
      stat(join(trees, node, 'journal')).then(identityStamp, errorMessage),
    );
    return (await Promise.all(stamps)).join();
  }

  private async countTrees(): Promise<void> {
    this.treeCount = (await readdir(treesDirectory(this.live.directory)).catch(unlessAbsent))?.length ?? 0;
  }

  private async scan(): Promise<void> {
    await this.countTrees();
    const { signal } = this.shutdown;
    // A farm.yaml that the server has rejected is reported already, and its correction is published.
    if (this.live.isRejected) this.compared = undefined;
    if (signal.aborted || this.live.isRejected || (this.treeCount === 0 && this.head === undefined)) return;
    const rescan = this.checksAllTrees ? 'written' : 'watched';
    this.checksAllTrees = false;
    this.take(await this.scanApart({ ...this.sources, rescan, serverPid: process.pid }, signal));
    this.lastError = undefined;
  }

  /** A scan that began earlier may end later. A time in the future is from before the clock was set back. */
  private take(head: ScanHead | undefined): void {
    const { startedAt = 0 } = this.head ?? {};
    if (head !== undefined && (head.startedAt >= startedAt || startedAt > Date.now())) this.head = head;
  }

  private logError(cause: unknown): void {
    const error = errorMessage(cause);
    if (error !== this.lastError && !this.shutdown.signal.aborted) this.log('warn', 'conflicts.unchecked', { error });
    this.lastError = error;
  }

  close(): void {
    clearInterval(this.timer);
    this.shutdown.abort();
  }
}

function unlessAbsent(error: unknown): undefined {
  if (systemCode(error) !== 'ENOENT') throw error;
  return undefined;
}
