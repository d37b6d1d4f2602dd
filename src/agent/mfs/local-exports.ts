// Exports this node's files over NFS, with one tree per mount.
import { lstatSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError, systemCode, unlessGone } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { ExportView, NfsExports } from '../../protocols/nfs/exports.ts';
import type { HandleFields } from '../../protocols/nfs/handles.ts';
import type { DiskTree } from '../../vfs/disk/disk-tree.ts';
import { type Identity, inodeIn } from '../../vfs/disk/object.ts';
import { openDiskTree } from '../../vfs/disk/open-disk-tree.ts';
import { LiveTree } from '../../vfs/live-tree.ts';
import { type Name, type Tree, TreeError } from '../../vfs/tree.ts';

import { maxMounts, mfsFsid, ownerNumber, ownerOf, topMount } from './owners.ts';
import { parseSharedPaths, sharedPathsFile } from './shared-paths.ts';
import { parseMounts, type ShownMount, shownMounts } from './shown-mounts.ts';
import { usableAcls } from './usable-acls.ts';

export interface LocalFilesOptions {
  /** openMosix id of this node. */
  readonly node: number;
  /** Directory that other nodes see as this node's root: `/`. */
  readonly top: string;
  /** Directory for object numbers. Must survive agent restarts, but not reboots. */
  readonly state: string;
  /** Signs file handles in a sealed farm, where a peer must not reach a file without passing its directories. */
  readonly handleSecret?: string | undefined;
  /** Generation of the root's tree, if it is new (own-root.ts). */
  readonly topGeneration?: number | undefined;
  /** Overrides proc_pid_mountinfo(5) in tests. */
  readonly mountinfo?: () => string;
}

interface LocalExportsOptions extends LocalFilesOptions {
  readonly clock: Clock;
  readonly log: Log;
}

/** A file handle resolved to a local path. */
export interface LocatedFile {
  /** latin1: one character per byte. */
  readonly path: string;
  /** `DEVICE:INODE` */
  readonly identity: string;
  readonly hasOneKindOfLock: boolean;
}

interface ExportedMount {
  readonly shown: ShownMount;
  readonly mount: number;
  /** Opened on first use; stays undefined if that fails. */
  tree: Tree | undefined;
  disk: DiskTree | undefined;
  failed: boolean;
}

const mountsCacheMs = 1000;

/**
 * Generation of the empty directory shown for mounts such as proc. Constant, so that handles survive agent restarts.
 */
const emptyGeneration = 1;

export class LocalExports implements NfsExports {
  private readonly options: LocalExportsOptions;
  private areas = new Map<number, ExportedMount>();
  /** Keyed by parent mount number, directory inode and name. */
  private mountPoints = new Map<string, ExportedMount>();
  /** Used to detect changes. */
  private lastMountsText = '';
  private refreshedAt = Number.NEGATIVE_INFINITY;

  constructor(options: LocalExportsOptions) {
    this.options = options;
  }

  /** MOUNT is refused; peers get the root handle through `root`. */
  readonly mount = () => undefined;
  readonly paths = () => [];

  readonly view = (owner: number, generation: number): ExportView | undefined => {
    const { node, mount, away } = ownerOf(owner);
    if (node !== this.options.node) return undefined;
    const area = this.area(mount);
    const view = area === undefined ? undefined : this.viewOf(area, away);
    return view?.tree.generation === generation ? view : undefined;
  };

  /** Throws the `FarmError`s of `openDiskTree`. */
  root(away: boolean): ExportView {
    const area = this.area(topMount);
    const view = area === undefined ? undefined : this.viewOf(area, away);
    if (view === undefined)
      throw new FarmError('mfs.root', `${this.options.top} cannot be served`, 'see why with: journalctl -u farm-agent');
    return view;
  }

  /** Returns undefined if the file is gone. */
  locate({ owner, generation, object }: HandleFields): LocatedFile | undefined {
    const area = this.view(owner, generation) && this.area(ownerOf(owner).mount);
    if (area?.disk === undefined) return undefined;
    try {
      const { path, device, inode } = area.disk.pathOf(object);
      return { path, identity: `${device}:${inode}`, hasOneKindOfLock: area.shown.hasOneKindOfLock };
    } catch (error) {
      if (error instanceof TreeError && error.code === 'STALE') return undefined;
      throw error;
    }
  }

  async close(): Promise<void> {
    await Promise.all([...this.areas.values()].map(({ disk }) => disk?.close()));
    this.areas.clear();
  }

  /** Numbered objects across all trees. */
  get objectCount(): number {
    return this.areas.values().reduce((sum, { disk }) => sum + (disk?.objectCount ?? 0), 0);
  }

  private area(mount: number): ExportedMount | undefined {
    this.refreshMounts();
    return this.areas.get(mount);
  }

  private viewOf(area: ExportedMount, away: boolean): ExportView | undefined {
    const tree = this.treeOf(area);
    if (tree === undefined) return undefined;
    return {
      tree,
      access: area.shown.access,
      owner: ownerNumber({ node: this.options.node, mount: area.mount, away }),
      joined: mfsFsid,
      mountedOn: (directory, name) => {
        const submount = area.disk === undefined ? undefined : this.mountAt(area, area.disk.identity(directory), name);
        return submount === undefined ? undefined : this.viewOf(submount, away);
      },
    };
  }

  private mountAt({ mount }: ExportedMount, directory: Identity, name: Name): ExportedMount | undefined {
    this.refreshMounts();
    return this.mountPoints.get(`${mount} ${inodeIn(directory)} ${name}`);
  }

  private treeOf(area: ExportedMount): Tree | undefined {
    if (area.tree !== undefined || area.failed) return area.tree;
    const { clock, log, state, topGeneration } = this.options;
    const { at, content, unborn } = area.shown;
    if (content === 'nothing')
      area.tree = new LiveTree({ kind: 'directory', names: () => [], child: () => undefined }, emptyGeneration, clock);
    else {
      try {
        const mounted = (directory: Identity, name: Name) => this.mountAt(area, directory, name) !== undefined;
        const unprivileged = process.geteuid?.() !== 0; // only in tests, which then serve the user's own files
        const acls = usableAcls(area.shown, log);
        area.disk = openDiskTree({
          directory: at,
          state: join(state, String(area.mount)),
          firstGeneration: area.mount === topMount ? topGeneration : undefined,
          clock,
          log,
          unborn,
          mounted,
          unprivileged,
          acls,
        });
        area.tree = area.disk;
      } catch (error) {
        if (!(error instanceof FarmError)) throw error;
        area.failed = true;
        log('warn', 'mfs.unserved', { directory: at, reason: errorMessage(error) });
      }
    }
    return area.tree;
  }

  /** Rereads the mount table if the cache has expired. */
  private refreshMounts(): void {
    const now = this.options.clock.now();
    if (now >= this.refreshedAt && now < this.refreshedAt + mountsCacheMs) return;
    this.refreshedAt = now;
    const mountinfo = this.options.mountinfo?.() ?? readFileSync('/proc/self/mountinfo', 'latin1');
    const file = join(this.options.top, sharedPathsFile);
    const shared = unlessGone(() => readFileSync(file, 'latin1')) ?? '';
    if (mountinfo + shared === this.lastMountsText) return;
    this.lastMountsText = mountinfo + shared;
    const onInvalidLine = (line: number) =>
      this.options.log('warn', 'mfs.unread', {
        file,
        line,
        reason: 'expected SERVER:PATH none|root|all ANONUID ANONGID',
      });
    this.applyMounts(shownMounts(parseMounts(mountinfo), this.options.top, parseSharedPaths(shared, onInvalidLine)));
  }

  private applyMounts(shown: readonly ShownMount[]): void {
    const before = new Map(this.areas.values().map((area) => [area.shown.at, area]));
    const areas = new Map<number, ExportedMount>();
    const byIndex: (ExportedMount | undefined)[] = [];
    for (const mount of shown) {
      const old = before.get(mount.at);
      const stays =
        old !== undefined &&
        old.shown.stamp === mount.stamp &&
        old.shown.content === mount.content &&
        !areas.has(old.mount);
      const area = stays
        ? { ...old, shown: mount }
        : { shown: mount, mount: allocateMountNumber(mount, areas), tree: undefined, disk: undefined, failed: false };
      if (stays) before.delete(mount.at);
      areas.set(area.mount, area);
      byIndex.push(area);
    }
    this.areas = areas;
    this.mountPoints = new Map();
    for (const area of areas.values()) this.join(area, byIndex);
    for (const { disk, shown: gone } of before.values()) {
      disk
        ?.close()
        .catch((error: unknown) =>
          this.options.log('warn', 'mfs.unserved', { directory: gone.at, reason: errorMessage(error) }),
        );
    }
  }

  /** Records a mount point. Stats only its parent directory, because the mounted file system may hang. */
  private join(area: ExportedMount, byIndex: readonly (ExportedMount | undefined)[]): void {
    const { at, parent } = area.shown;
    const above = parent === undefined ? undefined : byIndex[parent];
    if (above === undefined) return;
    try {
      const stat = lstatSync(Buffer.from(dirname(at), 'latin1'), { bigint: true });
      this.mountPoints.set(`${above.mount} ${stat.ino} ${basename(at)}`, area);
    } catch (error) {
      if (systemCode(error) === undefined) throw error; // just unmounted; the next refresh will show it
    }
  }
}

/** Hashes the path, so that the number is stable across agent restarts. Probes linearly on collision. */
function allocateMountNumber({ at, parent }: ShownMount, taken: ReadonlyMap<number, unknown>): number {
  if (parent === undefined) return topMount;
  let sum = 0x811c_9dc5;
  for (let index = 0; index < at.length; index += 1) sum = Math.imul(sum ^ at.charCodeAt(index), 0x0100_0193);
  for (let step = 0; step < maxMounts; step += 1) {
    const number = ((sum >>> 8) + step) % maxMounts;
    if (number !== topMount && !taken.has(number)) return number;
  }
  throw new FarmError('mfs.mounts', `more than ${maxMounts} mounts`, undefined);
}
