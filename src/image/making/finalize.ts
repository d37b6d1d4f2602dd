// Ends a build: signs files, computes the version from checksums, writes manifest.json, and publishes the version.
import { createHash, type KeyObject } from 'node:crypto';
import { createReadStream, readdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeWorldReadable } from '../../base/owner.ts';
import { loaderContents } from '../boot/loader-packages.ts';
import { type BuiltImage, type ImageManifest, squashfsFile, versionOf } from '../manifest.ts';
import { publish } from '../publish.ts';
import { signatureSuffix, signFile } from '../sign.ts';

/** Publishes `building` as the image's current version. Throws `signal.reason` if aborted. */
export async function finalizeImage(
  building: string,
  imageDirectory: string,
  about: Omit<ImageManifest, 'format' | 'contents'>,
  signingKey: KeyObject | undefined,
  signal: AbortSignal,
): Promise<BuiltImage> {
  if (signingKey !== undefined) await signContents(signingKey, building);
  const contents = await hashContents(building);
  const version = versionOf(contents);
  const { name, suite, epoch, kernel, ...rest } = about;
  const manifest: ImageManifest = { name, format: 1, suite, epoch, kernel, contents, ...rest };
  writeFileSync(join(building, 'manifest.json'), `${JSON.stringify(manifest, undefined, 2)}\n`);
  // Files in root/ already have their owners and modes.
  const paths = ['manifest.json', ...Object.keys(contents)].flatMap((path) => [path, dirname(path)]);
  for (const path of new Set(paths)) makeWorldReadable(join(building, path), dirname(imageDirectory));
  signal.throwIfAborted();
  return { name, version, directory: await publish(building, imageDirectory, version), manifest };
}

/** Signs the files that nodes load. Boot loaders do not verify them; see docs/decisions/signatures.md. */
async function signContents(key: KeyObject, building: string): Promise<void> {
  for (const name of ['kernel', 'initramfs', squashfsFile]) {
    writeFileSync(join(building, `${name}${signatureSuffix}`), await signFile(key, join(building, name)));
  }
}

/** Returns hash and size of every file but those in root/, whose hashes are in root.mtree. */
async function hashContents(building: string): Promise<ImageManifest['contents']> {
  const signatures = readdirSync(building).filter((name) => name.endsWith(signatureSuffix));
  const names = ['root.mtree', squashfsFile, 'kernel', 'initramfs', ...signatures, ...loaderContents(building)].sort();
  const contents: Record<string, ImageManifest['contents'][string]> = {};
  for (const name of names) {
    const hash = createHash('sha256');
    for await (const chunk of createReadStream(join(building, name))) hash.update(chunk);
    contents[name] = { sha256: hash.digest('hex'), size: statSync(join(building, name)).size };
  }
  return contents;
}
