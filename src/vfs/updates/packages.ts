// Finds what a package manager has changed on a node. Its database and those files are valid only together.
//
// A change is the package manager's if there is evidence for that, and otherwise the node's own:
// - Its records list the file, and the checksum shows that nobody has edited it since.
// - The file is in /usr, which is the package manager's, and was written while that ran. The server sets each ctime, so
//   the ctimes of the database and of the listed files tell when it ran.
// - A link or setting differs from the image's only by naming files that come or go with the packages (references.ts).
import { createHash } from 'node:crypto';
import type { Steps } from '../../base/steps.ts';
import { type Edit, findEdits, isInPlace } from '../private/edits.ts';
import { baseAt, contentOf, entriesOf, idAt, isAtOrBelow, objectOf, type Root } from '../private/root.ts';
import { permissionKeys } from '../private/rows.ts';
import { readingText } from '../text-content.ts';
import { isLater } from '../timestamp.ts';
import type { Timestamp } from '../tree.ts';
import { dpkgFiles, type PackagedFile } from './dpkg-records.ts';
import { type Difference, References } from './references.ts';
import { isChange, isDiscardedPath } from './restore.ts';
import { isVolatile } from './volatile.ts';

interface Manager {
  /** The directory that stands for the packages in a conflict. */
  readonly path: string;
  /** The files of which one changes with every installation. */
  readonly databases: readonly string[];
  /** Other paths that it and its helpers maintain. */
  readonly more: readonly string[];
  /** Missing if farm cannot read which files the packages have. */
  readonly files?: typeof dpkgFiles;
}

const ofAllManagers = ['/etc/alternatives', '/etc/ld.so.cache'];

const rpm = (path: string): Manager => ({
  path,
  databases: ['rpmdb.sqlite', 'Packages', 'Packages.db'].map((name) => `${path}/${name}`),
  more: ['/var/lib/dnf', '/usr/lib/sysimage', '/var/lib/alternatives'],
});

const apk = (path: string): Manager => ({ path, databases: [`${path}/installed`], more: ['/etc/apk/world'] });

const managers: readonly Manager[] = [
  {
    path: '/var/lib/dpkg',
    databases: ['/var/lib/dpkg/status'],
    more: [
      '/var/lib/apt/extended_states',
      '/var/cache/debconf',
      '/var/lib/pam',
      '/var/lib/shells.state',
      '/var/lib/ucf',
      '/var/lib/systemd/deb-systemd-helper-enabled',
      '/var/lib/systemd/deb-systemd-helper-masked',
      '/var/lib/systemd/deb-systemd-user-helper-enabled',
    ],
    files: dpkgFiles,
  },
  rpm('/var/lib/rpm'),
  rpm('/usr/lib/sysimage/rpm'),
  apk('/lib/apk/db'),
  apk('/usr/lib/apk/db'),
];

/** The directories in which only packages should put files. */
const programPaths = /^\/(usr\/(?!local(\/|$))|(bin|sbin|lib|lib64|boot)\/)/;
/** A package's scripts and triggers may run for this long after the last trace in the database. */
const scriptSeconds = 120;

export function isAccountFile(path: string): boolean {
  return /^\/etc\/(passwd|shadow|group|gshadow)$/.test(path);
}

/** Returns true for the files that say which packages and accounts a node has. Many others depend on them. */
export function isRegister(path: string): boolean {
  return isAccountFile(path) || managers.some(({ databases }) => databases.includes(path));
}

export interface Packages {
  readonly path: string;
  /** Returns true for a change that the package manager has made. */
  has(edit: Edit): boolean;
  /** The node's other changes that a package's script may have made, or that are in a package's file. */
  readonly doubtful: readonly string[];
}

/** Returns undefined if the node has not changed a package database, or none whose directory `isWanted` accepts. */
export function* changedPackages(root: Root, isWanted = (_path: string) => true): Steps<Packages | undefined> {
  const manager = managers.find(({ databases }) => databases.some((path) => isWritten(root, path)));
  if (manager === undefined || !isWanted(manager.path)) return undefined;
  const changed = yield* findEdits(root, (edit) => !isDiscardedPath(edit.path) && isChange(root, edit));
  const listed = manager.files && (yield* manager.files(root, changed));
  return yield* new Attribution(root, manager, changed, listed).run();
}

function isWritten(root: Root, path: string): boolean {
  const id = idAt(root, path);
  if (id === undefined) return false;
  return id !== baseAt(root, path)?.id || typeof root.state.objects.get(id)?.content === 'number';
}

class Attribution {
  private readonly root: Root;
  private readonly manager: Manager;
  private readonly changed: readonly Edit[];
  private readonly listed: ReadonlyMap<string, PackagedFile> | undefined;
  /** The paths that return to the base's version with the packages. */
  private readonly taken = new Set<string>();
  /** The seconds in which the package manager is known to have run, each with its earliest time. */
  private readonly traces = new Map<number, Timestamp>();

  constructor(root: Root, manager: Manager, changed: readonly Edit[], listed: Attribution['listed']) {
    this.root = root;
    this.manager = manager;
    this.changed = changed;
    this.listed = listed;
  }

  *run(): Steps<Packages> {
    const { root, taken, listed, manager } = this;
    const files = this.changed.filter((edit) => this.objectAt(edit)?.kind !== 'directory');
    const lastWrite = this.lastWrite();
    for (const edit of files) {
      const record = listed?.get(edit.path);
      const isPackaged =
        record === undefined ? this.seemsUnpacked(edit, lastWrite) : yield* this.isAsPackaged(edit, record);
      if (isPackaged || this.isDatabase(edit.path)) this.takeAsTrace(edit);
      yield;
    }
    const unlisted = files.filter(({ path }) => !taken.has(path) && !listed?.has(path));
    for (const edit of unlisted) {
      if (programPaths.test(edit.path) && this.isGenerated(edit, lastWrite)) taken.add(edit.path);
      yield;
    }
    this.takeEmptied();
    yield* this.takeReferences(files.filter(({ path }) => !taken.has(path) && isSystemPath(path)));
    this.takeEmptied();
    const firstTrace = this.traces.keys().reduce((one, other) => Math.min(one, other), Number.POSITIVE_INFINITY);
    const mayBeOfScript = (edit: Edit) =>
      isSystemPath(edit.path) && (this.objectAt(edit)?.ctime.seconds ?? firstTrace) >= firstTrace - scriptSeconds;
    const doubtful = files.filter(
      (edit) => !taken.has(edit.path) && !isVolatile(root, edit) && (listed?.has(edit.path) || mayBeOfScript(edit)),
    );
    return {
      path: manager.path,
      has: (edit) => taken.has(edit.path) || this.isMadeAgain(edit),
      doubtful: doubtful.map(({ path }) => path).sort(),
    };
  }

  private objectAt({ id }: Edit): ReturnType<typeof objectOf> {
    return id === undefined ? undefined : objectOf(this.root, id);
  }

  private isDatabase(path: string): boolean {
    return [this.manager.path, ...this.manager.more, ...ofAllManagers].some((top) => isAtOrBelow(path, top));
  }

  private takeAsTrace(edit: Edit): void {
    this.taken.add(edit.path);
    const ctime = this.objectAt(edit)?.ctime;
    // People run ldconfig and update-alternatives too.
    if (ctime === undefined || edit.path.startsWith('/etc/')) return;
    const known = this.traces.get(ctime.seconds);
    if (known === undefined || isLater(known, ctime)) this.traces.set(ctime.seconds, ctime);
  }

  /** Returns false if somebody has edited or deleted a listed file, or if that cannot be ruled out for a setting. */
  private *isAsPackaged(edit: Edit, record: PackagedFile): Steps<boolean> {
    const own = this.objectAt(edit);
    const isSetting = record.isSetting || edit.path.startsWith('/etc/');
    if (own === undefined) return !isSetting || !record.isInstalled;
    if (own.kind !== 'file') return !record.isSetting;
    if (!isSetting && (record.md5 === undefined || own.ctime.seconds <= record.unpackedAt)) return true;
    if (isSetting && this.hasOwnPermissions(edit)) return false;
    const text = yield* readingText(contentOf(this.root, own.id), own.size);
    // A program that is too large to read is not one that people edit.
    if (text.length !== own.size) return !isSetting;
    return createHash('md5').update(text, 'latin1').digest('hex') === record.md5;
  }

  /** dpkg and ucf give a new version of a setting the owner and mode of the old one. */
  private hasOwnPermissions(edit: Edit): boolean {
    const { state } = this.root;
    if (isInPlace(edit)) return state.objects.get(edit.id)?.overrides !== undefined;
    const origin = state.names.get(edit.directory)?.origins?.get(edit.name);
    return permissionKeys.some((key) => origin?.[key] !== undefined && origin[key] !== this.objectAt(edit)?.[key]);
  }

  private lastWrite(): Timestamp {
    const databases = this.changed.filter(({ path }) => this.manager.databases.includes(path));
    const times = databases.flatMap((edit) => this.objectAt(edit)?.ctime ?? []);
    return times.reduce((latest, time) => (isLater(time, latest) ? time : latest), { seconds: 0, nanoseconds: 0 });
  }

  /** Without lists, the sign of an unpacked file is that its mtime was set back to that of the package's build. */
  private seemsUnpacked(edit: Edit, lastWrite: Timestamp): boolean {
    if (this.listed !== undefined || !programPaths.test(edit.path)) return false;
    const own = this.objectAt(edit);
    if (own === undefined) return true;
    const isDatedBack = own.mtime.seconds < own.ctime.seconds - scriptSeconds;
    return !isLater(own.ctime, lastWrite) && (isDatedBack || own.ctime.seconds >= lastWrite.seconds - scriptSeconds);
  }

  /** Decides on a file in /usr that no list has. dpkg writes its database after the scripts, and rpm before some. */
  private isGenerated(edit: Edit, lastWrite: Timestamp): boolean {
    if (isVolatile(this.root, edit)) return true;
    const ctime = this.objectAt(edit)?.ctime;
    if (ctime === undefined || !this.followsTrace(edit)) return false;
    return this.listed === undefined || !isLater(ctime, lastWrite);
  }

  private followsTrace(edit: Edit): boolean {
    const ctime = this.objectAt(edit)?.ctime;
    if (ctime === undefined) return false;
    for (let second = ctime.seconds; second >= ctime.seconds - scriptSeconds; second--) {
      const trace = this.traces.get(second);
      if (trace !== undefined && !isLater(trace, ctime)) return true;
    }
    return false;
  }

  private *takeReferences(candidates: readonly Edit[]): Steps {
    const references = new References(this.root, this.changed, this.taken);
    const differences = new Map<Edit, Difference>();
    for (const edit of candidates) differences.set(edit, yield* references.differenceAt(edit));
    // A link can lead to another link, and a setting can include another.
    for (let count = -1; count !== this.taken.size;) {
      count = this.taken.size;
      for (const [edit, difference] of differences) {
        if (references.breaksLogins(difference) || this.isOfScript(edit, difference, references))
          this.taken.add(edit.path);
        yield;
      }
    }
  }

  private isOfScript(edit: Edit, { added, removed }: Difference, { isLosing, isRegaining }: References): boolean {
    // Accounts outlast their packages, as after a purge, because they may still own data.
    if (isAccountFile(edit.path) || this.listed?.has(edit.path)) return false;
    const own = this.objectAt(edit);
    if (own === undefined) return removed.some(isRegaining);
    if (own.kind !== 'symlink' && !this.followsTrace(edit)) return false;
    // The removal of a package masks its units.
    if (own.kind === 'symlink' && this.followsTrace(edit) && added.some(isRegaining)) return true;
    // The lines of PAM count each other, so a script that removes one changes others too.
    if (removed.some((line) => line.isForLogin && isRegaining(line))) return true;
    if (added.length > 0 && added.every(isLosing)) return true;
    return removed.length > 0 && added.length <= removed.length && removed.every(isRegaining);
  }

  /** Like dpkg, this leaves a directory in place while it has other files, such as a daemon's data. */
  private takeEmptied(): void {
    for (const edit of [...this.changed].reverse()) {
      const { id, path, below } = edit;
      if (id === undefined || below?.kind === 'directory' || this.objectAt(edit)?.kind !== 'directory') continue;
      const isOfPackage = this.isDatabase(path) || this.listed?.has(path) === true;
      if (!isOfPackage && !isSystemPath(path)) continue;
      const entries = entriesOf(this.root, id);
      const isEmptied = entries.every(([name]) => this.taken.has(`${path}/${name}`));
      if (isEmptied && (isOfPackage || entries.length > 0)) this.taken.add(path);
    }
  }

  /** Returns true for a directory that was removed with a package and made again, so that it hides the base's. */
  private isMadeAgain(edit: Edit): boolean {
    const { path, below } = edit;
    if (isInPlace(edit) || below?.kind !== 'directory' || this.objectAt(edit)?.kind !== 'directory') return false;
    return this.isDatabase(path) || (this.listed?.has(path) ?? programPaths.test(path));
  }
}

function isSystemPath(path: string): boolean {
  return path.startsWith('/etc/') || programPaths.test(path);
}
