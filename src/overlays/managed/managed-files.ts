// Makes the keys, users, hosts and mounts of farm.yaml hold in a node's root, whatever the node has written
// (src/overlays/managed/README.md).
import { setTimeout as delay } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { Farm } from '../../config/farm.ts';
import { type BaseObject, firstOverlayId } from '../../vfs/base.ts';
import type { PrivateStore } from '../../vfs/private/private-store.ts';
import { TreeError } from '../../vfs/tree.ts';
import { correctionNotices } from './correction-notices.ts';
import { type GivenLines, givenNames, linesGivenAs, readGivenLines } from './given-lines.ts';
import { markKeyReader, unmarkKeyReader } from './key-readers.ts';
import { type GivenEntry, type LastGiven, readLastGiven, storeLastGiven } from './last-given.ts';
import { correctLineFile } from './line-files.ts';
import { type LineRule, lineRules } from './line-rules.ts';
import { accountChecks } from './local-accounts.ts';
import { linesOf, textOf, trimmedLines } from './merge-lines.ts';
import { isUntouched, NodeFiles, overlayText } from './node-files.ts';
import { type Notice, storeNotices } from './notices.ts';
import { changedOwnedFiles, isOwned } from './owned-files.ts';
import { checkRootAccess } from './root-access.ts';
import { homeKeysPath, lacksSshKeys } from './root-keys.ts';
import {
  type AccountFile,
  type BootChange,
  followBootChange,
  missingAccounts,
  systemAccountFiles,
  systemNames,
} from './system-accounts.ts';

/** Nothing else in these is moved or removed, since PAM's jumps count lines. */
const pamLines = ['auth', 'password'].flatMap((type) =>
  [`common-${type}`, 'system-auth', 'password-auth'].map(
    (name) => [`etc/pam.d/${name}`, `${type} include farm-${type}`] as const,
  ),
);

const maxAttempts = 3;
const maxNamed = 10;
/** A node must be able to read its root while the disk is frozen, so it does not wait longer for farm's own records. */
const maxWriteWaitMs = 1000;
const diskHint = "check the server's disk; farm tries again when the node boots or farm.yaml is saved";

/** Returns true if the base's changes at `path` reach a node that has changed it too. */
export function isManaged(path: string, below: BaseObject | undefined): boolean {
  if (below === undefined) return lineRules.has(path) || isOwned(path, true);
  // A directory that only the overlays have, such as /root/.ssh, changes with the files in it.
  if (below.directory !== undefined) {
    const inside = [...below.directory.raw.keys()].map((name) => `${path}/${name.split('$$')[0]}`);
    return below.id >= firstOverlayId && inside.every((each) => isManaged(each, undefined));
  }
  return (lineRules.has(path) && overlayText(below) !== undefined) || isOwned(path, below.origin !== undefined);
}

/** One reading of the record serves all nodes, until the farm is published again. */
const records = new WeakMap<Farm, Promise<GivenLines | undefined>>();

/** What was last stored for each open tree, so that one without notices needs no disk. */
const storedNotices = new WeakMap<PrivateStore, readonly Notice[]>();

export interface EnforceOptions {
  /** The node has nothing in its cache, and its sshd has yet to start. */
  readonly isBoot: boolean;
  readonly bootChange?: BootChange | undefined;
  /** Has the overlays rendered again, since the node now needs the keys in root's home. */
  readonly renderAgain: () => void;
  /** Tells that the node no longer needs the keys there. */
  readonly onKeyReader: (node: string) => void;
}

/**
 * Changes nothing in a root that has not touched these files. Never rejects: a file that fails is logged.
 */
export async function enforceManagedFiles(
  farm: Farm,
  store: PrivateStore,
  clock: Clock,
  log: Log,
  options: EnforceOptions,
): Promise<void> {
  const node = store.root.client.host;
  const notices = await new Enforcement(farm, new NodeFiles(store, clock), log, options).run();
  if (isDeepStrictEqual(notices, storedNotices.get(store))) return;
  for (const { message, hint } of notices) log('warn', 'private.notice', { node, notice: message, hint });
  try {
    await storeNotices(farm.directory, node, notices);
    storedNotices.set(store, notices);
  } catch (error) {
    log('error', 'private.unmanaged', { node, error: errorMessage(error), hint: diskHint });
  }
}

class Enforcement {
  private readonly farm: Farm;
  private readonly files: NodeFiles;
  private readonly log: Log;
  private readonly node: string;
  private readonly isBoot: boolean;
  private readonly bootChange: BootChange | undefined;
  private readonly renderAgain: () => void;
  private readonly onKeyReader: (node: string) => void;
  private readonly notices: Notice[] = [];
  private readonly writes: Promise<void>[] = [];
  private last: LastGiven = new Map();
  /** A file that could not be corrected keeps its entry of `last`. */
  private next = new Map<string, GivenEntry>();

  constructor(
    farm: Farm,
    files: NodeFiles,
    log: Log,
    { isBoot, bootChange, renderAgain, onKeyReader }: EnforceOptions,
  ) {
    this.farm = farm;
    this.files = files;
    this.log = log;
    this.node = files.client.host;
    this.isBoot = isBoot;
    this.bootChange = bootChange;
    this.renderAgain = renderAgain;
    this.onKeyReader = onKeyReader;
  }

  /** Returns what is left for the administrator to do. */
  async run(): Promise<readonly Notice[]> {
    const { farm, files, node, bootChange } = this;
    let stored: LastGiven = new Map();
    await this.attempt('etc', async () => {
      stored = await readLastGiven(farm.directory, node);
      this.last = bootChange === undefined ? stored : followBootChange(stored, bootChange);
      this.next = new Map(this.last);
    });
    for (const [path, rule] of lineRules) await this.attempt(path, () => this.merge(path, rule));
    await this.attempt('etc/userdb', async () => this.reclaim(await changedOwnedFiles(files, farm)));
    for (const [path, line] of pamLines) await this.attempt(path, () => this.prepend(path, line));
    await this.attempt('etc/passwd', () => this.addSystemAccounts());
    for (const path of accountChecks.keys()) await this.attempt(path, () => this.checkAccounts(path));
    await this.attempt('etc/ssh', () => this.checkRootAccess());
    await this.attempt('etc', async () => {
      this.notices.push(...(await correctionNotices(files)));
      if (!isDeepStrictEqual(this.next, stored)) this.store(() => storeLastGiven(farm.directory, node, this.next));
    });
    await Promise.race([Promise.all(this.writes), delay(maxWriteWaitMs, undefined, { ref: false })]);
    return [...this.notices];
  }

  private store(write: () => Promise<void>): void {
    this.writes.push(this.attempt('etc', () => this.files.besideTree(write), 1));
  }

  private async attempt(path: string, step: () => Promise<void>, attemptsLeft = maxAttempts): Promise<void> {
    try {
      await step();
    } catch (error) {
      if (error instanceof TreeError && error.code === 'AGAIN' && attemptsLeft > 1)
        return this.attempt(path, step, attemptsLeft - 1);
      const hint = this.logFailure(path, error);
      this.notices.push({ message: `/${path} could not be made to follow farm.yaml: ${errorMessage(error)}`, hint });
    }
  }

  /** Returns the hint. */
  private logFailure(path: string, error: unknown): string {
    const hint = (error instanceof FarmError ? error.hint : undefined) ?? diskHint;
    this.log('error', 'private.unmanaged', { node: this.node, path: `/${path}`, error: errorMessage(error), hint });
    return hint;
  }

  private async merge(path: string, rule: LineRule): Promise<void> {
    const { files, log, isBoot } = this;
    const context = { files, log, isBoot, record: await this.record(), reclaim: (one: string) => this.reclaim([one]) };
    const entry = await correctLineFile(context, path, rule, this.last.get(path));
    if (entry !== undefined) this.next.set(path, entry);
  }

  /** Returns undefined if the record cannot be read, which doctor reports. */
  private record(): Promise<GivenLines | undefined> {
    const record =
      records.get(this.farm) ??
      readGivenLines(this.farm.directory).catch((error: unknown) => {
        records.delete(this.farm);
        this.logFailure(homeKeysPath, error);
        return undefined;
      });
    records.set(this.farm, record);
    return record;
  }

  private async checkRootAccess(): Promise<void> {
    const record = (await this.record()) ?? new Map();
    const former = linesGivenAs(record, givenNames(record, homeKeysPath, this.files.client));
    const { readsFarmKeys, notices } = await checkRootAccess(this.files, former);
    this.notices.push(...notices);
    if (!readsFarmKeys) this.store(() => this.bringKeysHome());
    else if (this.isBoot) this.store(() => this.becomeKeyReader());
  }

  private async becomeKeyReader(): Promise<void> {
    await markKeyReader(this.farm.directory, this.node);
    this.onKeyReader(this.node);
  }

  /**
   * A lost mark asks for a rendering even while the keys are there, since one that has seen the mark may be about to
   * remove them. The pass that follows finds no mark and is no boot, so it never asks for another.
   */
  private async bringKeysHome(): Promise<void> {
    const wasReader = await unmarkKeyReader(this.farm.directory, this.node);
    const given = overlayText(this.files.at(homeKeysPath).below) ?? '';
    if (wasReader || (this.isBoot && lacksSshKeys(given))) this.renderAgain();
  }

  private async reclaim(paths: readonly string[]): Promise<void> {
    if (paths.length === 0) return;
    const restored = await this.files.setAside(paths, true);
    const shown = paths.slice(0, maxNamed).map((path) => `/${path}`);
    const fields = { node: this.node, count: paths.length, paths: shown.join(' '), directory: restored.keptIn };
    this.log('warn', 'private.reclaimed', fields);
  }

  private async prepend(path: string, line: string): Promise<void> {
    const place = this.files.at(path);
    const isGiven = trimmedLines(overlayText(place.below) ?? '').includes(line);
    const copy = isGiven ? await this.files.ownText(place) : undefined;
    const key = `${path}: ${line}`;
    if (copy !== undefined && !trimmedLines(copy.text).some((other) => other.replace(/\s+/g, ' ') === line)) {
      // The node has had this line, and so has removed it.
      if (this.last.has(key)) await this.files.keep(place, copy.text, true);
      await this.files.rewrite(place, `${line}\n${copy.text}`);
      this.log('info', 'private.merged', { node: this.node, path: `/${place.path}`, overridden: 0 });
    }
    if (isGiven) this.next.set(key, { path: key, given: [] });
    else this.next.delete(key);
  }

  /**
   * Adds the accounts that the image has gained since the last pass. Without a record none counts as new, since the
   * node may have deleted it; the file is then a conflict if the image has changed.
   */
  private async addSystemAccounts(): Promise<void> {
    const places = systemAccountFiles.map((file) => [file, this.files.at(file)] as const);
    const ofImage = new Map<AccountFile, string>();
    const ofNode = new Map<AccountFile, string>();
    for (const [file, place] of places) {
      const given = await this.files.baseText(place);
      const seen = isUntouched(place) ? given : (await this.files.ownText(place))?.text;
      ofImage.set(file, given);
      if (seen !== undefined) ofNode.set(file, seen);
    }
    const isNew = (file: AccountFile, name: string) => this.last.get(file)?.given.includes(name) === false;
    const { lines, blocked } = missingAccounts(ofImage, ofNode, isNew);
    for (const [file, place] of places) {
      const added = lines.get(file);
      if (added !== undefined) {
        await this.files.rewrite(place, textOf([...linesOf(ofNode.get(file) ?? ''), ...added]));
        this.log('info', 'private.merged', { node: this.node, path: `/${file}`, overridden: 0 });
      }
      const names = systemNames(ofImage.get(file) ?? '', file);
      // A deleted account stays known through images that lack it, and a blocked one stays new.
      const last = this.last.get(file);
      const had = [...(last?.given ?? []), ...names.filter((name) => !blocked.includes(name))];
      this.next.set(file, { ...last, path: file, given: isUntouched(place) ? names : [...new Set(had)] });
    }
    if (blocked.length > 0) this.notices.push(blockedNotice(blocked));
  }

  private async checkAccounts(path: string): Promise<void> {
    const { users } = this.farm;
    const copy = users.length === 0 ? undefined : await this.files.ownText(this.files.at(path));
    const found = (copy && accountChecks.get(path)?.(copy.text, users)) ?? [];
    const hint = `correct it on the node and restart that, or discard it with: farm private revert NODE /${path}`;
    for (const message of found.slice(0, maxNamed))
      this.notices.push({ message: `the node's own /${path} ${message}`, hint });
  }
}

function blockedNotice(names: readonly string[]): Notice {
  return {
    message: `the image's system accounts or groups ${names.slice(0, maxNamed).join(', ')} are missing, because the node has given their ids to others`,
    hint: `discard the node's own accounts with: farm private revert NODE /${systemAccountFiles.join(' /')}`,
  };
}
