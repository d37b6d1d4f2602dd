// Lists busybox applets and builds a busybox-only root file system (recipe `base: busybox`).
import { readFileSync } from 'node:fs';
import { run } from '../../base/processes.ts';
import type { RootWriter } from '../root/root-writer.ts';

/**
 * Returns applet paths such as `usr/bin/env`, except `linuxrc`. Runs busybox, so it must match the host's architecture.
 */
export async function appletPaths(busybox: string, signal: AbortSignal): Promise<readonly string[]> {
  const listed = (await run(busybox, ['--list-full'], { signal })).toString('latin1').split('\n');
  return listed.filter((path) => /^(usr\/)?s?bin\/[^/]+$/.test(path));
}

/** Directories of every root, with their modes if these are not 0755. */
const directories: readonly (readonly [path: string, mode?: number])[] = [
  ['dev'],
  ['etc'],
  ['home'],
  ['mnt'],
  ['proc'],
  ['root', 0o700],
  ['run'],
  ['sys'],
  ['tmp', 0o1777],
  ['usr'],
  ['usr/bin'],
  ['usr/sbin'],
  ['usr/lib'],
  ['var'],
  ['var/log'],
  ['var/tmp', 0o1777],
];

/** Adds busybox, its licence, applet links and the standard directories. Files from packages take precedence. */
export async function addBusyboxRoot(
  root: RootWriter,
  busybox: string,
  licence: string,
  epoch: number,
  signal: AbortSignal,
): Promise<void> {
  const metadata = { mode: 0o755, uid: 0, gid: 0, mtime: { seconds: epoch, nanoseconds: 0 } };
  for (const [path, mode = 0o755] of directories) if (!root.has(path)) root.addDirectory(path, { ...metadata, mode });
  for (const path of ['bin', 'sbin', 'lib']) if (!root.has(path)) root.addSymlink(path, metadata, `usr/${path}`);
  root.remove('usr/bin/busybox');
  await root.addFile('usr/bin/busybox', metadata, [readFileSync(busybox)]);
  const copyright = 'usr/share/doc/busybox-static/copyright';
  root.addParents(copyright, metadata.mtime);
  await root.addFile(copyright, { ...metadata, mode: 0o644 }, [readFileSync(licence)]);
  for (const applet of [...(await appletPaths(busybox, signal)), 'sbin/init']) {
    const path = applet.replace(/^(usr\/)?/, 'usr/');
    if (!root.has(path)) root.addSymlink(path, metadata, '/usr/bin/busybox');
  }
}

/** Matches package manager files left by mmdebstrap, and documentation other than licences. */
export function isExcludedFromBusyboxRoot(path: string): boolean {
  return /^(etc\/(apt|dpkg|hostname|resolv\.conf)|usr\/(lib\/dpkg|share\/(doc\/[^/]+\/(?!copyright$).+|dpkg|lintian|bug|man|info|locale))|var\/(lib|cache|log)\/(apt|dpkg))(\/|$)/.test(
    path,
  );
}
