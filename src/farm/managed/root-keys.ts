// Decides where nodes get root's keys (docs/decisions/overlays.md#roots-keys). The overlays write them as root's
// authorized_keys. Each version of that file is also served as a file of farm's, which no tool on a node appends to.
import type { OverlayFile } from '../../tree/graft.ts';

export const homeKeysPath = 'root/.ssh/authorized_keys';
export const farmKeysPath = 'etc/ssh/farm_authorized_keys';
/** The drop-in that makes sshd read `farmKeysPath`. The first Match block wins, so it sorts before others. */
export const farmKeysSetting = 'etc/ssh/sshd_config.d/00-farm-root.conf';

/** This file also hides the image's, whose keys `ssh_keys` replaces. */
const homeWithoutKeys = `# Keys for this node alone. \`ssh_keys\` of farm.yaml are in /${farmKeysPath}.\n`;

export function withText(file: OverlayFile, text: string): OverlayFile {
  const bytes = Buffer.from(text, 'latin1');
  return { ...file, body: { kind: 'bytes', bytes }, size: bytes.length };
}

/**
 * Adds the versions of farm's file to `files`. The built-in authorized_keys loses its keys unless `isHomeNeeded`; the
 * administrator's versions stay as they are.
 */
export function placeRootKeys(
  files: Map<string, OverlayFile>,
  isOwn: (file: OverlayFile) => boolean,
  isHomeNeeded: () => boolean,
): void {
  for (const file of [...files.values()].filter(({ path }) => path.split('$$')[0] === homeKeysPath)) {
    const { body, size, origin } = file;
    const copy = {
      path: file.path.replace(homeKeysPath, farmKeysPath),
      mode: 0o600,
      uid: 0,
      gid: 0,
      body,
      size,
      origin,
    };
    // The empty version keeps `ssh_keys` from the nodes for which the administrator has replaced them by a symlink.
    if (!files.has(copy.path)) files.set(copy.path, body.kind === 'symlink' ? withText(copy, '') : copy);
    if (!isOwn(file) && !isHomeNeeded()) files.set(file.path, withText(file, homeWithoutKeys));
  }
}

/** Puts the keys back into the built-in authorized_keys, for an SSH server that may not read farm's file. */
export function withHomeKeys(files: readonly OverlayFile[]): readonly OverlayFile[] {
  const keys = files.find(({ path }) => path === farmKeysPath);
  return files.map((file) => {
    const { path, body } = file;
    const lacksKeys = path === homeKeysPath && body.kind === 'bytes' && body.bytes.toString() === homeWithoutKeys;
    return lacksKeys && keys !== undefined ? { ...file, body: keys.body, size: keys.size } : file;
  });
}

/** A key is known by its base64 text, whatever options and comment it has (sshd(8), AUTHORIZED_KEYS FILE FORMAT). */
export function keysIn(line: string): readonly string[] {
  return /^\s*#/.test(line) ? [] : (line.match(/AAAA[A-Za-z0-9+/]{20,}/g) ?? []);
}
