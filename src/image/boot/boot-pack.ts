// Writes an image's boot pack, which a node loads into its page cache (image/boot-pack/preload.c). It is one zstd stream:
// a line `FILEID SIZE GAP_OFFSET GAP_BYTES SECONDS NANOSECONDS PATH` for each file, an empty line, then the contents in
// the same order, without their gaps.
import { createReadStream, createWriteStream, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { zstdDecompressSync } from 'node:zlib';
import { runtimePrograms } from '../../base/installed/runtime.ts';
import { run } from '../../base/processes.ts';
import { resolveBasePath } from '../../vfs/base.ts';
import { imageBase } from '../../vfs/image-base.ts';
import { exportedObject } from '../formats/elf.ts';
import { type ManifestEntry, parseMtree } from '../formats/mtree.ts';
import { bootPackFile } from '../manifest.ts';
import { imagesSource } from '../recipe.ts';
import { contentPath, filesReadAtBoot } from './pack-list.ts';

/** The node keeps each open while it loads them. The rest come by NFS. */
const maxFiles = 16_384;

/** The node loads a file in steps of this size, so a gap consists of whole steps. */
const rangeBytes = 1 << 20;

interface Gap {
  readonly offset: number;
  readonly bytes: number;
}

/** Returns the part of a file that the pack leaves out. A quarter of Node.js is ICU's data, of which it reads little. */
function gapOf(rootDirectory: string, file: ManifestEntry): Gap {
  const isNode = `/${file.path}` === `${runtimePrograms}/node`;
  const data = isNode ? exportedObject(readFileSync(contentPath(rootDirectory, file)), /^icudt\d+_dat$/) : undefined;
  if (data === undefined) return { offset: 0, bytes: 0 };
  const offset = Math.ceil(data.offset / rangeBytes) * rangeBytes;
  return { offset, bytes: Math.max(0, Math.floor((data.offset + data.bytes) / rangeBytes) * rangeBytes - offset) };
}

/** Returns the path of farm-pack; undefined if it was not compiled when farm was installed. */
export function packProgram(): string | undefined {
  const path = join(imagesSource, '../dist/initramfs/farm-pack');
  return existsSync(path) ? path : undefined;
}

/** Adds boot.pack to a version that is being built, unless the root has none of the files. Throws `program.*`. */
export async function writeBootPack(building: string, signal: AbortSignal): Promise<void> {
  const rootDirectory = join(building, 'root');
  const entries = parseMtree(readFileSync(join(building, 'root.mtree')));
  const files = filesReadAtBoot(entries, rootDirectory)
    .slice(0, maxFiles)
    .map((file) => ({ ...file, gap: gapOf(rootDirectory, file) }));
  if (files.length === 0) return;
  const base = imageBase(building, rootDirectory, entries);
  const index = files.map(({ path, gap }) => {
    const served = resolveBasePath(base, path);
    if (served === undefined) throw new Error(`${path} is in the manifest, and not in its tree`);
    return `${served.id} ${served.size} ${gap.offset} ${gap.bytes} ${served.mtime.seconds} ${served.mtime.nanoseconds} ${path}\n`;
  });
  async function* content(): AsyncIterable<Buffer> {
    yield Buffer.from(`${index.join('')}\n`, 'latin1');
    for (const file of files) {
      const { offset, bytes } = file.gap;
      const path = contentPath(rootDirectory, file);
      if (offset > 0) yield* createReadStream(path, { end: offset - 1, highWaterMark: rangeBytes });
      yield* createReadStream(path, { start: offset + bytes, highWaterMark: rangeBytes });
    }
  }
  const plain = `${bootPackFile}.plain`;
  await pipeline(content, createWriteStream(join(building, plain)), { signal });
  // The output is the same for any number of threads. The piece list makes a checksum needless.
  await run('zstd', ['-9', '-T0', '--no-check', '--quiet', '--rm', plain, '-o', bootPackFile], {
    cwd: building,
    signal,
  });
}

/** Returns the absolute paths of the files in a pack. */
export function packedPaths(packFile: string): string[] {
  const bytes = zstdDecompressSync(readFileSync(packFile));
  const lines = bytes.toString('latin1', 0, bytes.indexOf('\n\n')).split('\n');
  return lines.map((line) => line.replace(/^(\S+ ){6}/, '/'));
}
