// Reads modprobe.d(5) as kmod does, and reduces it to what busybox's modprobe can apply in the initramfs.
import { lstatSync, readFileSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import { isWithin } from '../../base/files/paths.ts';
import { moduleName } from '../formats/modules.ts';
import { type RootFiles, resolveFileInRoot } from '../root/links.ts';

/** A file hides those of the same name in later directories. /lib is usually a link to /usr/lib. */
const directories = ['etc/modprobe.d', 'usr/local/lib/modprobe.d', 'usr/lib/modprobe.d', 'lib/modprobe.d'];

const maxFileBytes = 1024 * 1024;
const unreachable = ['ENOENT', 'ENOTDIR', 'ELOOP', 'EACCES', 'ENAMETOOLONG'];

export interface ModprobeFile {
  /** The path in the root. */
  readonly path: string;
  readonly text: string;
}

export interface ModprobeRule {
  readonly path: string;
  readonly command: string;
  readonly module: string;
  /** The other words of the line. */
  readonly words: readonly string[];
}

export function isModprobeDirectory(path: string): boolean {
  return directories.includes(path);
}

/** Returns the files of a root that is stored in a directory. */
export function readModprobeFiles(root: string): ModprobeFile[] {
  const isInRoot = (directory: string): boolean =>
    unlessError(unreachable, () => {
      const found = realpathSync(join(root, directory));
      return isWithin(found, realpathSync(root)) && statSync(found).isDirectory();
    }) === true;
  return directories
    .filter(isInRoot)
    .flatMap((directory) => listDirectory(join(root, directory)).map((name) => `${directory}/${name}`))
    .map((path) => ({ path, text: textInRoot(root, path) }));
}

/** Follows links within the root. Anything but a file, such as /dev/null, is empty. */
export function textInRoot(root: string, path: string): string {
  const get: RootFiles['get'] = (each) => {
    const stat = unlessError(unreachable, () => lstatSync(join(root, each)));
    if (stat?.isSymbolicLink()) return { kind: 'symlink', target: readlinkSync(join(root, each)) };
    return stat?.isFile() && stat.size <= maxFileBytes ? { kind: 'file' } : undefined;
  };
  const file = resolveFileInRoot({ get }, path);
  return file === undefined ? '' : (unlessError(unreachable, () => readFileSync(join(root, file), 'latin1')) ?? '');
}

/** Returns the rules in effect, in kmod's order. Of two files with the same path, the first counts. */
export function modprobeRules(files: readonly ModprobeFile[]): ModprobeRule[] {
  const rank = ({ path }: ModprobeFile): number => directories.indexOf(dirname(path).replace(/^lib/, 'usr/lib'));
  const byName = new Map<string, ModprobeFile>();
  for (const file of files.toSorted((a, b) => rank(a) - rank(b))) {
    const name = basename(file.path);
    if (/^[^.].*\.conf$/.test(name) && !byName.has(name)) byName.set(name, file);
  }
  return [...byName].sort(([a], [b]) => (a < b ? -1 : 1)).flatMap(([, file]) => parseRules(file));
}

function parseRules({ path, text }: ModprobeFile): ModprobeRule[] {
  const lines = text.replace(/\\\r?\n/g, '').split('\n');
  return lines.flatMap((line): ModprobeRule[] => {
    const [command = '#', first, ...words] = line.replace(/\s#.*/s, '').match(/(?:"[^"]*"|\S)+/g) ?? [];
    if (command.startsWith('#') || first === undefined) return [];
    if (command === 'alias') return [{ path, command, module: moduleName(words[0] ?? ''), words: [first] }];
    const module = moduleName(first);
    const isDisabled = command === 'install' && /^(\S*\/)?(true|false)$/.test(words.join(' '));
    return [
      isDisabled || command === 'blacklist'
        ? { path, command: 'blacklist', module, words: [] }
        : { path, command, module, words },
    ];
  });
}

/** Returns the line for busybox; undefined if it does not know the command. */
export function busyboxLine({ command, module, words }: ModprobeRule): string | undefined {
  if (command === 'alias') return [command, ...words, module].join(' ');
  return command === 'options' || command === 'blacklist' ? [command, module, ...words].join(' ') : undefined;
}
