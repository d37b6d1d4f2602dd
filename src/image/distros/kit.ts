// Writes and opens a kit: a compressed tar with the boot loaders, busybox and the runtime. With it, a server that cannot
// build an image can import one.
import {
  chmodSync,
  copyFileSync,
  createWriteStream,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
} from 'node:fs';
import { basename, dirname, join, relative, resolve } from 'node:path';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';
import * as z from 'zod';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import { runtimeDirectory } from '../../base/installed/runtime.ts';
import type { KernelDonor } from '../boot/kernel-from.ts';
import { isSystemError } from '../failure.ts';
import { tarEnd, tarHead, tarPadding } from '../formats/tar.ts';
import { readRoot } from '../root/root-source.ts';
import { RootWriter } from '../root/root-writer.ts';
import { unpack } from '../root/unpack-root.ts';
import { type Donor, imageDonor, rootsOf } from './donor.ts';
import { findNode } from './nodejs.ts';
import { RootView } from './root-view.ts';
import { allPrograms, collectRuntime, modeInRuntime, type RuntimeFiles } from './runtime.ts';

const indexName = 'kit.json';
const indexSchema = z.object({ format: z.literal(1), loaderPackages: z.record(z.string(), z.string()) });
const kitHint = 'write one on a Debian machine, with: farm image kit FILE';

type Member = readonly [path: string, mode: number, content: Buffer];

/** Returns the programs of its runtime. The same inputs give the same file. Throws `image.kit`, `image.damaged`. */
export async function writeKit(
  donor: Donor,
  node: RuntimeFiles,
  path: string,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const { programs, files: others } = collectRuntime([donor.root()], allPrograms);
  if (!programs.includes('perl'))
    throw new FarmError('image.kit', 'that image has no Perl for a kit', 'make the kit from debian-13');
  const files = new Map([...node, ...others]);
  const target = resolve(path);
  const work = mkdtempSync(join(dirname(target), `.${basename(target)}-`));
  try {
    await donor.writeBusybox(join(work, 'busybox'), signal);
    const index: z.infer<typeof indexSchema> = { format: 1, loaderPackages: donor.loaderPackages };
    const members: Member[] = [
      [indexName, 0o644, Buffer.from(`${JSON.stringify(index, undefined, 2)}\n`)],
      ['busybox', 0o755, readFileSync(join(work, 'busybox'))],
      ...filesBelow(donor.loaders).map(
        (file): Member => [join('loaders', relative(donor.loaders, file)), 0o644, readFileSync(file)],
      ),
      ...[...files].map(([name, content]): Member => [`${runtimeDirectory}/${name}`, modeInRuntime(name), content]),
    ];
    await pipeline(Readable.from(archive(members)), createGzip(), createWriteStream(join(work, 'kit')), { signal });
    renameSync(join(work, 'kit'), target);
    return ['node', ...programs];
  } catch (error) {
    signal.throwIfAborted();
    throw error;
  } finally {
    // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
    removeTree(work);
  }
}

function filesBelow(directory: string): string[] {
  return readdirSync(directory, { withFileTypes: true })
    .flatMap((entry) => (entry.isDirectory() ? filesBelow(join(directory, entry.name)) : join(directory, entry.name)))
    .sort();
}

function* archive(members: readonly Member[]): Iterable<Buffer> {
  for (const [path, mode, content] of members) {
    yield tarHead({ path, kind: 'file', mode, uid: 0, gid: 0, mtime: 0, size: content.length });
    yield content;
    yield tarPadding(content.length);
  }
  yield tarEnd;
}

/** Unpacks a kit into `directory`, which must not exist. Throws `image.kit`. */
export async function openKit(path: string, directory: string, signal: AbortSignal): Promise<Donor> {
  const invalid = (why: string, cause?: unknown) =>
    new FarmError('image.kit', `${path} is not a kit: ${why}`, kitHint, cause);
  const writer = new RootWriter(directory);
  const mtime = { seconds: 0, nanoseconds: 0 };
  writer.addDirectory('.', { mode: 0o755, uid: 0, gid: 0, mtime });
  const route = (name: string) => {
    // This ends the reading of a root's archive at once.
    if (!writer.has(indexName) && name !== indexName) throw invalid(`it does not begin with ${indexName}`);
    writer.addParents(name, mtime);
    return { writer, path: name };
  };
  try {
    await readRoot({ kind: 'tar', path }, [], signal, (tar) => unpack(tar, { route, onEntry: () => {} }));
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof FarmError && error.code === 'image.kit') throw error;
    throw isSystemError(error) && !isAbout(error, path) ? error : invalid(errorMessage(error), error);
  }
  const entries = writer.finish();
  // The loaders are copied from the disk, where a symlink could lead to any file of the server.
  if (entries.some(({ kind }) => kind !== 'file' && kind !== 'directory')) throw invalid('it has links or devices');
  const root = RootView.of(directory, entries);
  const index = indexSchema.safeParse(parseJson(root.text(indexName) ?? ''));
  if (!index.success) throw invalid(`this version of farm cannot read its ${indexName}`);
  if (!root.has('busybox') || root.names('loaders').length === 0) throw invalid('it lacks busybox or the loaders');
  return {
    loaders: join(directory, 'loaders'),
    loaderPackages: index.data.loaderPackages,
    isOriginal: true,
    root: () => root,
    async writeBusybox(to) {
      copyFileSync(join(directory, 'busybox'), to);
      chmodSync(to, 0o755);
    },
  };
}

/** Where a new version can get its Node.js, besides the one that runs farm. */
export interface NodeSources {
  /** Path of a kit. */
  readonly kit?: string | undefined;
  readonly images?: readonly KernelDonor[];
}

/** Returns the Node.js for a new version. `building` is its build directory. Throws `image.kit`, `image.nodejs`. */
export async function nodeFrom(
  { kit, images = [] }: NodeSources,
  building: string,
  signal: AbortSignal,
): Promise<RuntimeFiles> {
  const directory = join(building, 'kit');
  const opened = kit === undefined ? undefined : await openKit(kit, directory, signal);
  const files = findNode(opened?.root(), rootsOf(images.map(imageDonor)));
  // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
  removeTree(directory);
  return files;
}

/** Returns true for an error of a system call on this file, as opposed to one of the server's disk. */
function isAbout(error: unknown, path: string): boolean {
  return error instanceof Error && (('path' in error && error.path === path) || error.message.startsWith('EISDIR'));
}

function parseJson(text: string): unknown {
  try {
    // biome-ignore lint/plugin/jsonParse: the caller applies a schema
    return JSON.parse(text);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}
