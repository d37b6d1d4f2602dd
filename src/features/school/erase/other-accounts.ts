// Finds the accounts that nodes have besides those of farm.yaml: in passwd(5), userdb records and nsswitch.conf(5).
import { lstatSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { listDirectory } from '../../../base/files/list-directory.ts';
import { overlayDirectory } from '../../../farm/config/directory.ts';
import type { Farm } from '../../../farm/config/farm.ts';
import { currentRoot, imagesOf } from '../../../farm/published/file-owners.ts';

export interface OtherAccounts {
  /** The file that has each uid. */
  readonly files: ReadonlyMap<number, string>;
  /** Names a source whose users cannot be listed here, such as LDAP. */
  readonly unlisted: string | undefined;
}

/** In the overlay, a name can have tags and be a template. */
const named = (pattern: string): RegExp => new RegExp(`^${pattern}(\\$\\$.*)?(\\.hbs)?$`);
const passwdUid = /^[^:\n#]+:[^:\n]*:(\d+):/gm;
const lists = [
  { place: 'etc', name: named('passwd'), uid: passwdUid },
  { place: 'var/lib/extrausers', name: named('passwd'), uid: passwdUid },
  { place: 'etc/userdb', name: named('.*\\.user'), uid: /"uid"\s*:\s*(\d+)/g },
];
const servicePattern = /^passwd:[^#\n]*\b(sss|ldap|nis|nisplus|winbind|db|cache)\b/m;

export function otherAccounts({ directory, profiles, nodes, hasOtherUsers }: Farm): OtherAccounts {
  const images = new Set([...profiles.map(({ image }) => image), ...imagesOf(nodes)]);
  const roots = [overlayDirectory(directory), ...[...images].map((image) => currentRoot(directory, image))];
  const read = (place: string, name: RegExp) =>
    roots
      .flatMap((root) =>
        listDirectory(join(root, place)).flatMap((each) => (name.test(each) ? [join(root, place, each)] : [])),
      )
      .filter((path) => lstatSync(path).isFile())
      .map((path) => ({ path: relative(directory, path), text: readFileSync(path, 'utf8') }));
  const found = lists.flatMap(({ place, name, uid }) => read(place, name).map((file) => ({ ...file, uid })));
  const files = new Map(
    found.flatMap(({ path, text, uid }) => [...text.matchAll(uid)].map(([, id]) => [Number(id), path] as const)),
  );
  const [source] = [
    // A template can compute its lines, and a plus sign includes those of NIS.
    ...found.filter(({ text }) => /\{\{[^!]|^\+/m.test(text)),
    ...read('etc', named('nsswitch\\.conf')).filter(({ text }) => servicePattern.test(text)),
    ...read('etc/sssd', named('sssd\\.conf')),
  ];
  return { files, unlisted: hasOtherUsers === true ? 'a directory service' : source?.path };
}

/** The shared /home can be the server's own. */
export function isServerAccount(name: string, uid: number): boolean {
  const lines = readFileSync('/etc/passwd', 'utf8').split('\n');
  return lines.map((line) => line.split(':')).some(([login, , id]) => login === name && id === String(uid));
}
