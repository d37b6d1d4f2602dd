// In format 2, a root.squashfs with closed files has mode 0600. Up to 0.6.0 it had 0644, so the server's own users could
// read it, and so could an nginx whose configuration is from then.
import { closeSync, fchmodSync, fsyncSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError, WireError } from '../base/errors.ts';
import { parseMtree } from '../image/formats/mtree.ts';
import { closedSquashfsFile, squashfsFile } from '../image/manifest.ts';
import { closedPaths } from '../image/root/closed-files.ts';
import { storedImages } from '../image-store/stored-images.ts';

/** The errors of a version that is incomplete, or that the server may only read. It never serves such a file to all. */
const unchangeable = ['ENOENT', 'EACCES', 'EPERM', 'EROFS'];

export function restrictClosedRoots(farm: string): void {
  for (const { directory, manifest } of storedImages(farm).flatMap(({ versions }) => versions)) {
    if (manifest !== undefined && closedSquashfsFile in manifest.contents) continue;
    unlessError(unchangeable, () => {
      if (mayHaveClosedFiles(directory)) restrict(join(directory, squashfsFile));
    });
  }
}

/** The mode is synced, since the images may be on another disk than the number of the format. */
function restrict(path: string): void {
  const fd = openSync(path, 'r');
  try {
    fchmodSync(fd, 0o600);
    fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

function mayHaveClosedFiles(version: string): boolean {
  try {
    return closedPaths(parseMtree(readFileSync(join(version, 'root.mtree')))).size > 0;
  } catch (error) {
    if (error instanceof WireError) return true;
    throw error;
  }
}
