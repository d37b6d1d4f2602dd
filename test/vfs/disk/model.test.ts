// Applies random operations to a disk tree and, with node:fs, to a second directory, and compares the results.

import {
  chmodSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  symlinkSync,
  truncateSync,
  unlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import { systemCode } from '../../../src/base/errors.ts';
import { type AttributeChange, type NewObject, type ObjectId, type Tree, TreeError } from '../../../src/vfs/tree.ts';
import { can } from '../../support/needs.ts';
import { propertyRuns } from '../../support/property-seed.ts';
import { at, type Environment, openDiskFixture, text } from './fixture.ts';

const names = ['a', 'b', 'c', '\xe9\xff', 'x (deleted)'];
const name = fc.constantFrom(...names);
const path = fc.array(name, { minLength: 1, maxLength: 3 }).map((parts) => parts.join('/'));
/** A write of an ordinary user clears the setuid bit. */
const mode = fc.constantFrom(0o600, 0o644, 0o755, can('root') ? 0o4755 : 0o750, 0o1777);

type Operation =
  | {
      readonly do: 'file' | 'directory' | 'symlink';
      readonly path: string;
      readonly mode: number;
      readonly behind: boolean;
    }
  | { readonly do: 'remove' | 'removeDirectory' | 'replace'; readonly path: string; readonly behind: boolean }
  | { readonly do: 'rename' | 'link'; readonly path: string; readonly to: string; readonly behind: boolean }
  | { readonly do: 'mode'; readonly path: string; readonly mode: number; readonly behind: boolean }
  | { readonly do: 'time'; readonly path: string; readonly seconds: number; readonly behind: boolean }
  | { readonly do: 'size' | 'write'; readonly path: string; readonly size: number; readonly behind: boolean }
  | { readonly do: 'restart'; readonly inOrder: boolean };

const behind = fc.boolean();
const operation: fc.Arbitrary<Operation> = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      do: fc.constantFrom('file' as const, 'directory' as const, 'directory' as const, 'symlink' as const),
      path,
      mode,
      behind,
    }),
  },
  {
    weight: 3,
    arbitrary: fc.record({
      do: fc.constantFrom('remove' as const, 'removeDirectory' as const, 'replace' as const),
      path,
      behind,
    }),
  },
  {
    weight: 5,
    arbitrary: fc.record({ do: fc.constantFrom('rename' as const, 'link' as const), path, to: path, behind }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('mode' as const), path, mode, behind }) },
  {
    weight: 1,
    arbitrary: fc.record({
      do: fc.constant('time' as const),
      path,
      seconds: fc.constantFrom(-1000, 0, 1_700_000_000, 4_000_000_000),
      behind,
    }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      do: fc.constantFrom('size' as const, 'write' as const),
      path,
      size: fc.integer({ min: 0, max: 9000 }),
      behind,
    }),
  },
  { weight: 1, arbitrary: fc.record({ do: fc.constant('restart' as const), inOrder: fc.boolean() }) },
);

const bytes = (path: string) => Buffer.from(path, 'latin1');

/** The kernel follows intermediate symlinks, but a tree never does: NFS clients resolve them. */
function throughNoSymlink(base: string, path: string): void {
  const parts = path.split('/');
  for (let length = 1; length < parts.length; length += 1) {
    const stat = lstatSync(bytes(`${base}/${parts.slice(0, length).join('/')}`), { throwIfNoEntry: false });
    if (stat?.isSymbolicLink() === true) throw Object.assign(new Error('a symlink'), { code: 'ENOTDIR' });
  }
}

/** Applies an operation under `base` with node:fs. `mark` makes the contents unique. */
function applyWithFs(base: string, operation: Exclude<Operation, { do: 'restart' }>, mark: string): void {
  for (const path of 'to' in operation ? [operation.path, operation.to] : [operation.path])
    throughNoSymlink(base, path);
  const here = bytes(`${base}/${operation.path}`);
  switch (operation.do) {
    case 'file':
      writeFileSync(here, mark, { flag: 'wx' });
      chmodSync(here, operation.mode);
      return;
    case 'directory':
      mkdirSync(here);
      chmodSync(here, operation.mode);
      return;
    case 'symlink':
      symlinkSync(mark, here);
      return;
    case 'remove':
      unlinkSync(here);
      return;
    case 'removeDirectory':
      rmdirSync(here);
      return;
    case 'replace': {
      const next = bytes(`${base}-next`);
      writeFileSync(next, mark); // create it before removing the old one, so that the inode is not reused
      unlinkSync(here);
      renameSync(next, here);
      return;
    }
    case 'rename':
      renameSync(here, bytes(`${base}/${operation.to}`));
      return;
    case 'link':
      linkSync(here, bytes(`${base}/${operation.to}`));
      return;
    case 'mode':
      if (!lstatSync(here).isSymbolicLink()) chmodSync(here, operation.mode);
      return;
    case 'time':
      if (!lstatSync(here).isSymbolicLink()) utimesSync(here, String(operation.seconds), String(operation.seconds));
      return;
    case 'size':
    case 'write': {
      const stat = lstatSync(here);
      if (stat.isDirectory()) throw Object.assign(new Error('a directory'), { code: 'EISDIR' });
      if (stat.isSymbolicLink()) throw Object.assign(new Error('a symlink'), { code: 'EINVAL' });
      if (operation.do === 'size') truncateSync(here, operation.size);
      else
        writeFileSync(
          here,
          Buffer.concat([
            readFileSync(here).subarray(0, operation.size),
            Buffer.alloc(Math.max(0, operation.size - stat.size)),
            Buffer.from(mark),
            readFileSync(here).subarray(operation.size + mark.length),
          ]),
        );
    }
  }
}

function split(tree: Tree, path: string): [ObjectId, string] {
  const parts = path.split('/');
  return [at(tree, parts.slice(0, -1).join('/')), parts.at(-1) ?? ''];
}

/** Runs an operation through the tree. Each change is a call of its own, since a call may be attempted again. */
async function applyWithTree(
  tree: Tree,
  operation: Exclude<Operation, { do: 'restart' }>,
  mark: string,
): Promise<unknown> {
  const [parent, name] = await whenReady(() => split(tree, operation.path));
  const create = (object: NewObject, attributes: AttributeChange) =>
    whenReady(() => tree.create(parent, name, object, attributes));
  const change = (attributes: AttributeChange) => whenReady(() => tree.change(tree.lookup(parent, name), attributes));
  const write = (id: ObjectId, offset: number) => whenReady(() => tree.write(id, offset, Buffer.from(mark)));
  switch (operation.do) {
    case 'file':
      return write(await create({ kind: 'file' }, { mode: operation.mode }), 0);
    case 'directory':
      return create({ kind: 'directory' }, { mode: operation.mode });
    case 'symlink':
      return create({ kind: 'symlink', target: mark }, {});
    case 'remove':
      return whenReady(() => tree.remove(parent, name));
    case 'removeDirectory':
      return whenReady(() => tree.removeDirectory(parent, name));
    case 'replace':
      await whenReady(() => tree.remove(parent, name));
      return write(await create({ kind: 'file' }, { mode: 0o644 }), 0);
    case 'rename':
      await whenReady(() => tree.lookup(parent, name));
      return whenReady(() => tree.rename(parent, name, ...split(tree, operation.to)));
    case 'link':
      return whenReady(() => tree.link(tree.lookup(parent, name), ...split(tree, operation.to)));
    case 'mode':
      return change({ mode: operation.mode });
    case 'time': {
      const time = { seconds: operation.seconds, nanoseconds: 0 };
      return change({ atime: time, mtime: time });
    }
    case 'size':
      return change({ size: operation.size });
    case 'write':
      return write(await whenReady(() => tree.lookup(parent, name)), operation.size);
  }
}

async function outcome(act: () => unknown): Promise<string> {
  try {
    await act();
    return 'done';
  } catch (error) {
    if (error instanceof TreeError) return error.code;
    const code = systemCode(error);
    if (code === undefined) throw error;
    return code.slice(1);
  }
}

/** Reads a directory recursively with node:fs, recording each path's inode. */
function dumpDirectory(base: string, inodes: Map<string, bigint>, below = ''): string[] {
  return readdirSync(bytes(`${base}${below}`), { encoding: 'latin1' }).flatMap((name) => {
    const here = `${below}/${name}`;
    const stat = lstatSync(bytes(`${base}${here}`), { bigint: true });
    inodes.set(here, stat.ino);
    const line = `${here} ${(Number(stat.mode) & 0o7777).toString(8)} ${stat.nlink}`;
    if (stat.isDirectory()) return [line, ...dumpDirectory(base, inodes, here)];
    const content = stat.isSymbolicLink()
      ? readlinkSync(bytes(`${base}${here}`))
      : readFileSync(bytes(`${base}${here}`), 'latin1');
    return [`${line} ${JSON.stringify(content)} ${stat.isSymbolicLink() ? '' : setTime(Number(stat.mtimeMs) / 1000)}`];
  });
}

/** Only explicitly set times are compared. */
function setTime(seconds: number): string {
  return [-1000, 0, 1_700_000_000, 4_000_000_000].includes(seconds) ? String(seconds) : 'lately';
}

async function dumpTree(
  tree: Tree,
  ids: Map<string, ObjectId>,
  id: ObjectId = tree.root,
  below = '',
): Promise<string[]> {
  const entries = await whenReady(() => [...tree.entries(id, 0)]);
  const lines = entries.map(async (entry) => {
    const here = `${below}/${entry.name}`;
    ids.set(here, entry.id);
    const { kind, mode, links, mtime } = await whenReady(() => tree.attributes(entry.id));
    const line = `${here} ${mode.toString(8)} ${links}`;
    expect(await whenReady(() => tree.lookup(id, entry.name))).toBe(entry.id);
    if (kind === 'directory') {
      expect(await whenReady(() => tree.parent(entry.id))).toBe(id);
      return [line, ...(await dumpTree(tree, ids, entry.id, here))];
    }
    const content = kind === 'symlink' ? await whenReady(() => tree.readlink(entry.id)) : await text(tree, entry.id);
    return [`${line} ${JSON.stringify(content)} ${kind === 'symlink' ? '' : setTime(mtime.seconds)}`];
  });
  return (await Promise.all(lines)).flat();
}

class Check {
  /** Maps every object number seen to its inode in the reference directory. */
  private readonly meanings = new Map<ObjectId, bigint>();
  private ids = new Map<string, ObjectId>();
  private inodes = new Map<string, bigint>();
  private readonly environment: Environment;

  constructor(environment: Environment) {
    this.environment = environment;
  }

  private meaning(path: string): bigint {
    return this.inodes.get(path) ?? -1n;
  }

  async all(): Promise<void> {
    const before = this.ids;
    const inodesBefore = new Set(this.inodes.values());
    this.ids = new Map();
    this.inodes = new Map();
    const twin = dumpDirectory(this.environment.twin, this.inodes);
    await this.oldNumbers(before, inodesBefore, new Set(this.inodes.values()));
    expect((await dumpTree(this.environment.tree, this.ids)).toSorted()).toEqual(twin.toSorted());
    for (const [path, id] of this.ids) {
      const known = this.meanings.get(id);
      if (known !== undefined) expect(this.meaning(path)).toBe(known);
      this.meanings.set(id, this.meaning(path));
    }
  }

  /**
   * Checks earlier numbers before any name is looked up: renamed objects must be found, and removed ones must be stale.
   */
  private async oldNumbers(
    before: ReadonlyMap<string, ObjectId>,
    presentBefore: ReadonlySet<bigint>,
    present: ReadonlySet<bigint>,
  ): Promise<void> {
    for (const id of before.values()) {
      const meaning = this.meanings.get(id);
      if (meaning === undefined || !presentBefore.has(meaning)) continue;
      const found = await outcome(() => whenReady(() => this.environment.tree.attributes(id)));
      if (!present.has(meaning)) {
        expect(found).toBe('STALE');
        this.meanings.delete(id);
      } else {
        expect(found).toBe('done');
      }
    }
  }
}

it('a disk tree matches node:fs across restarts and external changes, and never reuses an object number', async () => {
  await fc.assert(
    fc.property(fc.array(operation, { minLength: 1, maxLength: 25, size: 'max' }), async (operations) => {
      const environment = openDiskFixture();
      const check = new Check(environment);
      try {
        for (const [index, operation] of operations.entries()) {
          if (operation.do === 'restart') {
            await environment.restart(operation.inOrder);
          } else {
            const mark = `<${index}>`;
            const expected = await outcome(() => applyWithFs(environment.twin, operation, mark));
            const done = await outcome(() =>
              operation.behind
                ? applyWithFs(environment.directory, operation, mark)
                : applyWithTree(environment.tree, operation, mark),
            );
            // For a directory, link(2) returns PERM and a tree ISDIR. The kernel also checks the two paths in a
            // different order.
            const isLink = operation.do === 'link' || operation.do === 'rename';
            if (isLink && done !== 'done') expect(expected).not.toBe('done');
            else expect({ ...operation, outcome: done }).toEqual({ ...operation, outcome: expected });
          }
          await check.all();
        }
        expect(environment.events).toEqual([]);
      } finally {
        await environment.end();
      }
    }),
    { numRuns: propertyRuns(40) },
  );
}, 600_000);
