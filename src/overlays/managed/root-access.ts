// Checks what sshd makes of root's keys on one node. It only reports, since all these files are the node's to change.
import { isDeepStrictEqual } from 'node:util';
import { trimmedLines } from './merge-lines.ts';
import { isUntouched, type NodeFiles, type Place } from './node-files.ts';
import type { Notice } from './notices.ts';
import { farmKeysPath, farmKeysSetting, homeKeysPath, keysIn } from './root-keys.ts';
import {
  farmKeysObstacle,
  namesFarmKeys,
  type RootLogin,
  rootLoginOf,
  sshdDropInDirectories,
  sshdMainFiles,
  unsafeParent,
} from './sshd-config.ts';

export interface RootAccess {
  /** An sshd that starts now takes keys from farm's file. This also holds for a root without sshd. */
  readonly readsFarmKeys: boolean;
  readonly notices: readonly Notice[];
}

const nodeKeyPaths = [homeKeysPath, `${homeKeysPath}2`, 'etc/ssh/authorized_keys.d/root'];
const checkedAgain = 'farm looks again when the node boots or farm.yaml changes';
/**
 * The characters of a key that a message shows. Keys begin alike, and those of security tokens also end alike. Their
 * comments are not shown, since they name people.
 */
const shownKeyLength = 20;
const overlayHint = `farm overlay edit /${homeKeysPath} --node NODE`;

/** `formerLines` has all that the overlays have ever given to this node as root's keys. */
export async function checkRootAccess(files: NodeFiles, formerLines: ReadonlySet<string>): Promise<RootAccess> {
  const places = sshdPlaces(files);
  const login = await loginBy(places, 'seen', (place) => files.seenText(place));
  const ofBase = await loginBy(places, 'below', (place) => files.baseText(place));
  const seen = (path: string) => files.at(path).seen;
  const obstacle = login && farmKeysObstacle(login, seen);
  const homeObstacle = login?.checksModes === false ? undefined : unsafeParent(homeKeysPath, seen);
  // An image with such an obstacle gets the keys in root's home.
  const isMadeUpFor =
    ofBase !== undefined &&
    farmKeysObstacle(ofBase, (path) => files.at(path).below) !== undefined &&
    login?.keyFiles.some((file) => file.endsWith('.ssh/authorized_keys')) === true;
  const notices = [
    obstacle !== undefined && !isMadeUpFor && farmKeysNotice(obstacle),
    homeObstacle !== undefined && homeNotice(homeObstacle),
    ...(login === undefined ? [] : settingNotices(login, ofBase)),
    ...(await ownKeyNotices(files, formerLines)),
  ];
  return { readsFarmKeys: obstacle === undefined, notices: notices.filter((notice) => notice !== false) };
}

function sshdPlaces(files: NodeFiles): readonly (readonly [string, Place])[] {
  const paths = [...sshdMainFiles, ...sshdDropInDirectories.flatMap((path) => files.pathsIn(path))];
  return paths.map((path) => [path, files.at(path)]);
}

/** Changes with all that decides `readsFarmKeys`, and reads no file. */
export function sshdStamp(files: NodeFiles): string {
  const directories = ['', 'etc', 'etc/ssh'].map((path) => files.at(path).seen);
  return JSON.stringify([
    directories.map((seen) => [seen?.uid, seen?.mode]),
    sshdPlaces(files).map(([path, { seen }]) => [path, seen?.id, seen?.size, seen?.mtime]),
  ]);
}

async function loginBy(
  places: readonly (readonly [string, Place])[],
  side: 'seen' | 'below',
  textOf: (place: Place) => Promise<string>,
): Promise<RootLogin | undefined> {
  const texts = new Map<string, string>();
  for (const [path, place] of places) if (place[side] !== undefined) texts.set(path, await textOf(place));
  return rootLoginOf(texts);
}

function farmKeysNotice(obstacle: string): Notice {
  return {
    message: `sshd refuses the keys in /${farmKeysPath}, because ${obstacle}`,
    hint:
      `correct that on the node, where sshd must read /${farmKeysSetting}; ` +
      `until then, the keys are also in /${homeKeysPath}`,
  };
}

function homeNotice(obstacle: string): Notice {
  return {
    message: `sshd refuses any key in /${homeKeysPath}, because ${obstacle}`,
    hint: `on the node, give it to root with chown, and close it with chmod go-w; ${checkedAgain}`,
  };
}

/** Settings of the image and the overlays are the administrator's choice for all nodes, and need no notice. */
function settingNotices(login: RootLogin, ofBase: RootLogin | undefined): readonly (Notice | false)[] {
  const { refusal, keyFiles, keyFilesWithoutFarm } = login;
  const isOverridden =
    namesFarmKeys(keyFiles) &&
    !isDeepStrictEqual(keyFilesWithoutFarm, ofBase?.keyFilesWithoutFarm) &&
    !isDeepStrictEqual([...keyFilesWithoutFarm, `/${farmKeysPath}`], keyFiles);
  return [
    refusal !== undefined &&
      refusal !== ofBase?.refusal && {
        message: `sshd refuses root's keys, because the node's own configuration has ${refusal}`,
        hint: 'correct it on the node, or discard it with: farm private revert NODE /etc/ssh',
      },
    isOverridden && {
      message: `the node's own AuthorizedKeysFile does not apply to root, for whom /${farmKeysSetting} sets it`,
      hint: 'move that setting to the overlay, where it applies to root too: farm overlay edit /etc/ssh/sshd_config.d/keys.conf --node NODE',
    },
  ];
}

/** Finds the farm's keys, present or former, that somebody has also put into a file of the node. */
async function ownKeyNotices(files: NodeFiles, formerLines: ReadonlySet<string>): Promise<readonly Notice[]> {
  const current = trimmedLines(await files.baseText(files.at(farmKeysPath)));
  const currentKeys = new Set(current.flatMap(keysIn));
  const formerKeys = new Set([...formerLines].flatMap(keysIn));
  const notices: Notice[] = [];
  for (const place of nodeKeyPaths.map((path) => files.at(path)).filter((each) => !isUntouched(each))) {
    const given = new Set([...current, ...trimmedLines(await files.baseText(place))]);
    const own = trimmedLines(await files.seenText(place)).filter((line) => !given.has(line));
    for (const key of new Set(own.flatMap(keysIn).filter((each) => formerKeys.has(each) && !currentKeys.has(each))))
      notices.push({
        message: `the revoked key with ${key.slice(-shownKeyLength)} still opens root, because it is in the node's own /${place.path}`,
        hint: `delete that line; ${checkedAgain}. To keep the key, put it into the overlay: ${overlayHint}`,
      });
    if (own.some((line) => hasOptions(line) && keysIn(line).some((key) => currentKeys.has(key))))
      notices.push({
        message: `the options of a key in the node's own /${place.path} do not limit it, because farm gives that key too`,
        hint: `delete that line; to limit the key, replace the overlay's comment by all keys for this node: ${overlayHint}`,
      });
  }
  return notices;
}

/** A line without options has the key as its second word. */
function hasOptions(line: string): boolean {
  return !/^\S+\s+AAAA/.test(line);
}
