// Keeps the overlay files of a running `root: ram` up to date. README.md has the rules.
import { mkdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { errorMessage, hasCode } from '../../base/errors.ts';
import { replaceFileUnsynced } from '../../base/files/replace-file.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, objectParser, optional, text } from '../../base/json/schemas.ts';
import type { Log } from '../../base/log.ts';
import { acceptedText, requestText } from '../../base/network/http-request.ts';
import {
  contentDigest,
  decryptMessage,
  encryptMessage,
  listingPath,
  maxReportedLength,
  maxReportedPaths,
  maxRequestedBytes,
  maxRequestedFiles,
  type OverlayEntry,
  type OverlayListing,
  type OverlayReply,
  overlayUpdatePath,
  readListing,
  readOverlayReply,
  updatedListing,
} from '../../cluster/messages/server/overlay.ts';
import { atPlace, type FileCopy, readPlace, writePlace } from './files.ts';
import { type Change, changesBetween, judgeChange, type Verdict } from './plan.ts';

/** Where the node's own versions of replaced files are saved. */
const replacedDirectory = 'var/lib/farm/replaced';
/** Files are in base64 twice, and a listing may be longer than they are. */
const limits = { timeoutMs: 60_000, maxResponseLength: 8 * maxRequestedBytes };

/** The digest of a root that has followed a listing only in part. It fits none, so the server lists the files again. */
const unfinishedDigest = '0'.repeat(64);

/** The agent's additions to the stored listing. */
const readNotes = objectParser(() => ({
  kept: optional(anyList(text)),
  replaced: optional(anyList(text)),
  large: optional(anyList(text)),
}));

export interface FollowerOptions {
  readonly server: string;
  readonly port: number;
  readonly key: () => Buffer;
  /** `/`, except in tests. */
  readonly root: string;
  /** The directory at which the image alone is mounted. */
  readonly image: string;
  readonly log: Log;
}

export class OverlayFollower {
  private readonly options: FollowerOptions;
  /** For a kept file, this has the entry from which the node's version stems. */
  private given: OverlayListing;
  /** The server's last listing. A restarted agent lacks it, since `given` may differ from it. */
  private listed: OverlayListing | undefined;
  private kept: readonly string[];
  private replaced: readonly string[];
  private large: readonly string[];
  private failure: string | undefined;

  /** Throws if the root has no readable listing. */
  constructor(options: FollowerOptions) {
    this.options = options;
    const stored = readFileSync(join(options.root, listingPath), 'utf8');
    const { kept, replaced = [], large = [] } = readJson(stored, readNotes);
    this.given = readJson(stored, readListing);
    // A listing without notes is as overlay.tar has brought it.
    this.listed = kept === undefined ? this.given : undefined;
    this.kept = kept ?? [];
    this.replaced = replaced;
    this.large = large;
  }

  /** Asks the server once, and applies what has changed. A failure is logged, and the next call tries again. */
  async update(): Promise<void> {
    try {
      const reply = await this.ask(this.given.digest);
      const listing = updatedListing(this.listed, reply);
      this.listed = listing ?? this.listed;
      if (listing !== undefined) await this.follow(listing);
      this.failure = undefined;
    } catch (error) {
      const reason = errorMessage(error).slice(0, maxReportedLength);
      if (reason !== this.failure) this.options.log('warn', 'overlay.unfollowed', { reason });
      this.failure = reason;
    }
  }

  private async follow(listing: OverlayListing): Promise<void> {
    const { root, log } = this.options;
    const mounts = mountPointsBelow(root);
    // A mount hides the overlay's file, as on an NFS root. Writing there would change a shared path or a disk.
    const visible = changesBetween(this.given.entries, listing).filter(
      ({ path }) => !mounts.some((mount) => `${path}/`.startsWith(`${mount}/`)),
    );
    const isLarge = ({ wanted }: Change): boolean => (wanted?.size ?? 0) > maxRequestedBytes;
    const changes = visible.filter((change) => !isLarge(change));
    const contents = await this.fetchContents(listing, changes);
    if (contents === undefined) return;
    const entries = new Map(this.given.entries.map((entry) => [entry.path, entry]));
    const kept: string[] = [];
    const failures: string[] = [];
    for (const change of changes) {
      const { path, wanted } = change;
      try {
        if (this.apply(change, contents.get(path)) === 'keep') kept.push(path);
        else if (wanted === undefined) entries.delete(path);
        else entries.set(path, wanted);
      } catch (error) {
        failures.push(`/${path}: ${errorMessage(error)}`);
      }
    }
    const digest = failures.length === 0 ? listing.digest : unfinishedDigest;
    this.given = { version: this.given.version, digest, entries: [...entries.values()] };
    this.kept = kept;
    this.large = visible.filter(isLarge).map(({ path }) => path);
    const { replaced, large } = this;
    try {
      replaceFileUnsynced(join(root, listingPath), JSON.stringify({ ...this.given, kept, replaced, large }));
    } catch (error) {
      // A full root refuses the listing too, which must not hide the file that has not arrived.
      failures.push(`/${listingPath}: ${errorMessage(error)}`);
    }
    if (failures[0] !== undefined) throw new Error(failures[0]);
    log('info', 'overlay.followed', { files: changes.length - kept.length, kept: shortened(kept) });
  }

  private apply(change: Change, bytes: Buffer | undefined): Verdict {
    const { path, wanted } = change;
    const inImage = atPlace(this.options.image, path, readPlace) ?? { state: undefined };
    const target = wanted === undefined ? inImage : { state: wanted, bytes };
    const verdict = atPlace(this.options.root, path, (place) => {
      const current = readPlace(place);
      const verdict = judgeChange(change, current.state, inImage.state);
      if (verdict === 'done' || verdict === 'keep') return verdict;
      if (verdict === 'replace' && current.state !== undefined) this.save(path, current);
      try {
        writePlace(place, target);
        return verdict;
      } catch (error) {
        if (!hasCode(error, ['ENOTEMPTY'])) throw error;
        // A directory stays for the files that the node has put there.
        return target.state === undefined ? 'done' : 'keep';
      }
    });
    return verdict ?? (target.state === undefined ? 'done' : 'keep');
  }

  private save(path: string, copy: FileCopy): void {
    const { root, log } = this.options;
    const savedPath = `${replacedDirectory}/${path}`;
    mkdirSync(Buffer.from(dirname(join(root, savedPath)), 'latin1'), { recursive: true, mode: 0o700 });
    const isSaved = atPlace(root, savedPath, (place) => {
      writePlace(place, copy);
      return true;
    });
    if (isSaved !== true) throw new Error(`/${replacedDirectory} is behind a symlink`);
    this.replaced = [...new Set([...this.replaced, path])];
    log('warn', 'overlay.replaced', { file: `/${path}`, copy: `/${savedPath}` });
  }

  /** Returns the new contents by path, or undefined if the listing has changed again meanwhile. */
  private async fetchContents(
    listing: OverlayListing,
    changes: readonly Change[],
  ): Promise<ReadonlyMap<string, Buffer> | undefined> {
    const paths = new Set(changes.map(({ path }) => path));
    const files = [...listing.entries.entries()].filter(([, { path, kind }]) => kind === 'file' && paths.has(path));
    const contents = new Map<string, Buffer>();
    for (const batch of inBatches(files)) {
      const reply = await this.ask(
        listing.digest,
        batch.map(([index]) => index),
      );
      for (const [position, [, { path, content }]] of batch.entries()) {
        const encoded = reply.files?.[position];
        if (encoded === undefined) return undefined;
        const bytes = Buffer.from(encoded, 'base64');
        if (contentDigest(bytes) !== content) {
          this.listed = undefined;
          throw new Error(`the server has sent another /${path} than it has listed`);
        }
        contents.set(path, bytes);
      }
    }
    return contents;
  }

  private async ask(digest: string, files?: readonly number[]): Promise<OverlayReply> {
    const { server: host, port } = this.options;
    const key = this.options.key();
    const notes = {
      kept: shortened(this.kept),
      replaced: shortened(this.replaced),
      large: shortened(this.large),
      failure: this.failure,
    };
    const body = encryptMessage(key, { version: this.given.version, digest, known: this.listed?.digest, files, notes });
    const response = await requestText({ host, port, method: 'POST', path: overlayUpdatePath, body, ...limits });
    const reply = decryptMessage(key, acceptedText(response), body);
    if (reply === undefined) throw new Error("the reply is not the server's answer to this request");
    return readJson(reply, readOverlayReply);
  }
}

type IndexedEntry = readonly [index: number, entry: OverlayEntry];

/** Divides files among requests, within the limits of one. */
function inBatches(files: readonly IndexedEntry[]): readonly (readonly IndexedEntry[])[] {
  const batches: { readonly files: IndexedEntry[]; bytes: number }[] = [];
  for (const file of files) {
    const [, { size }] = file;
    const last = batches.at(-1);
    if (last !== undefined && last.files.length < maxRequestedFiles && last.bytes + size <= maxRequestedBytes) {
      last.files.push(file);
      last.bytes += size;
    } else batches.push({ files: [file], bytes: size });
  }
  return batches.map((batch) => batch.files);
}

function shortened(paths: readonly string[]): readonly string[] {
  return paths.slice(0, maxReportedPaths).map((path) => `/${path}`.slice(0, maxReportedLength));
}

/** Returns them relative to `root`, from proc_pid_mountinfo(5), which writes spaces in octal. */
function mountPointsBelow(root: string): readonly string[] {
  return readFileSync('/proc/self/mountinfo', 'latin1')
    .split('\n')
    .flatMap((line) => line.split(' ')[4] ?? [])
    .map((path) => path.replace(/\\([0-7]{3})/g, (_, octal: string) => String.fromCharCode(Number.parseInt(octal, 8))))
    .map((path) => relative(root, path))
    .filter((path) => path !== '' && !`${path}/`.startsWith('../'));
}
