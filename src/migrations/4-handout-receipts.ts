// In format 4, a handout has receipts in state/handouts. 0.3.0 kept none, so this step infers them from the homes: if
// one pupil's copy equals the teacher's file, the class has got that version, and the newer files of the others are
// their work on it. Users can change their homes at any time, so it follows no symlink and limits what it reads.
import { createHash } from 'node:crypto';
import { type BigIntStats, constants, existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { unlessError } from '../base/errors.ts';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../base/files/owner.ts';
import { replaceFile } from '../base/files/replace-file.ts';
import { syncDirectory } from '../base/journal/journal.ts';
import { stateDirectory } from '../config/directory.ts';
import { closing, inSharedPath } from '../users/directory-fds.ts';
import { fdPath, lstatAt, openDirectoryAt, reopen, withPathFd } from '../vfs/disk/descriptors.ts';
import type { Components } from '../vfs/disk/search.ts';

/** The most files and folders that are examined in one home or handout. */
const maxEntries = 100_000;
/** The largest file that is compared. A larger one gets no receipt, and is reported if a pupil has changed it. */
const maxFileBytes = 100 * 2 ** 20;
/** The most that is read in one home. Sparse files cost a pupil nothing, and could keep the server from starting. */
const maxHomeBytes = 2 ** 30;

/** These errors mean that a user has moved or closed something. */
const unreachable = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES'];

export function recordHandouts(farm: string, homeBytes = maxHomeBytes): void {
  unlessError(unreachable, () =>
    inSharedPath(farm, '/home', (top) => {
      const handouts = foldersIn(top, []).flatMap((pupil) =>
        foldersIn(top, [pupil, 'Handouts']).flatMap((teacher) =>
          foldersIn(top, [pupil, 'Handouts', teacher]).map((name) => ({ pupil, teacher, name })),
        ),
      );
      const versionAt = versionReader(top, homeBytes);
      for (const [teacher, copies] of Map.groupBy(handouts, (each) => each.teacher))
        recordTeacher(farm, { top, versionAt }, teacher, copies);
    }),
  );
}

interface Homes {
  /** The descriptor of /home. */
  readonly top: number;
  readonly versionAt: (path: Components) => string | undefined;
}

function recordTeacher(
  farm: string,
  homes: Homes,
  teacher: string,
  copies: readonly { readonly pupil: string; readonly name: string }[],
): void {
  const { top } = homes;
  const home = lstatAt(top, teacher);
  if (home?.isDirectory() !== true) return;
  const fileOf = (name: string): string => join(stateDirectory(farm), `handouts/${home.uid}/${digest(name)}.json`);
  const unrecorded = copies.filter(({ name }) => !existsSync(fileOf(name)));
  if (unrecorded.length === 0) return;
  // Collected/ has the pupils' work under the same names.
  const folders = walk(top, [teacher]).folders.filter(([first]) => first !== 'Collected');
  const sourcesByName = Map.groupBy(folders, (path) => path.at(-1));
  for (const [name, ofName] of Map.groupBy(unrecorded, (each) => each.name)) {
    const targets = ofName.map(({ pupil }) => [pupil, 'Handouts', teacher, name]);
    const receipts = (sourcesByName.get(name) ?? []).flatMap((source) =>
      inferReceipts(homes, teacher, source, targets),
    );
    // A pupil's last receipt is the one that is saved, so the folder that explains most of her files is sorted last.
    receipts.sort(([, a], [, b]) => Object.keys(a.versions).length - Object.keys(b.versions).length);
    if (receipts.length > 0) save(fileOf(name), { pupils: Object.fromEntries(receipts) });
  }
}

/** Returns the uid and receipt of each pupil whose folder among `targets` has come from the teacher's `source`. */
function inferReceipts({ top, versionAt }: Homes, teacher: string, source: Components, targets: readonly Components[]) {
  const given = walk(top, [teacher, ...source]).files.flatMap(({ path, stat }) => {
    const copies = targets.flatMap((target) => {
      const copy = statAt(top, [...target, ...path]);
      return copy?.isFile() === true ? { target, copy } : [];
    });
    const alike = copies.filter(({ copy }) => copy.size === stat.size);
    const version = alike.length > 0 ? versionAt([teacher, ...source, ...path]) : undefined;
    if (version === undefined) return [];
    const isSame = ({ target }: { target: Components }): boolean => versionAt([...target, ...path]) === version;
    const firstSame = alike.find(isSame);
    if (firstSame === undefined) return [];
    return copies
      .filter((each) => each === firstSame || each.copy.mtimeMs > stat.mtimeMs || isSame(each))
      .map(({ target, copy }) => ({ target, key: digest(path.join('/')), version, at: Number(copy.mtimeMs) }));
  });
  const at = given.reduce((oldest, file) => Math.min(oldest, file.at), Date.now());
  return [...Map.groupBy(given, ({ target }) => target[0] ?? '')].flatMap(([pupil, files]) => {
    const versions = Object.fromEntries(files.map(({ key, version }) => [key, version]));
    const uid = lstatAt(top, pupil)?.uid;
    const receipt = { source: digest(source.join('/')), at, versions, isComplete: true };
    return uid === undefined ? [] : [[String(uid), receipt] as const];
  });
}

function save(file: string, receipts: object): void {
  const directory = dirname(file);
  makeOwnedDirectory(directory, 0o700);
  for (const parent of ['../..', '..']) syncDirectory(join(directory, parent));
  replaceFile(file, JSON.stringify(receipts), 0o600);
  chownToDirectoryOwner(file, directory);
}

/** Returns the digest that receipts have of a path or a content. Names are Latin-1 here, which keeps any bytes. */
function digest(text: string | Buffer): string {
  const bytes = typeof text === 'string' ? Buffer.from(text, 'latin1') : text;
  return createHash('sha256').update(bytes).digest('hex').slice(0, 16);
}

/** Lists a folder breadth first, without hidden folders. The paths are relative to it. */
function walk(top: number, start: Components) {
  const folders: Components[] = [[]];
  const files: { readonly path: Components; readonly stat: BigIntStats }[] = [];
  for (const folder of folders) {
    for (const { name, stat } of entriesIn(top, [...start, ...folder])) {
      if (stat.isFile()) files.push({ path: [...folder, name], stat });
      else if (stat.isDirectory() && !name.startsWith('.') && folder.length < 32) folders.push([...folder, name]);
    }
    if (folders.length + files.length > maxEntries) break;
  }
  return { folders, files };
}

function foldersIn(top: number, path: Components): readonly string[] {
  return entriesIn(top, path).flatMap(({ name, stat }) => (stat.isDirectory() ? name : []));
}

function entriesIn(top: number, path: Components) {
  const list = (fd: number) =>
    readdirSync(fdPath(fd), 'latin1')
      .slice(0, maxEntries)
      .flatMap((name) => {
        const stat = lstatAt(fd, name);
        return stat === undefined ? [] : { name, stat };
      });
  return inFolder(top, path, list) ?? [];
}

function statAt(top: number, path: Components): BigIntStats | undefined {
  return inFolder(top, path.slice(0, -1), (parent) => lstatAt(parent, path.at(-1) ?? ''));
}

function versionReader(top: number, homeBytes: number): Homes['versionAt'] {
  const bytesRead = new Map<string | undefined, number>();
  return (path) =>
    inFolder(top, path.slice(0, -1), (parent) =>
      withPathFd(parent, path.at(-1) ?? '', (handle, stat) => {
        const total = (bytesRead.get(path[0]) ?? 0) + Number(stat.size);
        if (!stat.isFile() || stat.size > maxFileBytes || total > homeBytes) return undefined;
        bytesRead.set(path[0], total);
        // EAGAIN: the kernel's NFS server has delegated the file to a node.
        const fd = unlessError(['EAGAIN'], () => reopen(handle, constants.O_RDONLY));
        return fd === undefined ? undefined : closing(fd, () => digest(readFileSync(fd)));
      }),
    );
}

function inFolder<Result>(top: number, path: Components, act: (fd: number) => Result): Result | undefined {
  const [name, ...rest] = path;
  return unlessError(unreachable, () => {
    if (name === undefined) return act(top);
    const fd = openDirectoryAt(top, name);
    return closing(fd, () => inFolder(fd, rest, act));
  });
}
