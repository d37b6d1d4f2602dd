// Keeps the record of one held directory up to date while its path leads to something that may lack files.
import { randomUUID } from 'node:crypto';
import { existsSync, rmSync } from 'node:fs';
import { lstat, readlink, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { errorMessage, systemCode } from '../../../base/errors.ts';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../../../base/files/owner.ts';
import { replaceFile } from '../../../base/files/replace-file.ts';
import type { Log } from '../../../base/log.ts';
import { identityOf } from '../../../vfs/disk/object.ts';
import { outdatedDirectory, stateDirectory } from '../../directory.ts';
import { aclText } from './acl-text.ts';
import { below, type Comparison, compareEntry, differences, orUndefined } from './compare-copy.ts';
import type { HeldDirectory } from './held-directory.ts';
import type { LackingObject, OutdatedRecord } from './outdated.ts';

/** The most objects in a record. Each look for missing disks checks them all. */
const maxLacking = 1000;
/** How long a server that ends goes on comparing. systemd waits for 90 s. */
const lastComparisonMs = 20_000;

export interface RecorderOptions {
  readonly farm: string;
  readonly directory: HeldDirectory;
  /** Selects the names at the top. */
  readonly includes?: Comparison['includes'];
  /** True if an absent directory has lost nothing, since it counts as wiped. */
  readonly mayVanish?: boolean;
  readonly log: Log;
}

export class OutdatedRecorder {
  private readonly options: RecorderOptions;
  /** Several processes may hold one directory, so each record has a name of its own. */
  private readonly file: string;
  /** The last finding at the path, and the first path that it lacks once that is known. */
  private found: { readonly identity: string | undefined; isExamined: boolean; first?: string | undefined } | undefined;

  constructor(options: RecorderOptions) {
    this.options = options;
    this.file = join(outdatedDirectory(options.farm), `${randomUUID()}.json`);
  }

  /** Records a replacement before it is compared, which may take long. Call it after the directory's `isInPlace`. */
  async note(): Promise<void> {
    const { directory, mayVanish } = this.options;
    if (directory.replacement === undefined) return this.forget();
    const now = await orUndefined(stat(directory.path, { bigint: true }));
    const identity = now && `${now.dev} ${identityOf(now)}`;
    if (this.found !== undefined && this.found.identity === identity) return;
    this.found = { identity, isExamined: false };
    if (identity === undefined && mayVanish === true) this.noteComplete();
    else this.write({ lacking: [], isWhole: false });
  }

  /** Records which objects are lacking. */
  async examine(signal: AbortSignal): Promise<void> {
    const { directory, includes } = this.options;
    const { found } = this;
    const comparison = directory.comparison({ includes, signal });
    if (found === undefined || comparison === undefined || directory.replacement?.kind === 'failed') return;
    // Reading both directories again is pointless while the first difference remains.
    if (found.isExamined && (found.first === undefined || (await compareEntry(comparison, found.first)) === 'differs'))
      return;
    const lacking: LackingObject[] = [];
    let isWhole = true;
    for await (const { path, isUnread } of differences(comparison)) {
      const object = isUnread || lacking.length === maxLacking ? undefined : await describe(comparison.original, path);
      isWhole = object !== undefined;
      if (object === undefined || signal.aborted) break;
      lacking.push(object);
    }
    if (signal.aborted || this.found !== found) return;
    found.isExamined = true;
    found.first = lacking[0]?.path;
    if (isWhole && lacking.length === 0) this.remove();
    else this.write({ lacking, isWhole });
  }

  /** Notes that what is at the path can take the directory's place. */
  noteComplete(): void {
    if (this.found !== undefined) this.found = { identity: this.found.identity, isExamined: true };
    this.remove();
  }

  /** Looks at the directory, and records the result. A caller that is about to end gives no signal. */
  async update(signal = AbortSignal.timeout(lastComparisonMs)): Promise<void> {
    await this.options.directory.isInPlace();
    await this.note();
    await this.examine(signal);
  }

  forget(): void {
    if (this.found !== undefined) this.remove();
    this.found = undefined;
  }

  private write(result: Pick<OutdatedRecord, 'lacking' | 'isWhole'>): void {
    const { farm, directory } = this.options;
    // `state` itself may have been replaced. Without a key it is a bare mount point, with which no server starts.
    if (!existsSync(join(stateDirectory(farm), 'key'))) return;
    const record: OutdatedRecord = { path: relative(farm, directory.path), former: directory.identity, ...result };
    this.logFailure(() => {
      makeOwnedDirectory(outdatedDirectory(farm), 0o700);
      replaceFile(this.file, JSON.stringify(record), 0o600);
      chownToDirectoryOwner(this.file, outdatedDirectory(farm));
    });
  }

  private remove(): void {
    this.logFailure(() => rmSync(this.file, { force: true }));
  }

  /** A full or failed `state` must not keep the server from going on with a complete copy. */
  private logFailure(change: () => void): void {
    try {
      change();
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      this.options.log('error', 'disk.unchecked', { error: errorMessage(error) });
    }
  }
}

/** Returns undefined for an object that cannot be read. */
async function describe(directory: string, path: string): Promise<LackingObject | undefined> {
  const found = await orUndefined(lstat(below(directory, path), { bigint: true }));
  if (found === undefined) return undefined;
  const acls = await orUndefined(aclText(below(directory, path), found));
  if (acls === undefined) return undefined;
  const { mode, uid, gid, size, mtimeNs } = found;
  const target = found.isSymbolicLink() ? await orUndefined(readlink(below(directory, path), 'latin1')) : undefined;
  return { path, mode: `${mode}`, uid: `${uid}`, gid: `${gid}`, size: `${size}`, mtimeNs: `${mtimeNs}`, target, acls };
}
