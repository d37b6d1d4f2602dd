// Finds a node's changes to the files that only the farm may write: those of its users, and its own settings.
import { posix } from 'node:path';
import type { Farm } from '../../config/farm.ts';
import { permissionKeys } from '../../vfs/private/rows.ts';
import { isUntouched, type NodeFiles, type Place } from './node-files.ts';
import { farmKeysPath, farmKeysSetting } from './root-keys.ts';

/** These are the farm's even while it leaves them out. */
const ownedFiles: readonly string[] = [
  'etc/farm/always-on',
  'etc/farm/disks',
  'etc/farm/interfaces',
  'etc/farm/mounts',
  'etc/farm/nfsd',
  'etc/farm/must-change-password',
  'etc/farm/needed-mounts',
  'etc/farm/shared',
  'etc/farm/users',
  'etc/pam.d/farm-auth',
  'etc/pam.d/farm-password',
  'etc/ssh/ssh_config.d/farm-nodes.conf',
  'etc/ssh/sshd_config.d/farm-nodes.conf',
  'etc/ssh/sshd_config.d/farm.conf',
  'etc/tmpfiles.d/farm-users.conf',
  farmKeysPath,
  farmKeysSetting,
];

const accountDirectories: readonly string[] = ['etc/userdb', 'etc/ssh/authorized_keys.d'];

/** The files that overlays have in these directories are the farm's. */
const ownedDirectories: readonly string[] = ['etc/farm', ...accountDirectories];

/** `isOverlaid` says that an overlay has the file. */
export function isOwned(path: string, isOverlaid: boolean): boolean {
  return ownedFiles.includes(path) || (isOverlaid && ownedDirectories.includes(path.slice(0, path.lastIndexOf('/'))));
}

type Accounts = Pick<Farm, 'directory' | 'users' | 'groups'>;

/** Returns the paths of the owned files at which the node does not see the base's version. */
export async function changedOwnedFiles(files: NodeFiles, farm: Accounts): Promise<readonly string[]> {
  const inDirectories = ownedDirectories.flatMap((path) => changedIn(files, files.at(path)));
  const changed = [
    ...ownedFiles.map((path) => files.at(path)).filter(differs),
    ...inDirectories.filter(({ below }) => below?.origin !== undefined),
  ];
  const added = inDirectories.filter(
    ({ path, below }) => below === undefined && accountDirectories.includes(posix.dirname(path)),
  );
  if (added.length > 0) {
    const isAccount = await accountTest(farm);
    for (const place of added) {
      if (isAccount(posix.basename(place.path)) || generatedText.test((await files.ownText(place))?.text ?? ''))
        changed.push(place);
    }
  }
  return [...new Set(changed.map(({ path }) => path))];
}

function differs(place: Place): boolean {
  return !isUntouched(place) || permissionKeys.some((key) => place.seen?.[key] !== place.below?.[key]);
}

function changedIn(files: NodeFiles, directory: Place): readonly Place[] {
  const { path, seen, below } = directory;
  const hidden = seen?.id === below?.id ? [] : [...(below?.directory?.visible(files.client, 0) ?? [])];
  const names = new Set([...files.changedNames(directory), ...hidden.map(({ name }) => name)]);
  return [...names].map((name) => files.at(`${path}/${name}`)).filter(differs);
}

/** The beginning of the built-in files, for users whom the history of accounts does not name. */
const generatedText =
  /^(# `ssh_keys` of \S+ in farm\.yaml\.|\{ "(userName|groupName)": ".*"disposition": "regular" \})/;

/** Returns a test for the file names of the farm's present and former accounts. Those of local accounts fail it. */
async function accountTest({ directory, users, groups }: Accounts): Promise<(name: string) => boolean> {
  // Few NFS processes ever get here, and the others need no memory for zod.
  const { GivenIds } = await import('../../config/edit/history/given-ids.ts');
  const { holders, gids } = new GivenIds(directory);
  const accounts = [...users, ...holders.values().map(({ login, uid }) => ({ name: login, uid }))];
  const ofUsers = new Set(accounts.flatMap(({ name, uid }) => [name, String(uid)]));
  const ofGroups = new Set([...groups.flatMap(({ name, gid }) => [name, String(gid)]), ...[...gids].map(String)]);
  return (name) => {
    const stem = name.replace(/(:.*\.membership|\.(user|group)(-privileged)?)$/, '');
    return ofUsers.has(stem) || (/\.group(-privileged)?$/.test(name) && ofGroups.has(stem));
  };
}
