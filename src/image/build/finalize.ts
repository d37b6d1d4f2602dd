// Ends a build: derives the files that speed up a boot, signs files, computes the version from checksums, writes
// manifest.json, shares unchanged files with the current version, and publishes the version.
import { createHash, type KeyObject } from 'node:crypto';
import { chmodSync, createReadStream, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeWorldReadable } from '../../base/files/owner.ts';
import { writeBootPack } from '../boot/boot-pack.ts';
import { commonInitramfsFile } from '../boot/common-initramfs.ts';
import { partsFile, partsIndexFile, splitInitramfs } from '../boot/initramfs-parts.ts';
import { absentLoaders, loaderContents, writeNetBootImage } from '../boot/loader-packages.ts';
import { pieceList, piecesSuffix } from '../boot/pieces.ts';
import { parseMtree } from '../formats/mtree.ts';
import {
  type BuiltImage,
  bootPackFile,
  closedSquashfsFile,
  type ImageManifest,
  type InitramfsPart,
  isOutdated,
  type RootPart,
  squashfsFile,
  versionOf,
} from '../manifest.ts';
import { linkedVersion, type NewVersionLink, publish } from '../publish.ts';
import { closedPaths } from '../root/closed-files.ts';
import { shareFiles } from '../share-files.ts';
import { signatureSuffix, signFile } from '../sign.ts';

/** Publishes `building` as a version of the image, and points `link` at it. Throws `signal.reason` if aborted. */
export async function finalizeImage(
  building: string,
  imageDirectory: string,
  about: RootPart & InitramfsPart,
  signingKey: KeyObject | undefined,
  signal: AbortSignal,
  link?: NewVersionLink,
): Promise<BuiltImage> {
  await addDerivedFiles(building, about, signal);
  if (signingKey !== undefined) await signContents(signingKey, building);
  const contents = await hashContents(building);
  const version = versionOf(contents);
  const { name } = about;
  const absent = absentLoaders(building);
  const manifest: ImageManifest = { ...about, contents, missingLoaders: absent.length > 0 ? absent : undefined };
  writeFileSync(join(building, 'manifest.json'), `${JSON.stringify(manifest, undefined, 2)}\n`);
  // Files in root/ already have their owners and modes.
  const paths = ['manifest.json', ...Object.keys(contents)].flatMap((path) => [path, dirname(path)]);
  for (const path of new Set(paths)) makeWorldReadable(join(building, path), dirname(imageDirectory));
  restrictClosedFiles(building);
  const current = linkedVersion(imageDirectory, 'current');
  // A version that is there already is kept, or replaced if it is damaged.
  if (current !== undefined && !existsSync(join(imageDirectory, version)))
    await shareFiles(building, join(imageDirectory, current), signal);
  signal.throwIfAborted();
  return { name, version, directory: await publish(building, imageDirectory, version, link), manifest };
}

/** Keeps the server's own users, and nginx, from the squashfs that has the closed files. */
function restrictClosedFiles(building: string): void {
  const [file = squashfsFile] = present(building, [closedSquashfsFile]);
  const hasClosedFiles = closedPaths(parseMtree(readFileSync(join(building, 'root.mtree')))).size > 0;
  if (hasClosedFiles) chmodSync(join(building, file), 0o600);
}

/** Adds the parts of the initramfs, the boot pack and the lists of pieces, as far as the initramfs can use them. */
async function addDerivedFiles(building: string, about: RootPart & InitramfsPart, signal: AbortSignal): Promise<void> {
  const { initramfs, kernel, epoch } = about;
  // A root without modules depends on all drivers of the initramfs.
  const hasModules = readFileSync(join(building, 'root.mtree')).includes(`/modules/${kernel.release}/modules.devname `);
  if (!isOutdated(about) && hasModules) await splitInitramfs(building, epoch, signal);
  // An Etherboot ROM loads this file at every boot, and exists for none of the omitted cards.
  if (existsSync(join(building, commonInitramfsFile))) writeNetBootImage(building, commonInitramfsFile);
  if (isOutdated(about) || !initramfs.usesPeers) return;
  await writeBootPack(building, signal);
  for (const name of present(building, [bootPackFile, squashfsFile]))
    writeFileSync(join(building, `${name}${piecesSuffix}`), await pieceList(join(building, name)));
}

function present(building: string, names: readonly string[]): string[] {
  return names.filter((name) => existsSync(join(building, name)));
}

/** Signs the files that nodes load. Boot loaders do not verify them; see docs/reference/boot.md. */
async function signContents(key: KeyObject, building: string): Promise<void> {
  const pieceLists = [bootPackFile, squashfsFile].map((name) => `${name}${piecesSuffix}`);
  for (const name of present(building, ['kernel', 'initramfs', squashfsFile, ...pieceLists])) {
    writeFileSync(join(building, `${name}${signatureSuffix}`), await signFile(key, join(building, name)));
  }
}

/** Returns hash and size of every file but those in root/, whose hashes are in root.mtree. */
async function hashContents(building: string): Promise<ImageManifest['contents']> {
  const names = [
    'root.mtree',
    squashfsFile,
    'kernel',
    'initramfs',
    ...present(building, [bootPackFile, closedSquashfsFile, commonInitramfsFile, partsFile, partsIndexFile]),
    ...readdirSync(building).filter((name) => name.endsWith(signatureSuffix) || name.endsWith(piecesSuffix)),
    ...loaderContents(building),
  ].sort();
  const contents: Record<string, ImageManifest['contents'][string]> = {};
  for (const name of names) {
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(join(building, name))) hash.update(chunk);
    contents[name] = { sha256: hash.digest('hex'), size: statSync(join(building, name)).size };
  }
  return contents;
}
