// A disk tree in a temporary directory, and a second directory where node:fs does the same.
import { mkdirSync, mkdtempSync, rmSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import type { DiskTree } from '../../../src/vfs/disk/disk-tree.ts';
import { openDiskTree } from '../../../src/vfs/disk/open-disk-tree.ts';
import { type ObjectId, type Tree, TreeError } from '../../../src/vfs/tree.ts';
import { can } from '../../support/needs.ts';

/** Tests that change ownership require root. */
export const isRoot = can('root');

const tmpfsMagic = 0x01021994;
/** A directory for temporary files in which a tree defers its reads, as it does not on tmpfs. */
export const onDisk = [tmpdir(), '/tmp'].find((path) => statfsSync(path).type !== tmpfsMagic) ?? '/var/tmp';

export interface Environment {
  readonly directory: string;
  readonly twin: string;
  readonly outside: string;
  tree: DiskTree;
  readonly events: string[];
  /** Opens the tree again. If `inOrder` is false, the old one is not closed, as after a crash. */
  readonly restart: (inOrder?: boolean) => Promise<void>;
  readonly end: () => Promise<void>;
}

export function openDiskFixture(above = onDisk): Environment {
  const base = mkdtempSync(join(above, 'farm-disk-'));
  for (const name of ['tree', 'twin', 'outside']) mkdirSync(join(base, name));
  const events: string[] = [];
  const options = {
    directory: join(base, 'tree'),
    state: join(base, 'state'),
    clock: { now: () => Date.now() },
    log: (_level: string, event: string) => void events.push(event),
    unprivileged: !isRoot,
  };
  const abandoned: DiskTree[] = [];
  const environment: Environment = {
    directory: options.directory,
    twin: join(base, 'twin'),
    outside: join(base, 'outside'),
    tree: openDiskTree(options),
    events,
    restart: async (inOrder = true) => {
      if (inOrder) await environment.tree.close();
      else abandoned.push(environment.tree);
      environment.tree = openDiskTree(options);
    },
    end: async () => {
      await environment.tree.close();
      rmSync(options.state, { recursive: true });
      for (const tree of abandoned) await tree.close();
      rmSync(base, { recursive: true });
    },
  };
  return environment;
}

/** Returns the object at a path from the root. */
export function at(tree: Tree, path: string): ObjectId {
  return path.split('/').reduce((id, name) => (name === '' ? id : tree.lookup(id, name)), tree.root);
}

export async function text(tree: Tree, id: ObjectId): Promise<string> {
  const bytes = Buffer.alloc(await whenReady(() => tree.attributes(id).size));
  return bytes.toString('latin1', 0, await whenReady(() => tree.read(id, 0, bytes)));
}

/** Returns the code of the `TreeError` that `act` throws, or undefined. Other exceptions propagate. */
export async function treeErrorCode(act: () => unknown): Promise<string | undefined> {
  try {
    await whenReady(act);
    return undefined;
  } catch (error) {
    if (error instanceof TreeError) return error.code;
    throw error;
  }
}
