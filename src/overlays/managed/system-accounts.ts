// Finds the system accounts of the image that a node's own account files lack, so that a new daemon starts there too.
// Pure.
import { isAtOrBelow } from '../../vfs/private/root.ts';
import type { BootPreview } from '../../vfs/updates/waiting.ts';
import type { LastGiven } from './last-given.ts';
import { linesOf } from './merge-lines.ts';

export const systemAccountFiles = ['etc/passwd', 'etc/group', 'etc/shadow', 'etc/gshadow'] as const;
export type AccountFile = (typeof systemAccountFiles)[number];

/** A file that is missing has no entry. */
type AccountTexts = ReadonlyMap<AccountFile, string>;

interface Entry {
  readonly line: string;
  readonly name: string;
  readonly id: string;
  /** In passwd only. */
  readonly gid: string;
}

interface MissingAccounts {
  /** The lines to append, for the files that lack any. */
  readonly lines: ReadonlyMap<AccountFile, readonly string[]>;
  /** Accounts and groups that cannot be added, because the node has given their id to another. */
  readonly blocked: readonly string[];
}

function entriesOf(texts: AccountTexts, file: AccountFile): readonly Entry[] {
  return linesOf(texts.get(file) ?? '').map((line) => {
    const [name = '', , id = '', gid = ''] = line.split(':');
    return { line, name, id, gid };
  });
}

/** Debian Policy 9.2.2. Packages also get fixed ids from 60000 on, such as Slurm's. */
function isSystem({ id }: Entry): boolean {
  return (Number(id) > 0 && Number(id) < 1000) || (Number(id) >= 60_000 && Number(id) < 65_000);
}

export function systemNames(text: string, file: AccountFile): readonly string[] {
  // The password files have no ids.
  return entriesOf(new Map([[file, text]]), file)
    .filter((entry) => file.endsWith('shadow') || isSystem(entry))
    .map(({ name }) => name);
}

/** The revert or undo that a boot has carried out. */
export type BootChange = Pick<BootPreview, 'action' | 'paths'>;

/** The accounts that the node has had belong to its copy of a file, so they go and return with that copy. */
export function followBootChange(last: LastGiven, { action, paths }: BootChange): LastGiven {
  const record = new Map(last);
  for (const path of systemAccountFiles.filter((file) => paths.some((top) => isAtOrBelow(`/${file}`, top)))) {
    const entry = last.get(path);
    if (action === 'undo') record.set(path, { path, given: entry?.reverted ?? [] });
    else if (entry !== undefined) record.set(path, { ...entry, reverted: entry.given });
  }
  return record;
}

/** `node` has the files as the node sees them. A name that is not new in a file was deleted there, and stays so. */
export function missingAccounts(
  image: AccountTexts,
  node: AccountTexts,
  isNew: (file: AccountFile, name: string) => boolean,
): MissingAccounts {
  const lacked = (file: AccountFile): readonly Entry[] => {
    const names = new Set(entriesOf(node, file).map(({ name }) => name));
    return node.has(file) ? entriesOf(image, file).filter(({ name }) => !names.has(name) && isNew(file, name)) : [];
  };
  const idsIn = (file: AccountFile) => new Set(entriesOf(node, file).map(({ id }) => id));
  const uids = idsIn('etc/passwd');
  const gids = idsIn('etc/group');
  const users = lacked('etc/passwd').filter(isSystem);
  const groups = lacked('etc/group').filter(isSystem);
  const blockedGroups = groups.filter(({ id }) => gids.has(id));
  // An account must not get the rights of another one, nor those of another group.
  const blockedUsers = users.filter(({ id, gid }) => uids.has(id) || blockedGroups.some((group) => group.id === gid));

  /** A password line goes only to the image's account, and not to one of the node that has the same name. */
  const withPasswords = (file: AccountFile, shadow: AccountFile, added: readonly Entry[]) => {
    const present = new Set([...entriesOf(node, file), ...added].map(({ name, id }) => `${name}:${id}`));
    const ofImage = entriesOf(image, file).filter(
      (entry) => isSystem(entry) && present.has(`${entry.name}:${entry.id}`),
    );
    const passwords = lacked(shadow).filter(({ name }) => ofImage.some((entry) => entry.name === name));
    return [
      [file, added.map(({ line }) => line)],
      [shadow, passwords.map(({ line }) => line)],
    ] as const;
  };
  const all = [
    ...withPasswords(
      'etc/passwd',
      'etc/shadow',
      users.filter((user) => !blockedUsers.includes(user)),
    ),
    ...withPasswords(
      'etc/group',
      'etc/gshadow',
      groups.filter((group) => !blockedGroups.includes(group)),
    ),
  ];
  return {
    lines: new Map(all.filter(([, lines]) => lines.length > 0)),
    blocked: [...new Set([...blockedUsers, ...blockedGroups].map(({ name }) => name))],
  };
}
