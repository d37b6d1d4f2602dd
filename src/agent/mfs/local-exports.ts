// The exports of this node's own files for the NFS programs: a tree for each mount of the node.
import { lstatSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { FarmError, sentence, systemCode, unlessGone } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { ExportView, NfsExports } from '../../nfs/exports.ts';
import type { HandleFields } from '../../nfs/handles.ts';
import type { DiskTree } from '../../tree/disk/disk-tree.ts';
import { type Identity, inodeIn } from '../../tree/disk/object.ts';
import { openDiskTree } from '../../tree/disk/open-disk-tree.ts';
import { LiveTree } from '../../tree/live-tree.ts';
import { type Name, type Tree, TreeError } from '../../tree/tree.ts';

import { mfsJoined, mountsMax, ownerNumber, ownerOf, topMount } from './owners.ts';
import { parseSharedPaths, sharedPathsFile } from './shared-paths.ts';
import { parseMounts, type ShownMount, shownMounts } from './shown-mounts.ts';
import { usableAcls } from './usable-acls.ts';

export interface LocalFilesOptions {
  /** openMosix id of this node. */
  readonly node: number;
  /** Directory that other nodes see as this node's root: `/`. */
  readonly top: string;
  /** Directory for the numbers of objects. It must survive a restart of the agent, but not a reboot. */
  readonly state: string;
  /** Returns the text of proc_pid_mountinfo(5); tests have their own. */
  readonly mountinfo?: () => string;
}

interface LocalExportsOptions extends LocalFilesOptions {
  readonly clock: Clock;
  readonly log: Log;
}

/** A file of this node, for a process that opens it. */
export interface Located {
  /** One character a byte. */
  readonly path: string;
  /** `DEVICE:INODE` */
  readonly identity: string;
  readonly hasOneKindOfLock: boolean;
}

/** A mount of this node, as other nodes see it. */
interface Area {
  readonly shown: ShownMount;
  readonly mount: number;
  /** The tree that is served; undefined until the first call, and if the mount cannot be served. */
  tree: Tree | undefined;
  disk: DiskTree | undefined;
  failed: boolean;
}

/** Time for which the list of mounts is used without reading it again, in milliseconds. */
const mountsLifetime = 1000;

/** Generation of the empty directory that stands for a mount without files, such as proc. It never changes, so handles survive a restart of the agent. */
const emptyGeneration = 1;

export class LocalExports implements NfsExports {
  private readonly options: LocalExportsOptions;
  private areas = new Map<number, Area>();
  /** Mounts by the place where they are mounted: number of the mount around it, inode number of the directory, name. */
  private joints = new Map<string, Area>();
  /** The texts from which the areas were made. */
  private known = '';
  private lookedAt = Number.NEGATIVE_INFINITY;

  constructor(options: LocalExportsOptions) {
    this.options = options;
  }

  /** Refuses the MOUNT protocol, because the agents of other nodes are told the root's handle in another way (`root`). */
  readonly mount = () => undefined;
  readonly paths = () => [];

  readonly view = (owner: number, generation: number): ExportView | undefined => {
    const { node, mount, away } = ownerOf(owner);
    if (node !== this.options.node) return undefined;
    const area = this.area(mount);
    const view = area === undefined ? undefined : this.viewOf(area, away);
    return view?.tree.generation === generation ? view : undefined;
  };

  /** Returns the view of the topmost directory. Throws the `FarmError`s of `openDiskTree`. */
  root(away: boolean): ExportView {
    const area = this.area(topMount);
    const view = area === undefined ? undefined : this.viewOf(area, away);
    if (view === undefined) throw new FarmError('mfs.root', `${this.options.top} cannot be served`, 'farm-agent says why in its log');
    return view;
  }

  /** Returns undefined if the file is gone. */
  locate({ owner, generation, object }: HandleFields): Located | undefined {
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

  /** Number of objects that have numbers, in all trees together. */
  get objectCount(): number {
    return [...this.areas.values()].reduce((sum, { disk }) => sum + (disk?.objectCount ?? 0), 0);
  }

  private area(mount: number): Area | undefined {
    this.look();
    return this.areas.get(mount);
  }

  private viewOf(area: Area, away: boolean): ExportView | undefined {
    const tree = this.treeOf(area);
    if (tree === undefined) return undefined;
    return {
      tree,
      access: area.shown.access,
      owner: ownerNumber({ node: this.options.node, mount: area.mount, away }),
      joined: mfsJoined,
      mountedOn: (directory, name) => {
        const beyond = area.disk === undefined ? undefined : this.joint(area, area.disk.identity(directory), name);
        return beyond === undefined ? undefined : this.viewOf(beyond, away);
      },
    };
  }

  private joint({ mount }: Area, directory: Identity, name: Name): Area | undefined {
    this.look();
    return this.joints.get(`${mount} ${inodeIn(directory)} ${name}`);
  }

  private treeOf(area: Area): Tree | undefined {
    if (area.tree !== undefined || area.failed) return area.tree;
    const { clock, log, state } = this.options;
    const { at, content, unborn } = area.shown;
    if (content === 'nothing') area.tree = new LiveTree({ kind: 'directory', names: () => [], child: () => undefined }, emptyGeneration, clock);
    else {
      try {
        const mounted = (directory: Identity, name: Name) => this.joint(area, directory, name) !== undefined;
        const unprivileged = process.geteuid?.() !== 0; // only in tests, which then serve the user's own files
        const acls = usableAcls(area.shown, log);
        area.disk = openDiskTree({ directory: at, state: join(state, String(area.mount)), clock, log, unborn, mounted, unprivileged, acls });
        area.tree = area.disk;
      } catch (error) {
        if (!(error instanceof FarmError)) throw error;
        area.failed = true;
        log('warn', 'mfs.unserved', { directory: at, reason: sentence(error) });
      }
    }
    return area.tree;
  }

  /** Reads the list of mounts again if it is too old, and follows its changes. */
  private look(): void {
    const now = this.options.clock.now();
    if (now >= this.lookedAt && now < this.lookedAt + mountsLifetime) return;
    this.lookedAt = now;
    const mountinfo = this.options.mountinfo?.() ?? readFileSync('/proc/self/mountinfo', 'latin1');
    const file = join(this.options.top, sharedPathsFile);
    const shared = unlessGone(() => readFileSync(file, 'latin1')) ?? '';
    if (mountinfo + shared === this.known) return;
    this.known = mountinfo + shared;
    const faulty = (line: number) => this.options.log('warn', 'mfs.unread', { file, line, reason: 'expected SERVER:PATH none|root|all ANONUID ANONGID' });
    this.take(shownMounts(parseMounts(mountinfo), this.options.top, parseSharedPaths(shared, faulty)));
  }

  private take(shown: readonly ShownMount[]): void {
    const before = new Map([...this.areas.values()].map((area) => [area.shown.at, area]));
    const areas = new Map<number, Area>();
    const byIndex: (Area | undefined)[] = [];
    for (const mount of shown) {
      const old = before.get(mount.at);
      const stays = old !== undefined && old.shown.stamp === mount.stamp && old.shown.content === mount.content && !areas.has(old.mount);
      const area = stays ? { ...old, shown: mount } : { shown: mount, mount: freeNumber(mount, areas), tree: undefined, disk: undefined, failed: false };
      if (stays) before.delete(mount.at);
      areas.set(area.mount, area);
      byIndex.push(area);
    }
    this.areas = areas;
    this.joints = new Map();
    for (const area of areas.values()) this.join(area, byIndex);
    for (const { disk, shown: gone } of before.values()) {
      disk?.close().catch((error: unknown) => this.options.log('warn', 'mfs.unserved', { directory: gone.at, reason: sentence(error) }));
    }
  }

  /** Notes where an area is mounted. Looks only at the directory above the mount point, because the mounted file system may not answer. */
  private join(area: Area, byIndex: readonly (Area | undefined)[]): void {
    const { at, parent } = area.shown;
    const above = parent === undefined ? undefined : byIndex[parent];
    if (above === undefined) return;
    try {
      const stat = lstatSync(Buffer.from(dirname(at), 'latin1'), { bigint: true });
      this.joints.set(`${above.mount} ${stat.ino} ${basename(at)}`, area);
    } catch (error) {
      if (systemCode(error) === undefined) throw error; // unmounted a moment ago, which the next list of mounts shows
    }
  }
}

/** Returns the number for a mount. It is a hash of the path, so that it stays the same after a restart of the agent; if it is taken, the next free number. */
function freeNumber({ at, parent }: ShownMount, taken: ReadonlyMap<number, unknown>): number {
  if (parent === undefined) return topMount;
  let sum = 0x811c_9dc5;
  for (let index = 0; index < at.length; index += 1) sum = Math.imul(sum ^ at.charCodeAt(index), 0x0100_0193);
  for (let step = 0; step < mountsMax; step += 1) {
    const number = ((sum >>> 8) + step) % mountsMax;
    if (number !== topMount && !taken.has(number)) return number;
  }
  throw new FarmError('mfs.mounts', `more than ${mountsMax} mounts`, undefined);
}
