// Finds what a node with a root in RAM needs besides the squashfs: its rendered overlays, and the image's tagged and
// closed files. Only tagged names differ between nodes, so the image is walked once for all of them.
import { readFileSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { forEach, type Steps } from '../../base/steps.ts';
import { byPath } from '../../cluster/messages/server/overlay.ts';
import {
  type Base,
  type BaseDirectory,
  type BaseObject,
  type Content,
  firstOverlayId,
  firstPrivateId,
} from '../../vfs/base.ts';
import { parseTaggedName, type TagClient } from '../../vfs/tags/tags.ts';
import { isWorldReadable } from '../root/closed-files.ts';

/** The origin of the files of the lent Node.js (image-store/lent-node.ts). It is too large for a root in RAM. */
export const lentOrigin = 'the Node.js that the server lends to an outdated image';

/** The tar is built in memory on every boot; large files belong in the image. */
export const maxOverlayBytes = 64 << 20;

export type PathSet = ReadonlySet<string>;

export interface Found {
  readonly path: string;
  readonly object: BaseObject;
  /** True for an image's closed file. The build has limited their size. */
  readonly isUnpacked: boolean;
}

export interface Selection {
  /** The image's paths that the squashfs leaves out. */
  readonly unpacked: PathSet | undefined;
  /** True for only the files that everybody may read. */
  readonly isPublic: boolean;
  /** If present, the beginnings of the paths that are wanted. */
  readonly only?: readonly string[] | undefined;
}

/** A name in a directory. `isAdded` is true if the squashfs lacks that directory. */
interface Place {
  readonly directory: BaseDirectory;
  readonly above: string;
  readonly isAdded: boolean;
  readonly name: string;
}

/** Walks a base, and collects the selected files. */
class Search {
  readonly found: Found[] = [];
  /** The names with tagged versions that the walk has passed over. */
  readonly tagged: Place[] = [];
  private readonly entered: Omit<Place, 'name'>[] = [];
  private readonly base: Base;
  private readonly selection: Selection;
  private readonly client: TagClient;
  /** False for a walk that finds only what all clients have in common. */
  private readonly entersTags: boolean;

  constructor(base: Base, selection: Selection, client: TagClient, entersTags: boolean) {
    this.base = base;
    this.selection = selection;
    this.client = client;
    this.entersTags = entersTags;
  }

  /** Walks the directories that have been entered, and those below them. */
  *walking(): Steps {
    for (const { directory, above, isAdded } of this.entered) {
      const tagged = new Set(this.entersTags || !directory.tags.isTagged ? [] : taggedNames(directory));
      for (const name of tagged) this.tagged.push({ directory, above, isAdded, name });
      yield* forEach(directory.visible(this.client, 0), ({ name, id }) => {
        if (!tagged.has(name)) this.visit({ directory, above, isAdded, name }, id);
      });
      yield;
    }
  }

  enter(directory: BaseDirectory, above: string, isAdded: boolean): void {
    this.entered.push({ directory, above, isAdded });
  }

  visitTagged(place: Place): void {
    const { directory, name } = place;
    const entry = directory.resolve(name, this.client);
    if (entry !== undefined && directory.tags.shownName(entry.name, this.client) === name) this.visit(place, entry.id);
  }

  private visit(place: Place, id: number): void {
    const { unpacked, isPublic, only } = this.selection;
    const object = this.base.object(id);
    if (object === undefined || object.origin === lentOrigin || (isPublic && !isWorldReadable(object))) return;
    const path = `${place.above}${place.name}`;
    const added = place.isAdded || isAdded(place, id);
    if ((added || unpacked?.has(path)) && (only?.some((prefix) => path.startsWith(prefix)) ?? true))
      this.found.push({ path, object, isUnpacked: !added });
    if (object.directory !== undefined) this.enter(object.directory, `${path}/`, added);
  }
}

function taggedNames(directory: BaseDirectory): readonly string[] {
  return [...directory.raw.keys()].flatMap((name) => parseTaggedName(name)?.plain ?? []);
}

/**
 * True for an overlay's file, and for a tagged file, which is visible under a name other than its stored one. That shows
 * in the directory entry, since a hard link has several names.
 */
function isAdded({ directory, name }: Place, id: number): boolean {
  return (id >= firstOverlayId && id < firstPrivateId) || directory.raw.get(name)?.id !== id;
}

interface Common {
  readonly selection: Selection;
  readonly found: readonly Found[];
  readonly bytes: number;
  readonly tagged: readonly Place[];
}

/** The walks of each base. A base never changes. */
const walks = new WeakMap<Base, Common[]>();

function* findingCommon(base: Base, selection: Selection, anyClient: TagClient): Steps<Common> {
  const { unpacked, isPublic, only } = selection;
  const done = walks.getOrInsert(base, []);
  const known = done.find(
    ({ selection: of }) => of.unpacked === unpacked && of.isPublic === isPublic && of.only === only,
  );
  if (known !== undefined) return known;
  const search = new Search(base, selection, anyClient, false);
  const root = base.object(base.root)?.directory;
  if (root !== undefined) search.enter(root, '', false);
  yield* search.walking();
  const common = { selection, found: search.found.sort(byPath), bytes: bytesOf(search.found), tagged: search.tagged };
  done.push(common);
  return common;
}

/**
 * Returns the files that `client` sees, each list sorted by path. `common` is the same list for all clients of a base.
 * Throws `FarmError` `overlay.size`.
 */
export function* findingOverlay(
  base: Base,
  client: TagClient,
  selection: Selection,
): Steps<{ readonly common: readonly Found[]; readonly own: readonly Found[] }> {
  const common = yield* findingCommon(base, selection, client);
  const search = new Search(base, selection, client, true);
  for (const place of common.tagged) search.visitTagged(place);
  yield* search.walking();
  const bytes = common.bytes + bytesOf(search.found);
  if (bytes > maxOverlayBytes)
    throw new FarmError(
      'overlay.size',
      `the overlays of ${client.host} have ${Math.round(bytes / 1e6)} MB, too much for a root in memory`,
      "add large files to the image's recipe instead, or boot these nodes with root: nfs",
    );
  return { common: common.found, own: search.found.sort(byPath) };
}

function bytesOf(found: readonly Found[]): number {
  return found.reduce(
    (sum, { object, isUnpacked }) => sum + (object.kind === 'file' && !isUnpacked ? object.size : 0),
    0,
  );
}

const noData = Buffer.alloc(0);

export function dataOf(content: Content | undefined): Buffer {
  if (content === undefined) return noData;
  return content.kind === 'bytes' ? content.bytes : readFileSync(content.path);
}
