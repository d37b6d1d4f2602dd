// Makes the keys, users, hosts and mounts of farm.yaml hold in a node's root, whatever the node has written
// (docs/decisions/overlays.md).
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { runCooperatively } from '../../base/steps.ts';
import { type BaseObject, firstOverlayId } from '../../tree/base.ts';
import type { PrivateStore } from '../../tree/private/private-store.ts';
import { readingText } from '../../tree/text-content.ts';
import { TreeError } from '../../tree/tree.ts';
import type { Farm } from '../config/farm.ts';
import { type GivenLines, linesGivenTo, readGivenLines } from './given-lines.ts';
import { type LineRule, lineRules, rootKeysPath } from './line-rules.ts';
import { accountChecks } from './local-accounts.ts';
import { linesOf, mergeLines, textOf, trimmedLines, withLinesDisabled } from './merge-lines.ts';
import { isUntouched, NodeFiles, type OwnText, type Place } from './node-files.ts';
import { type Notice, storeNotices } from './notices.ts';
import { changedOwnedFiles, isOwned } from './owned-files.ts';
import { type AccountFile, missingAccounts, systemAccountFiles } from './system-accounts.ts';

/** sshd reads these too, so a revoked key must leave them. */
const otherRootKeys = ['root/.ssh/authorized_keys2', 'etc/ssh/authorized_keys.d/root'];
const unconfirmedPath = `${rootKeysPath}.unconfirmed`;

/** Nothing else in these is moved or removed, since PAM's jumps count lines. */
const pamLines = ['auth', 'password'].flatMap((type) =>
  [`common-${type}`, 'system-auth', 'password-auth'].map(
    (name) => [`etc/pam.d/${name}`, `${type} include farm-${type}`] as const,
  ),
);

const maxAttempts = 3;
const maxNamed = 10;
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

/** Returns undefined for a file of the image, and for one that is too large to be held in memory. */
function overlayText(below: BaseObject | undefined): string | undefined {
  return below?.origin !== undefined && below.content?.kind === 'bytes'
    ? below.content.bytes.toString('latin1')
    : undefined;
}

/** One reading of the record serves all nodes, until the farm is published again. */
const records = new WeakMap<Farm, Promise<GivenLines>>();

/** What was last stored for each open tree, so that one without notices needs no disk. */
const storedNotices = new WeakMap<PrivateStore, readonly Notice[]>();

/** Writes nothing to a tree that has not touched these files. Never rejects: a file that fails is logged. */
export async function enforceManagedFiles(farm: Farm, store: PrivateStore, clock: Clock, log: Log): Promise<void> {
  const node = store.root.client.host;
  const notices = await new Enforcement(farm, new NodeFiles(store, clock), log).run();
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
  private readonly notices: Notice[] = [];

  constructor(farm: Farm, files: NodeFiles, log: Log) {
    this.farm = farm;
    this.files = files;
    this.log = log;
    this.node = files.client.host;
  }

  /** Returns what is left for the administrator to do. */
  async run(): Promise<readonly Notice[]> {
    for (const [path, rule] of lineRules) {
      for (const each of path === rootKeysPath ? [path, ...otherRootKeys] : [path])
        await this.attempt(each, () => this.merge(this.files.at(each), path, rule));
    }
    await this.attempt('etc/userdb', async () => this.reclaim(await changedOwnedFiles(this.files, this.farm)));
    for (const [path, line] of pamLines) await this.attempt(path, () => this.prepend(this.files.at(path), line));
    await this.attempt('etc/passwd', () => this.addSystemAccounts());
    for (const path of accountChecks.keys()) await this.attempt(path, () => this.checkAccounts(path));
    if ((this.files.at(unconfirmedPath).seen?.size ?? 0) > 0) this.notices.push(unconfirmedNotice);
    return this.notices;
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

  /** `source` is the path under which the farm gives these lines. */
  private async merge(place: Place, source: string, rule: LineRule): Promise<void> {
    const given = overlayText(place.below);
    if (isUntouched(place)) return given === undefined ? undefined : this.adoptHiddenCopy(place, source, rule);
    // Where the image has the file, a node's copy is an ordinary conflict, except for the access that it gives.
    if (given === undefined && place.below !== undefined && !rule.grantsAccess) return;
    const copy = await this.files.ownText(place);
    if (copy !== undefined) return this.mergeCopy(place, copy, source, rule);
    if (given !== undefined || (place.seen !== undefined && (await this.formerLines(source)).size > 0))
      await this.reclaim([place.path]);
  }

  /** Writes the farm's lines and those of `copy` to `place`. */
  private async mergeCopy(place: Place, copy: OwnText, source: string, rule: LineRule): Promise<void> {
    const given = overlayText(place.below);
    const stamp = copy.object.atime.nanoseconds;
    const merged = mergeLines(rule, { text: copy.text, stamp }, given ?? '', await this.formerLines(source));
    if (merged.text === (isUntouched(place) ? given : copy.text)) return;
    try {
      await this.keepUnconfirmed(merged.unconfirmed);
      await this.files.rewrite(place, merged.text, given === undefined ? undefined : place.below?.atime);
    } catch (error) {
      // Revocation must not depend on free space.
      if (rule.grantsAccess) await this.files.overwrite(copy, withLinesDisabled(copy.text, merged.text));
      throw error;
    }
    const fields = { node: this.node, path: `/${place.path}`, overridden: merged.overridden.length };
    this.log(merged.overridden.length > 0 ? 'warn' : 'info', 'private.merged', fields);
  }

  private async keepUnconfirmed(keys: readonly string[]): Promise<void> {
    if (keys.length === 0) return;
    const place = this.files.at(unconfirmedPath);
    const earlier = await this.files.ownText(place);
    const text = textOf([...new Set([...linesOf(earlier?.text ?? ''), ...keys])]);
    await (earlier === undefined ? this.files.create(place.path, text) : this.files.rewrite(place, text));
  }

  /** A node's first mount gives it a tagged fstab, which would hide the lines that it has added to the plain one. */
  private async adoptHiddenCopy(place: Place, source: string, rule: LineRule): Promise<void> {
    const plain = this.files.at(`${place.path}$$$$`);
    const hidden = await this.files.ownText(plain);
    if (hidden === undefined) return;
    await this.mergeCopy(place, hidden, source, rule);
    await this.files.setAside([plain.path]);
  }

  /** Without the record, there is still what the copy itself tells. */
  private async formerLines(path: string): Promise<ReadonlySet<string>> {
    const record =
      records.get(this.farm) ??
      readGivenLines(this.farm.directory).catch((error: unknown): GivenLines => {
        records.delete(this.farm);
        this.logFailure(path, error);
        return new Map();
      });
    records.set(this.farm, record);
    return linesGivenTo(await record, path, this.files.client);
  }

  private async reclaim(paths: readonly string[]): Promise<void> {
    if (paths.length === 0) return;
    const restored = await this.files.setAside(paths);
    const shown = paths.slice(0, maxNamed).map((path) => `/${path}`);
    const fields = { node: this.node, count: paths.length, paths: shown.join(' '), directory: restored.keptIn };
    this.log('warn', 'private.reclaimed', fields);
  }

  private async prepend(place: Place, line: string): Promise<void> {
    const copy = await this.files.ownText(place);
    if (copy === undefined || !trimmedLines(overlayText(place.below) ?? '').includes(line)) return;
    if (trimmedLines(copy.text).some((other) => other.replace(/\s+/g, ' ') === line)) return;
    await this.files.rewrite(place, `${line}\n${copy.text}`);
    this.log('info', 'private.merged', { node: this.node, path: `/${place.path}`, overridden: 0 });
  }

  /** Only the node's own copies can lack an account. A file that it has deleted stays so. */
  private async addSystemAccounts(): Promise<void> {
    const places = systemAccountFiles.map((file) => [file, this.files.at(file)] as const);
    if (places.every(([, place]) => isUntouched(place))) return;
    const [ofImage, ofNode] = [new Map<AccountFile, string>(), new Map<AccountFile, string>()];
    for (const [file, place] of places) {
      const given = await runCooperatively(readingText(place.below?.content, place.below?.size));
      const seen = isUntouched(place) ? given : (await this.files.ownText(place))?.text;
      ofImage.set(file, given);
      if (seen !== undefined) ofNode.set(file, seen);
    }
    const { lines, blocked } = missingAccounts(ofImage, ofNode);
    for (const [file, place] of places) {
      const added = lines.get(file);
      if (added === undefined) continue;
      await this.files.rewrite(place, textOf([...linesOf(ofNode.get(file) ?? ''), ...added]));
      this.log('info', 'private.merged', { node: this.node, path: `/${file}`, overridden: 0 });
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

const unconfirmedNotice: Notice = {
  message: `root's keys in /${unconfirmedPath} are disabled, because farm cannot tell whether they were revoked`,
  hint: `on the node, move the keys that you still want to /${rootKeysPath}, and delete that file`,
};
