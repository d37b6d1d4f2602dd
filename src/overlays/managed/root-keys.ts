// Decides where nodes get root's keys (src/overlays/managed/README.md#roots-keys). The overlays write them as root's
// authorized_keys. Each version of that file is also served as a file of farm's, which no tool on a node appends to.
import { type Farm, tagClient } from '../../config/farm.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import { lookupAt } from '../overlay-lookup.ts';

export const homeKeysPath = 'root/.ssh/authorized_keys';
const taggedHomeKeys = `${homeKeysPath}$$`;
export const farmKeysPath = 'etc/ssh/farm_authorized_keys';
/** The drop-in that makes sshd read `farmKeysPath`. The first Match block wins, so it sorts before others. */
export const farmKeysSetting = 'etc/ssh/sshd_config.d/00-farm-root.conf';

/**
 * This line is all that the built-in authorized_keys has, which still hides the image's. `farm overlay edit` begins a
 * new version with the node's text, so the line must stay true in the administrator's versions.
 */
const keysElsewhere = `# With this line, \`ssh_keys\` of farm.yaml apply too. They are in /${farmKeysPath}.`;

const noKeysOrigin = `no keys, since the node has another /${homeKeysPath}`;

export function overlayFileText({ body }: OverlayFile): string {
  return body.kind === 'bytes' ? body.bytes.toString('latin1') : '';
}

/** Returns true for a version of authorized_keys that leaves `ssh_keys` to farm's file. */
export function lacksSshKeys(text: string): boolean {
  return text.includes(keysElsewhere);
}

function isHomeKeys({ path }: OverlayFile): boolean {
  return path === homeKeysPath || path.startsWith(taggedHomeKeys);
}

export function withText(file: OverlayFile, text: string): OverlayFile {
  const bytes = Buffer.from(text, 'latin1');
  return { ...file, body: { kind: 'bytes', bytes }, size: bytes.length };
}

/** Returns true for a version of authorized_keys in a tagged directory. */
function isInTaggedDirectory(file: OverlayFile): boolean {
  if (!file.path.startsWith('root') || !file.path.includes('$$') || isHomeKeys(file)) return false;
  return file.path.replace(/\$\$[^$/]*\$\$(?=\/|$)/g, '') === homeKeysPath;
}

/** Returns a version of farm's file that has the content of `source`, and is empty without one. */
export function farmKeysVersion(tag: string, source: OverlayFile | undefined): OverlayFile {
  const { body = { kind: 'bytes', bytes: Buffer.alloc(0) }, size = 0, origin = noKeysOrigin } = source ?? {};
  return { path: `${farmKeysPath}${tag}`, mode: 0o600, uid: 0, gid: 0, body, size, origin };
}

/**
 * Gives each node, as farm's file, the keys of the authorized_keys that it gets. The built-in authorized_keys loses its
 * keys unless `isHomeNeeded`.
 */
export function placeRootKeys(
  files: Map<string, OverlayFile>,
  farm: Farm,
  isOwn: (file: OverlayFile) => boolean,
  isHomeNeeded: boolean,
): void {
  const keyLines = Buffer.from(farm.sshKeys.join('\n')).toString('latin1');
  // A symlink gives an empty text, which keeps `ssh_keys` from its nodes like any other version.
  const withKeys = (file: OverlayFile): OverlayFile =>
    file.body.kind === 'file'
      ? file
      : withText(
          file,
          overlayFileText(file).replace(keysElsewhere, () => keyLines),
        );
  const given = [...files.values()];
  const ownFarmKeys = lookupAt(given, farmKeysPath);
  const homeKeys = lookupAt(given, homeKeysPath);
  for (const file of given.filter(isHomeKeys)) {
    const version = farmKeysVersion(file.path.slice(homeKeysPath.length), withKeys(file));
    if (!files.has(version.path)) files.set(version.path, version);
    if (isHomeNeeded && lacksSshKeys(overlayFileText(file))) files.set(file.path, withKeys(file));
    if (!isHomeNeeded && !isOwn(file)) files.set(file.path, withText(file, `${keysElsewhere}\n`));
  }
  // `withHomeKeys` could not find the keys of these by their names.
  for (const file of given.filter(isInTaggedDirectory))
    if (lacksSshKeys(overlayFileText(file))) files.set(file.path, withKeys(file));
  // A directory's tag cannot be put on farm's file, where it would rank differently. A node's address outranks all.
  const farmKeys = lookupAt(files.values(), farmKeysPath);
  for (const client of farm.nodes.map((node) => tagClient(farm, node))) {
    const home = homeKeys(client);
    const isRight = home === undefined ? farmKeys(client) === undefined : isHomeKeys(home);
    if (isRight || ownFarmKeys(client) !== undefined) continue;
    const version = farmKeysVersion(`$$IP=${client.address}$$`, home && withKeys(home));
    files.set(version.path, version);
  }
}

/** Puts `ssh_keys` back into authorized_keys, for an SSH server that may not read farm's file. */
export function withHomeKeys(files: readonly OverlayFile[]): readonly OverlayFile[] {
  const byPath = new Map(files.map((file) => [file.path, file]));
  return files.map((file) => {
    const lacksKeys = isHomeKeys(file) && lacksSshKeys(overlayFileText(file));
    const whole = lacksKeys ? byPath.get(file.path.replace(homeKeysPath, farmKeysPath)) : undefined;
    return whole === undefined ? file : { ...file, body: whole.body, size: whole.size };
  });
}

/** A key is known by its base64 text, whatever options and comment it has (sshd(8), AUTHORIZED_KEYS FILE FORMAT). */
export function keysIn(line: string): readonly string[] {
  return /^\s*#/.test(line) ? [] : (line.match(/AAAA[A-Za-z0-9+/]{20,}/g) ?? []);
}
