// Sums up, for each node, all that its private tree is compared with. An edit that leaves a node's sum alone, such as
// that of a password or of another node's file, cannot begin or end a conflict there.
import { createHash } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { imagesDirectory } from '../../config/directory.ts';
import { type Farm, type Node, tagClient } from '../../config/farm.ts';
import type { Images } from '../../image-store/images.ts';
import { isOwned } from '../../overlays/managed/owned-files.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import { fileStamp } from './stamps.ts';

const hostTag = /\$\$HOST=([^$/]+)\$\$$/;

function sum(parts: unknown): string {
  return createHash('sha256').update(JSON.stringify(parts)).digest('base64url');
}

function overlayFileSum({ body, ...file }: OverlayFile): string {
  const content = body.kind === 'bytes' ? createHash('sha256').update(body.bytes).digest('hex') : body;
  return sum([file, content]);
}

/** Earlier versions count too, since a tree gets its owners' names from the one that it was last used with. */
function imageStamp(directory: string, name: string, images: Images): string {
  const image = join(imagesDirectory(directory), name);
  const names = unlessError(['ENOENT', 'ENOTDIR', 'EACCES'], () => readdirSync(image)) ?? [];
  const versions = names.filter((version) => /^[0-9a-f]{12}$/.test(version));
  const manifests = versions.sort().map((version) => [version, fileStamp(join(image, version, 'root.mtree'))]);
  return sum([images.current(name), manifests]);
}

/** Returns the settings of a node on which its conflicts depend. */
export function comparedSettings(farm: Farm, node: Node): unknown {
  const { image, root, forget } = node.profile;
  return [tagClient(farm, node), image, root, forget];
}

/** Leaves out the files that only the farm may write, such as those of accounts. The server corrects those instead. */
export function comparedFiles(overlay: readonly OverlayFile[]): readonly OverlayFile[] {
  return overlay.filter(({ path }) => !isOwned(path, true));
}

/** `overlay` includes the agent's files, so the stamps also change with farm itself. */
export function baseStamps(farm: Farm, overlay: readonly OverlayFile[], images: Images): (node: Node) => string {
  const ownFiles = new Map<string | undefined, string[]>(farm.nodes.map(({ name }) => [name, []]));
  const commonFiles: string[] = [];
  // A file for one node creates the directories above it for all nodes.
  const plainPaths = new Set<string>();
  for (const file of comparedFiles(overlay)) {
    const own = ownFiles.get(hostTag.exec(file.path)?.[1]);
    (own ?? commonFiles).push(overlayFileSum(file));
    if (own !== undefined) plainPaths.add(file.path.replace(hostTag, ''));
  }
  const common = sum([commonFiles, [...plainPaths].sort()]);
  const ofImages = new Map<string, string>();
  return (node) => {
    const { image } = node.profile;
    const ofImage = ofImages.get(image) ?? imageStamp(farm.directory, image, images);
    ofImages.set(image, ofImage);
    return sum([common, ownFiles.get(node.name), ofImage, comparedSettings(farm, node)]);
  };
}
