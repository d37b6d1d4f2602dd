// Finds the node's links and settings that name a file which a revert removes or brings back. The scripts of packages
// write such references, for example to /etc/pam.d and /etc/shells, and no list of a package has them.
import { posix } from 'node:path';
import type { Steps } from '../../base/steps.ts';
import type { Edit } from '../private/edits.ts';
import { baseAt, idAt, objectOf, partsOf, type Root } from '../private/root.ts';
import { bothVersions } from './dpkg-records.ts';

/** The files, and the lines in them, that keep everybody from logging in if they name something that is missing. */
const loginLines: readonly (readonly [path: RegExp, line: RegExp])[] = [
  [/^\/etc\/(pam\.d|authselect)\//, /^(?!\S+\s+optional\s)/],
  [/^\/etc\/ssh\/sshd_config(\.d\/|$)/, /^(\w+Command|\w+Provider|ChrootDirectory|HostKey|RevokedKeys|Sshd\w+Path)\b/i],
  [/^\/etc\/(sudo\.conf|ld\.so\.preload)$/, /^/],
  [/^\/etc\/nsswitch\.conf$/, /^(passwd|group|shadow):(?!.*\b(files|compat)\b)/],
  [/^\/etc\/passwd$/, /^root:/],
];

/** The largest file that is read as settings, which are far smaller. */
const maxSettingsBytes = 256 * 1024;
/** The kernel's MAXSYMLINKS. */
const symlinkLimit = 40;

/** Begins the line that stands for a symlink. No line of a file can have it. */
const linkMark = '\n';

interface Line {
  readonly isForLogin: boolean;
  /** The files that the line may mean. */
  readonly paths: readonly string[];
}

/** The lines that only the node's version has, and those that only the base's has. A symlink is one line. */
export type Difference = Readonly<Record<'added' | 'removed', readonly Line[]>>;

type Lookup = (path: string) => { readonly target: string | undefined } | undefined;

export class References {
  private readonly root: Root;
  /** The paths that return to the base's version, each with all below it. The caller may add more. */
  private readonly taken: ReadonlySet<string>;
  /** Settings name a plugin without its directory. */
  private readonly librariesByName = new Map<string, string[]>();

  constructor(root: Root, changed: readonly Edit[], taken: ReadonlySet<string>) {
    this.root = root;
    this.taken = taken;
    for (const { name, path } of changed.filter((edit) => /\.so(\.|$)/.test(edit.name)))
      this.librariesByName.getOrInsert(name, []).push(path);
  }

  /** Reads only symlinks, and the files in /etc. */
  *differenceAt({ path, id }: Edit): Steps<Difference> {
    const objects = [id === undefined ? undefined : objectOf(this.root, id), baseAt(this.root, path)];
    const isSetting = path.startsWith('/etc/') && objects.every((each) => (each?.size ?? 0) <= maxSettingsBytes);
    const texts = isSetting ? yield* bothVersions(this.root, path) : { own: [], below: [] };
    const [own = [], below = []] = [texts.own, texts.below].map((lines, side) => {
      const target = objects[side]?.target;
      if (target !== undefined) return [`${linkMark}${target}`];
      return lines.map((line) => line.trim()).filter((line) => line !== '' && !line.startsWith('#'));
    });
    const onlyIn = (lines: readonly string[], others: ReadonlySet<string>) =>
      lines.filter((line) => !others.has(line)).map((line) => this.parse(path, line));
    return { added: onlyIn(own, new Set(below)), removed: onlyIn(below, new Set(own)) };
  }

  private parse(path: string, line: string): Line {
    if (line.startsWith(linkMark)) return linkLine(path, line.slice(linkMark.length));
    const words = line.split(/[\s"'=:;,()[\]]+/);
    const paths = words.flatMap((word, index) => {
      if (word.startsWith('/')) return [word];
      // pam.conf(5) and nsswitch.conf(5) have short names.
      if (/^(@?include|substack)$/.test(words[index - 1] ?? '')) return [`${posix.dirname(path)}/${word}`];
      return this.librariesByName.get(path === '/etc/nsswitch.conf' ? `libnss_${word}.so.2` : word) ?? [];
    });
    return { paths, isForLogin: loginLines.some(([file, lines]) => file.test(path) && lines.test(line)) };
  }

  /** Returns true if the line names a file that the revert removes. */
  readonly isLosing = ({ paths }: Line): boolean =>
    paths.some((path) => exists(this.now, path) && !exists(this.afterwards, path));

  /** Returns true if the line names a file that the revert brings back. */
  readonly isRegaining = ({ paths }: Line): boolean =>
    paths.some((path) => !exists(this.now, path) && exists(this.afterwards, path));

  /** Returns true if logins would fail, unless the node's version of the file is taken back too. */
  breaksLogins({ added }: Difference): boolean {
    return added.some((line) => line.isForLogin && this.isLosing(line));
  }

  /** Returns a file that logins need with the base's version, and that stays removed from the node. */
  lackedForLogins({ removed }: Difference): string | undefined {
    const needed = removed.flatMap(({ isForLogin, paths }) => (isForLogin ? paths : []));
    return needed.find((path) => exists(this.inBase, path) && !exists(this.afterwards, path));
  }

  private readonly inBase: Lookup = (path) => baseAt(this.root, path);

  private readonly now: Lookup = (path) => {
    const id = idAt(this.root, path);
    return id === undefined ? undefined : objectOf(this.root, id);
  };

  private readonly afterwards: Lookup = (path) => (isWithin(path, this.taken) ? this.inBase(path) : this.now(path));
}

/** A link to /dev/null in /etc/systemd masks the unit of its name, and so means that unit. */
function linkLine(path: string, target: string): Line {
  const [, units] = /^\/etc\/(systemd\/\w+)\//.exec(path) ?? [];
  const unit = units === undefined ? [] : [`/usr/lib/${units}/${posix.basename(path)}`];
  const paths = [target.startsWith('/') ? target : `${posix.dirname(path)}/${target}`];
  return { paths: target === '/dev/null' ? unit : paths, isForLogin: isLoginFile(path) };
}

export function isLoginFile(path: string): boolean {
  return loginLines.some(([file]) => file.test(path));
}

/** Returns true if a path is one of `tops`, or below one. */
export function isWithin(path: string, tops: ReadonlySet<string>): boolean {
  for (let slash = path.indexOf('/'); slash >= 0; slash = path.indexOf('/', slash + 1))
    if (tops.has(path.slice(0, slash))) return true;
  return tops.has(path);
}

/** Follows symlinks. */
function exists(lookup: Lookup, path: string): boolean {
  const left = [...partsOf(path)].reverse();
  let resolved = '';
  for (let name = left.pop(), links = 0; name !== undefined; name = left.pop()) {
    const next = name === '..' ? resolved.slice(0, Math.max(0, resolved.lastIndexOf('/'))) : `${resolved}/${name}`;
    const object = lookup(next);
    if (object === undefined || links > symlinkLimit) return false;
    if (object.target === undefined) {
      resolved = next;
      continue;
    }
    links += 1;
    left.push(...[...partsOf(object.target)].reverse());
    if (object.target.startsWith('/')) resolved = '';
  }
  return true;
}
