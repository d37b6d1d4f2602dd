// A node's private tree that is changed by path and lives through images, for the tests of updates.
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { runCooperatively, runToCompletion } from '../../../src/base/steps.ts';
import type { Base } from '../../../src/vfs/base.ts';
import { type ImageEntry, imageBase } from '../../../src/vfs/image-base.ts';
import { OpenFiles } from '../../../src/vfs/open-files.ts';
import type { ImageHistory } from '../../../src/vfs/private/adapt.ts';
import { LayeredTree } from '../../../src/vfs/private/layered-tree.ts';
import { PrivateStore } from '../../../src/vfs/private/private-store.ts';
import { readPrivateOver } from '../../../src/vfs/private/read-private.ts';
import { type AttributeChange, type ObjectId, TreeError } from '../../../src/vfs/tree.ts';
import { compareWithBase } from '../../../src/vfs/updates/conflicts.ts';
import { forgetChanges } from '../../../src/vfs/updates/forget.ts';
import {
  type ConflictChoice,
  keepConflicts,
  revertConflicts,
  revertPaths,
  undoRevert,
} from '../../../src/vfs/updates/revert.ts';
import { carryOutWaiting } from '../../../src/vfs/updates/waiting.ts';
import { client, temporaryDirectory, testDisk } from '../fixtures.ts';

/** A directory has no text. A text of `-> target` is a symlink. */
export interface Item {
  readonly text?: string | undefined;
  readonly mode: number;
  readonly uid: number;
}

/** A string is a file with that text, and `= /path` a hard link. Missing directories are added. */
export type Layout = Readonly<Record<string, string | Partial<Item> | undefined>>;

export const parentOf = (path: string): string => path.slice(0, path.lastIndexOf('/'));
export const isBelow = (path: string, top: string): boolean => path === top || path.startsWith(`${top}/`);

export function itemsOf(layout: Layout): Map<string, Item> {
  const items = new Map<string, Item>();
  const add = (path: string, given: Partial<Item>): void => {
    if (parentOf(path) !== '' && !items.has(parentOf(path))) add(parentOf(path), {});
    items.set(path, { text: undefined, mode: given.text === undefined ? 0o755 : 0o644, uid: 0, ...given });
  };
  for (const [path, given = {}] of Object.entries(layout))
    add(path, typeof given === 'string' ? { text: given } : given);
  return items;
}

let versions = 0;

/** All files have the same time, as in a reproducible build. */
export function imageOf(layout: Layout, version = `test/${String(++versions).padStart(12, '0')}`): Base {
  const top = temporaryDirectory();
  const items = itemsOf(layout);
  const common = { gid: 0, mtime: { seconds: 1_750_000_000, nanoseconds: 0 }, device: undefined };
  const entries = [['/.', { mode: 0o755, uid: 0 }] as const, ...items].map(([path, item]): ImageEntry => {
    const first = 'text' in item && item.text?.startsWith('= ') ? item.text.slice(2) : path;
    const { text, mode, uid }: Item = items.get(first) ?? item;
    const target = text?.startsWith('-> ') ? text.slice(3) : undefined;
    const kind = text === undefined ? 'directory' : target === undefined ? 'file' : 'symlink';
    if (kind === 'file') {
      mkdirSync(dirname(join(top, path)), { recursive: true });
      writeFileSync(join(top, path), text ?? '');
    }
    const sha256 = createHash('sha256')
      .update(text ?? '')
      .digest('hex');
    const inode = [...items.keys()].indexOf(first) + 1;
    return { ...common, path: path.slice(1), kind, mode, uid, size: text?.length ?? 0, target, inode, sha256 };
  });
  return imageBase(version, top, entries);
}

export class TestNode {
  readonly directory: string;
  store!: PrivateStore;
  tree!: LayeredTree;
  nowMs = 1_800_000_000_000;
  /** The image versions on the server, the newest first. */
  stored: { readonly base: Base; readonly builtMs: number }[] = [];

  constructor(directory = temporaryDirectory()) {
    this.directory = directory;
  }

  static async booted(layout: Layout): Promise<TestNode> {
    const node = new TestNode();
    await node.boot(imageOf(layout));
    return node;
  }

  readonly history: ImageHistory = (version) => this.stored.find(({ base }) => base.version === version)?.base;

  /** Opens the tree again, as a server does after a crash. */
  async open(base = this.store.base): Promise<void> {
    await this.close();
    if (!this.stored.some((each) => each.base.version === base.version))
      this.stored.unshift({ base, builtMs: this.tick() });
    this.store = await runCooperatively(PrivateStore.opening(this.directory, base, client, undefined, this.history));
    await this.store.catchUp();
    const clock = { now: () => this.tick() };
    this.tree = new LayeredTree({ store: this.store, client, imageFiles: this.imageFiles, clock, disk: testDisk() });
  }

  private readonly imageFiles = new OpenFiles();

  async close(): Promise<void> {
    await this.store?.abandon();
    await this.imageFiles.close();
  }

  private tick(): number {
    this.nowMs += 10;
    return this.nowMs;
  }

  async boot(base = this.store.base, except?: readonly string[]): Promise<string | undefined> {
    await this.open(base);
    await carryOutWaiting(this.store, this.tick());
    return forgetChanges(this.store, except, this.tick());
  }

  /** Changes the base under the running node, as new overlays do. */
  replaceBase(base: Base): Promise<void> {
    this.stored = this.stored.map((each) => (each.base.version === base.version ? { ...each, base } : each));
    return this.store.exclusively(async () => {
      await runCooperatively(this.store.replacingBase(base));
      await this.store.catchUp();
    });
  }

  id(path: string): ObjectId {
    return path.split('/').reduce((id, name) => (name === '' ? id : this.tree.lookup(id, name)), this.tree.root);
  }

  has(path: string): boolean {
    try {
      this.id(path);
      return true;
    } catch (error) {
      if (error instanceof TreeError && (error.code === 'NOENT' || error.code === 'NOTDIR')) return false;
      throw error;
    }
  }

  private place(path: string): [ObjectId, string] {
    return [this.id(parentOf(path)), path.slice(path.lastIndexOf('/') + 1)];
  }

  /** Writes in place, as a shell's `>` does. */
  async write(path: string, text: string, made: AttributeChange = {}): Promise<void> {
    if (this.has(path)) await this.tree.change(this.id(path), { size: 0 });
    else await this.tree.create(...this.place(path), { kind: 'file' }, made);
    await this.tree.write(this.id(path), 0, Buffer.from(text));
  }

  /** Writes a new file and renames it, as dpkg and useradd do. */
  async replace(path: string, text: string, made: AttributeChange = {}): Promise<void> {
    await this.write(`${path}+`, text, made);
    await this.rename(`${path}+`, path);
  }

  async mkdir(path: string, made: AttributeChange = {}): Promise<void> {
    await this.tree.create(...this.place(path), { kind: 'directory' }, made);
  }

  async symlink(path: string, target: string): Promise<void> {
    await this.tree.create(...this.place(path), { kind: 'symlink', target }, {});
  }

  rename(from: string, to: string): Promise<void> {
    return this.tree.rename(...this.place(from), ...this.place(to));
  }

  link(from: string, to: string): Promise<void> {
    return this.tree.link(this.id(from), ...this.place(to));
  }

  change(path: string, change: AttributeChange): Promise<void> {
    return this.tree.change(this.id(path), change);
  }

  /** Works like `rm -r`. */
  async remove(path: string): Promise<void> {
    if (this.tree.attributes(this.id(path)).kind !== 'directory') return this.tree.remove(...this.place(path));
    for (const { name } of [...this.tree.entries(this.id(path), 0)]) await this.remove(`${path}/${name}`);
    await this.tree.removeDirectory(...this.place(path));
  }

  async item(path: string): Promise<Item> {
    const id = this.id(path);
    const { kind, mode, uid, size } = this.tree.attributes(id);
    if (kind !== 'file') return { text: kind === 'symlink' ? `-> ${this.tree.readlink(id)}` : undefined, mode, uid };
    const bytes = Buffer.alloc(size);
    await this.tree.read(id, 0, bytes);
    return { text: bytes.toString(), mode, uid };
  }

  async text(path: string): Promise<string | undefined> {
    return (await this.item(path)).text;
  }

  paths(top = ''): readonly string[] {
    const id = this.id(top);
    if (this.tree.attributes(id).kind !== 'directory') return [];
    return [...this.tree.entries(id, 0)].flatMap(({ name }) => [`${top}/${name}`, ...this.paths(`${top}/${name}`)]);
  }

  async items(): Promise<Map<string, Item>> {
    const items = new Map<string, Item>();
    for (const path of this.paths()) items.set(path, await this.item(path));
    return items;
  }

  /** Reads the tree from its disk, as `farm private conflicts` does. Each line has the path and what the two did. */
  conflicts(next = this.store.base): readonly string[] {
    const root = readPrivateOver(this.directory, next, client, this.history);
    return runToCompletion(compareWithBase(root)).conflicts.map(({ path, node, image }) => `${path} ${node} ${image}`);
  }

  revert(...paths: readonly string[]): ReturnType<typeof revertPaths> {
    return revertPaths(this.store, paths, this.tick(), { next: this.store.base, history: this.history });
  }

  undo(): ReturnType<typeof undoRevert> {
    return undoRevert(this.store, this.tick());
  }

  private choice(top: string, next: Base): ConflictChoice {
    return { next, history: this.history, isChosen: ({ path }) => isBelow(path, top) };
  }

  revertConflicts(top = '', next = this.store.base): ReturnType<typeof revertConflicts> {
    return revertConflicts(this.store, this.choice(top, next), this.tick());
  }

  keep(top = '', next = this.store.base): Promise<readonly string[]> {
    return keepConflicts(this.store, this.choice(top, next), this.tick());
  }
}
