// Adds the archive's files to what restic has restored, in a directory that nobody else can change meanwhile.
import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  existsSync,
  ftruncateSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  renameSync,
  symlinkSync,
  unlinkSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { mknodAt, setTimesSync } from '../../../base/disk/system-calls.ts';
import { errorMessage, hasCode, systemCode } from '../../../base/errors.ts';
import { removeTree } from '../../../base/files/remove-tree.ts';
import { ArchiveReader, type ArchiveRecord, damaged } from './format.ts';
import { closing, entryOf, openDirectory, openEntry, pathOf, setAttributes } from './objects.ts';

type RecordOf<Kind> = Extract<ArchiveRecord, { kind: Kind }>;

export const noSpaceCodes: readonly string[] = ['ENOSPC', 'EDQUOT'];

/** The most names of a path that a message shows. */
const maxShownNames = 20;

/**
 * Restores the farm-relative `path`, or everything for '', with its parents. Returns a message for each object that
 * could not be created. Throws `WireError` for a damaged archive, and the errors of `noSpaceCodes`.
 */
export async function unpackArchive(
  stream: AsyncIterable<Buffer>,
  stage: string,
  path: string,
): Promise<readonly string[]> {
  using unpacker = new Unpacker(new ArchiveReader(stream), stage, path);
  return await unpacker.unpack();
}

class Unpacker implements Disposable {
  private readonly reader: ArchiveReader;
  private readonly wanted: readonly string[];
  /** Has a further name of each restored file with hard links, since its own path may be too long for link(2). */
  private readonly links: string;
  /** The directories that have been entered, each with what sets its attributes once it is filled. */
  private readonly levels: { readonly name: string; readonly finish: (fd: number) => void }[] = [];
  private readonly errors: string[] = [];
  /** The last of `levels`. */
  private directory: number;

  constructor(reader: ArchiveReader, stage: string, path: string) {
    this.reader = reader;
    this.wanted = path === '' ? [] : Buffer.from(path).toString('latin1').split('/');
    this.links = mkdtempSync(join(stage, '.farm-links-'));
    this.directory = openDirectory(stage);
  }

  [Symbol.dispose](): void {
    closeSync(this.directory);
    // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
    removeTree(this.links);
  }

  async unpack(): Promise<readonly string[]> {
    for (let record = await this.reader.record(); record.kind !== 'end'; record = await this.reader.record()) {
      if (record.kind === 'data') throw damaged('has data outside a file');
      if (record.kind === 'leave') this.leave();
      else if (record.name !== (this.wanted[this.levels.length] ?? record.name)) await this.skip(record);
      else if (record.kind === 'file') await this.restoreFile(record);
      else if (record.kind !== 'directory') await this.restoreOther(record);
      else if (!this.attempt(record.name, () => this.enter(record))) await this.skip(record);
    }
    return this.errors;
  }

  /** Reads on to the end of the object that `first` has begun. */
  private async skip(first: ArchiveRecord): Promise<void> {
    for (let depth = Number(first.kind === 'file' || first.kind === 'directory'); depth > 0;) {
      const record = await this.reader.record();
      if (record.kind === 'data') await this.reader.bytes(record.length);
      else if (record.kind === 'leave') depth--;
      else if (record.kind === 'file' || record.kind === 'directory') depth++;
    }
  }

  private enter({ name, attributes, isParent }: RecordOf<'directory'>): void {
    const entry = entryOf(this.directory, name);
    const restored = isParent ? lstatSync(entry, { bigint: true, throwIfNoEntry: false }) : undefined;
    const isThere = restored?.isDirectory() === true;
    if (isThere) chmodSync(entry, Number(restored.mode & 0o7777n) | 0o700);
    else mkdirSync(this.clear(name), 0o700);
    this.moveTo(name);
    const finish = (fd: number): void => {
      if (isThere) {
        chmodSync(pathOf(fd), Number(restored.mode & 0o7777n));
        setTimesSync(pathOf(fd), restored.mtimeNs);
      } else setAttributes(fd, attributes);
    };
    this.levels.push({ name, finish });
  }

  private leave(): void {
    const level = this.levels.pop();
    if (level === undefined) throw damaged('leaves its top directory');
    this.moveTo('..');
    this.attempt(level.name, () => {
      using left = closing(openEntry(this.directory, level.name));
      level.finish(left.fd);
    });
  }

  private moveTo(name: string): void {
    const next = openEntry(this.directory, name);
    closeSync(this.directory);
    this.directory = next;
  }

  private async restoreFile(record: RecordOf<'file'>): Promise<void> {
    const { name, size, inode, attributes } = record;
    const other = inode === undefined ? undefined : join(this.links, inode);
    if (other !== undefined && existsSync(other)) {
      this.attempt(name, () => linkSync(other, this.clear(name)));
      return await this.skip(record);
    }
    const entry = entryOf(this.directory, name);
    if (!this.attempt(name, () => closeSync(openSync(this.clear(name), 'wx', 0o600)))) return await this.skip(record);
    using file = closing(openSync(entry, 'r+'));
    let isWhole = this.attempt(name, () => ftruncateSync(file.fd, size));
    for (let next = await this.reader.record(); ; next = await this.reader.record()) {
      if (next.kind === 'leave') {
        isWhole &&= next.isBroken !== true;
        break;
      }
      if (next.kind !== 'data') throw damaged('has a file without an end');
      const { offset } = next;
      const data = await this.reader.bytes(next.length);
      isWhole &&= this.attempt(name, () => writeAt(file.fd, data, offset));
    }
    if (!isWhole) return unlinkSync(entry);
    if (other !== undefined) linkSync(entry, other);
    this.attempt(name, () => setAttributes(file.fd, attributes));
  }

  private async restoreOther(record: RecordOf<'symlink' | 'special'>): Promise<void> {
    const { name, attributes } = record;
    try {
      if (record.kind === 'symlink') symlinkSync(Buffer.from(record.target, 'latin1'), this.clear(name));
      else {
        // `mknodAt` takes only names in UTF-8.
        const temporary = randomUUID();
        await mknodAt(this.directory, temporary, attributes.mode, record.major, record.minor);
        renameSync(entryOf(this.directory, temporary), this.clear(name));
      }
      using made = closing(openEntry(this.directory, name));
      setAttributes(made.fd, attributes);
    } catch (error) {
      this.noteError(name, error);
    }
  }

  /** Returns the path of an entry, after removing what restic has restored there. */
  private clear(name: string): Buffer {
    const entry = entryOf(this.directory, name);
    // biome-ignore lint/plugin/recursiveDeletion: the same restore has created it
    removeTree(entry);
    return entry;
  }

  /** Returns false after a system error. */
  private attempt(name: string, act: () => void): boolean {
    try {
      act();
      return true;
    } catch (error) {
      this.noteError(name, error);
      return false;
    }
  }

  private noteError(name: string, error: unknown): void {
    if (systemCode(error) === undefined || hasCode(error, noSpaceCodes)) throw error;
    const parents = this.levels.slice(0, maxShownNames).map((level) => level.name);
    const path = [...parents, ...(this.levels.length > maxShownNames ? ['...'] : []), name].join('/');
    this.errors.push(`/${Buffer.from(path, 'latin1')}: ${errorMessage(error)}`);
  }
}

function writeAt(fd: number, data: Buffer, offset: number): void {
  for (let done = 0; done < data.length;) done += writeSync(fd, data, done, data.length - done, offset + done);
}
