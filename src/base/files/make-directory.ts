// mkdir -p with accurate errors. Node's recursive mkdir reports ENOENT on a read-only file system, because libuv treats
// any error as a missing parent.
import { existsSync, mkdirSync } from 'node:fs';
import { dirname } from 'node:path';

/** Creates `path` and any missing parents. Existing directories are unchanged. */
export function makeDirectory(path: string, mode = 0o777): void {
  if (existsSync(path)) return;
  makeDirectory(dirname(path));
  mkdirSync(path, { mode });
}
