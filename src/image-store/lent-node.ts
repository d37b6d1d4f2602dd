// Lends the server's Node.js to the stored versions that have none for the agent. Their nodes get the agent from the
// server, also while they run, so they must get its runtime too. See src/image/README.md#outdated-versions.
import { existsSync, mkdirSync, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { removeTree } from '../base/files/remove-tree.ts';
import { runtimeDirectory } from '../base/installed/runtime.ts';
import { syncDirectory } from '../base/journal/journal.ts';
import { lentNodeDirectory } from '../config/directory.ts';
import { lentOrigin } from '../image/build/overlay-files.ts';
import { modeInRuntime, type RuntimeFiles } from '../image/distros/runtime.ts';
import { fileBody } from '../vfs/base.ts';
import type { OverlayFile } from '../vfs/graft.ts';

export function hasLentNode(farm: string): boolean {
  return existsSync(lentNodeDirectory(farm));
}

/** Stores the copy that nodes get. It never changes afterwards, because running agents have it mapped. */
export function storeLentNode(farm: string, files: RuntimeFiles): void {
  const unfinished = unfinishedDirectory(farm);
  try {
    for (const [name, content] of files) {
      mkdirSync(dirname(join(unfinished, name)), { recursive: true });
      writeFileSync(join(unfinished, name), content, { flush: true });
    }
    for (const directory of new Set(files.keys().map(dirname))) syncDirectory(join(unfinished, directory));
    renameSync(unfinished, lentNodeDirectory(farm));
  } finally {
    // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
    removeTree(unfinished);
  }
}

export function removeLentNode(farm: string): void {
  if (hasLentNode(farm)) renameSync(lentNodeDirectory(farm), unfinishedDirectory(farm));
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(unfinishedDirectory(farm));
}

function unfinishedDirectory(farm: string): string {
  return `${lentNodeDirectory(farm)}.new`;
}

/** Returns the stored copy as files of an overlay; none if there is no copy. */
export function lentNodeFiles(farm: string): readonly OverlayFile[] {
  if (!hasLentNode(farm)) return [];
  const top = lentNodeDirectory(farm);
  return readdirSync(top, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(top, join(entry.parentPath, entry.name)))
    .sort()
    .map((name) => {
      const stat = statSync(join(top, name));
      const body = fileBody(join(top, name), stat);
      const path = `${runtimeDirectory}/${name}`;
      return { path, mode: modeInRuntime(name), uid: 0, gid: 0, body, size: stat.size, origin: lentOrigin };
    });
}
