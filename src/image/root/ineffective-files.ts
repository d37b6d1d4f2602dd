// Finds configuration in an image's root that does not act on a node as its author would expect.
import { lstatSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { isWithin } from '../../base/files/paths.ts';

export interface IneffectiveFile {
  /** The path in the root. An overlay file of this name settles the matter. */
  readonly path: string;
  readonly message: string;
  readonly hint: string;
}

const maxFileBytes = 1024 * 1024;

/** Built-in overlay files hide these. The pattern finds a line that an administrator has added. */
const hiddenFiles = [
  {
    path: 'etc/fstab',
    ownLine: /^[ \t]*[^#\s]\S*[ \t]+\/(?!(boot|proc|sys|dev|media)\b)\S+[ \t]/m,
    hint: 'move them to `mounts` in farm.yaml, or add them with: farm overlay edit /etc/fstab',
  },
  { path: 'etc/hosts', ownLine: /^[ \t]*(?!127\.)\d+\./m, hint: 'add them with: farm overlay edit /etc/hosts' },
];

export function findIneffectiveFiles(root: string): readonly IneffectiveFile[] {
  const found: IneffectiveFile[] = [];
  for (const { path, ownLine, hint } of hiddenFiles) {
    const stat = statInRoot(root, path);
    if (stat?.isFile() && stat.size <= maxFileBytes && ownLine.test(readFileSync(join(root, path), 'latin1')))
      found.push({
        path,
        message: `nodes do not get the lines of the image's /${path}, since farm writes that file`,
        hint,
      });
  }
  const path = 'etc/systemd/network';
  if (statInRoot(root, path)?.isDirectory() && readdirSync(join(root, path)).some((name) => name.endsWith('.network')))
    found.push({
      path,
      message: `the image's files in /${path} do not start systemd-networkd`,
      hint: `use \`interfaces\` in farm.yaml, or move the files to overlays/root/${path}`,
    });
  return found;
}

/** Returns undefined if the path is missing, or if a link leads out of the root. */
function statInRoot(root: string, path: string) {
  return unlessError(['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'], () =>
    isWithin(realpathSync(dirname(join(root, path))), realpathSync(root)) ? lstatSync(join(root, path)) : undefined,
  );
}
