// Creates tiny images in the `farm image build` layout, with valid checksums.
import { createHash } from 'node:crypto';
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { formatMtree } from '../../src/image/formats/mtree.ts';
import { type ImageManifest, type InitramfsFacts, manifestFormat, versionOf } from '../../src/image/manifest.ts';
import { type NewVersionLink, openBuildDirectory, publish } from '../../src/image/publish.ts';
import { RootWriter } from '../../src/image/root/root-writer.ts';

export interface MadeImage {
  readonly name: string;
  /** File contents by root-relative path. */
  readonly files: Readonly<Record<string, string>>;
  /** The mode of those files. Default: 0644. */
  readonly mode?: number;
  /** The modes of empty directories, by name, at the top of the root. */
  readonly directories?: Readonly<Record<string, number>>;
  readonly packages?: Readonly<Record<string, string>>;
  readonly release?: string;
  readonly missingLoaders?: readonly string[];
  /** Milliseconds since the epoch. */
  readonly built?: number;
  readonly link?: NewVersionLink;
  readonly initramfs?: Partial<InitramfsFacts>;
  /** The contents of further files of the version, such as root.squashfs. */
  readonly bootFiles?: Readonly<Record<string, string>>;
  /** Makes it as an older farm would. */
  readonly isOutdated?: boolean;
}

const epoch = 1_750_000_000;

/** Publishes an image in `images` and returns its version. */
export async function makeImage(
  images: string,
  {
    name,
    files,
    mode = 0o644,
    directories = {},
    packages = {},
    release = '6.12.1-amd64',
    built = epoch * 1000,
    missingLoaders,
    link,
    initramfs,
    bootFiles,
    isOutdated,
  }: MadeImage,
): Promise<string> {
  const directory = join(images, name);
  const building = openBuildDirectory(directory);
  const root = new RootWriter(join(building, 'root'));
  const metadata = { mode: 0o755, uid: 0, gid: 0, mtime: { seconds: epoch, nanoseconds: 0 } };
  root.addDirectory('.', metadata);
  for (const [path, content] of Object.entries(files)) {
    root.addParents(path, metadata.mtime);
    await root.addFile(path, { ...metadata, mode }, [Buffer.from(content)]);
  }
  for (const [path, mode] of Object.entries(directories)) root.addDirectory(path, { ...metadata, mode });
  root.addSymlink('lib', metadata, 'usr/lib');
  root.addDirectory('dev', metadata);
  root.addSpecial('dev/null', metadata, 'character', { major: 1, minor: 3 });
  const entries = root.finish();
  writeFileSync(join(building, 'root.mtree'), formatMtree(entries));
  mkdirSync(join(building, 'loaders'));
  const parts: Record<string, string | Buffer> = {
    initramfs: 'initramfs',
    kernel: 'kernel',
    'loaders/ipxe.efi': 'a loader',
    ...bootFiles,
  };
  for (const [path, content] of Object.entries(parts)) writeFileSync(join(building, path), content);
  const all: Record<string, string | Buffer> = { ...parts, 'root.mtree': formatMtree(entries) };
  const contents = Object.fromEntries(
    Object.entries(all).map(([path, content]) => [
      path,
      { sha256: createHash('sha256').update(content).digest('hex'), size: content.length },
    ]),
  );
  const manifest: ImageManifest = {
    name,
    format: isOutdated ? 1 : manifestFormat,
    suite: 'trixie',
    epoch,
    kernel: { release, package: 'linux-image-amd64', packageVersion: '6.12.1-1' },
    contents,
    root: { paths: entries.length, bytes: root.bytes },
    initramfs: {
      modules: 0,
      unpackedBytes: 9,
      choice: 'all',
      lacksFirmware: [],
      modprobe: [],
      usesPeers: false,
      streamsRoot: false,
      opensTunnel: false,
      makesBond: false,
      ...initramfs,
    },
    packages,
    bootPackages: { ipxe: '1.21' },
    lostAttributes: [],
    missingLoaders,
  };
  const path = join(building, 'manifest.json');
  writeFileSync(path, JSON.stringify(manifest));
  utimesSync(path, built / 1000, built / 1000);
  const version = versionOf(contents);
  await publish(building, directory, version, link);
  return version;
}
