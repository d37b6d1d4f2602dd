// Finds what a package manager has changed on a node. Its database and those files are valid only together.

import type { Steps } from '../../base/steps.ts';
import { type Edit, findEdits, isInPlace } from '../private/edits.ts';
import { baseAt, contentOf, idAt, isAtOrBelow, objectOf, type Root, realPath } from '../private/root.ts';
import { readingText } from '../text-content.ts';

interface Manager {
  /** The directory that stands for the packages in a conflict. */
  readonly path: string;
  /** The files of which one changes with every installation. */
  readonly databases: readonly string[];
  /** Other directories that it maintains. */
  readonly more: readonly string[];
  /** The directory with a list of files for each package. */
  readonly lists?: string;
}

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
      '/var/lib/ucf',
      '/var/lib/systemd/deb-systemd-helper-enabled',
      '/var/lib/systemd/deb-systemd-user-helper-enabled',
    ],
    lists: '/var/lib/dpkg/info',
  },
  rpm('/var/lib/rpm'),
  rpm('/usr/lib/sysimage/rpm'),
  apk('/lib/apk/db'),
  apk('/usr/lib/apk/db'),
];

/** Files that the scripts and triggers of packages generate. */
const generated =
  /^\/etc\/(alternatives\/|ld\.so\.cache$|mailcap$)|^\/usr\/(?!local\/).*(\/__pycache__(\/|$)|\.cache$|\.compiled$)|^\/usr\/share\/(mime\/|info\/dir(\.old)?$)/;
/** Where packages put their files, for a database that has no readable lists. */
const packaged = /^\/(usr\/(?!local(\/|$))|(bin|sbin|lib|lib64|boot)\/)/;

export interface Packages {
  readonly path: string;
  readonly databases: readonly string[];
  /** Returns true for the directories that only the package manager writes. */
  isDatabase(path: string): boolean;
  /** Returns true for those, and for the files of the packages that the node has installed, upgraded or removed. */
  has(edit: Edit): boolean;
}

/** Returns undefined if the node has not changed a package database. */
export function* changedPackages(root: Root): Steps<Packages | undefined> {
  const manager = managers.find(({ databases }) => databases.some((path) => isWritten(root, path)));
  if (manager === undefined) return undefined;
  const { path, databases, more, lists } = manager;
  const listed = lists === undefined || idAt(root, lists) === undefined ? undefined : yield* listedFiles(root, lists);
  const isDatabase = (each: string) => [path, ...more].some((top) => isAtOrBelow(each, top));
  const isOwned = (each: string) =>
    isDatabase(each) || generated.test(each) || (listed?.has(each) ?? packaged.test(each));
  const has = (edit: Edit): boolean => {
    if (isOwned(edit.path)) return true;
    // These links enable services and choose among alternatives.
    const target = (edit.id === undefined ? edit.below : objectOf(root, edit.id))?.target;
    if (target === undefined || !/^\/(etc\/(systemd|rc.\.d)|usr(?!\/local))\//.test(edit.path)) return false;
    return isOwned(realPath(root, target.startsWith('/') ? target : `${edit.path}/../${target}`));
  };
  return { path, databases, isDatabase, has };
}

function isWritten(root: Root, path: string): boolean {
  const id = idAt(root, path);
  if (id === undefined) return false;
  return id !== baseAt(root, path)?.id || typeof root.state.objects.get(id)?.content === 'number';
}

/** Reads both versions of each list that the node has changed. */
function* listedFiles(root: Root, lists: string): Steps<ReadonlySet<string>> {
  const isChangedList = (edit: Edit) =>
    isAtOrBelow(edit.path, lists) && edit.name.endsWith('.list') && (!isInPlace(edit) || isWritten(root, edit.path));
  const files = new Set<string>();
  const directories = new Map<string, string>();
  for (const { id, below } of yield* findEdits(root, isChangedList)) {
    const own = id === undefined ? '' : yield* readingText(contentOf(root, id), objectOf(root, id)?.size);
    for (const line of `${own}\n${yield* readingText(below?.content, below?.size)}`.split('\n')) {
      const slash = line.lastIndexOf('/');
      if (slash < 0) continue;
      const written = line.slice(0, slash);
      const directory = directories.get(written) ?? realPath(root, written, true);
      directories.set(written, directory);
      files.add(directory + line.slice(slash));
    }
    yield;
  }
  return files;
}
