// Creates a farm whose image has a few directories and one file, enough to serve NFS.
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatMtree } from '../../src/image/formats/mtree.ts';

/** Creates the current version of `debian-13`, with /etc/issue and the directories in `further`. */
export function makeSmallImage(farm: string, version: string, further: readonly string[]): void {
  const image = join(farm, 'images', 'debian-13', version);
  const common = {
    mode: 0o755,
    uid: 0,
    gid: 0,
    size: 0,
    mtime: { seconds: 1_750_000_000, nanoseconds: 0 },
    target: undefined,
    device: undefined,
  };
  const rest = { ...common, inode: undefined, sha256: undefined };
  const directories = ['.', 'etc', ...further].sort().map((path) => ({ ...rest, path, kind: 'directory' as const }));
  mkdirSync(join(image, 'root', 'etc'), { recursive: true });
  writeFileSync(join(image, 'root', 'etc', 'issue'), 'image\n');
  writeFileSync(
    join(image, 'root.mtree'),
    formatMtree([...directories, { ...rest, path: 'etc/issue', kind: 'file', size: 6, sha256: 'ab'.repeat(32) }]),
  );
  rmSync(join(image, '..', 'current'), { force: true });
  symlinkSync(version, join(image, '..', 'current'));
}

/** Writes the farm's key, and farm.yaml with these lines. */
export function makeSmallFarm(farm: string, lines: readonly string[]): void {
  mkdirSync(join(farm, 'state'), { recursive: true, mode: 0o700 });
  writeFileSync(join(farm, 'state', 'key'), `${'5a'.repeat(32)}\n`, { mode: 0o600 });
  writeFileSync(join(farm, 'farm.yaml'), `${lines.join('\n')}\n`);
}
