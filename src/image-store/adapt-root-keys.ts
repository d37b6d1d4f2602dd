// Fits farm's file of root's keys to the SSH server of an image, as the overlays configure it.
import { posix } from 'node:path';
import type { RootView } from '../image/distros/root-view.ts';
import { hasProgram } from '../image/distros/traits.ts';
import {
  farmKeysPath,
  farmKeysSetting,
  farmKeysVersion,
  homeKeysPath,
  overlayFileText,
  withHomeKeys,
  withText,
} from '../overlays/managed/root-keys.ts';
import {
  farmKeysObstacle,
  type RootLogin,
  rootLoginOf,
  sshdDropInDirectories,
  sshdMainFiles,
} from '../overlays/managed/sshd-config.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { parseTaggedName } from '../vfs/tags/tags.ts';

type Files = readonly OverlayFile[];

const farmLine = new RegExp(`^([ \\t]*AuthorizedKeysFile ).*(/${farmKeysPath})$`, 'm');

/**
 * farm's setting keeps the files of keys that root has in this image. If the SSH server would not read farm's file,
 * root's authorized_keys has the keys too.
 */
export function adaptRootKeys(files: Files, root: RootView, isOwn: (file: OverlayFile) => boolean): Files {
  const logins = loginsByTag(files, root);
  const isRead =
    !needsHomeKeys(root) &&
    logins.values().every((login) => login === undefined || !farmKeysObstacle(login, (path) => above(root, path)));
  const paths = new Set(
    files.map(({ path }) => path).filter((path) => path.startsWith(farmKeysPath) || path.startsWith(farmKeysSetting)),
  );
  const closed = paths.has(farmKeysPath) ? imageHomeTags(root).map((tag) => farmKeysVersion(tag, undefined)) : [];
  return [...(isRead ? files : withHomeKeys(files)), ...closed.filter(({ path }) => !paths.has(path))].flatMap(
    (file) => {
      if ((file.path !== farmKeysSetting && !sshdMainFiles.includes(file.path)) || isOwn(file)) return file;
      const plain = withKeyFiles(file, logins.get(''));
      if (file.path !== farmKeysSetting) return [plain];
      const tagged = [...logins].map(([tag, login]) => ({ ...withKeyFiles(file, login), path: `${file.path}${tag}` }));
      return [
        plain,
        ...tagged.filter((each) => !paths.has(each.path) && overlayFileText(each) !== overlayFileText(plain)),
      ];
    },
  );
}

/** Returns the tags of the image's versions of authorized_keys and its directories, whose nodes get no `ssh_keys`. */
function imageHomeTags(root: RootView): readonly string[] {
  const names = homeKeysPath.split('/');
  const tags = names.flatMap((plain, depth) =>
    root
      .names(names.slice(0, depth).join('/'))
      .filter((name) => parseTaggedName(name)?.plain === plain)
      .map((name) => name.slice(plain.length)),
  );
  return [...new Set(tags)];
}

/** Dropbear reads only the home. OpenSSH 8.2 and 8.3 can ignore a Match block in an included file (its bug 3122). */
function needsHomeKeys(root: RootView): boolean {
  const sshd = root.read('usr/sbin/sshd');
  return hasProgram(root, 'dropbear') || ['OpenSSH_8.2', 'OpenSSH_8.3'].some((version) => sshd?.includes(version));
}

/** The directories are the image's, but the file itself is the overlay's. */
function above(root: RootView, path: string): ReturnType<RootView['find']> {
  return path === farmKeysPath ? undefined : root.find(path);
}

function withKeyFiles(file: OverlayFile, login: RootLogin | undefined): OverlayFile {
  if (login === undefined) return file;
  const text = overlayFileText(file).replace(farmLine, (_, keyword: string, farms: string) =>
    keyword.concat([...login.keyFilesWithoutFarm, farms].join(' ')),
  );
  return text === overlayFileText(file) ? file : withText(file, text);
}

/** Returns the configuration for each tag that a file of it has, and under '' for the nodes without such a tag. */
function loginsByTag(files: Files, root: RootView): ReadonlyMap<string, RootLogin | undefined> {
  const ofImage = [...sshdMainFiles, ...sshdDropInDirectories.flatMap((directory) => root.glob(`${directory}/*`))];
  const plain = new Map(ofImage.filter((path) => root.has(path)).map((path) => [path, root.text(path) ?? '']));
  const byTag = new Map([['', plain]]);
  for (const file of files.filter(({ path }) => path.includes('/sshd_config'))) {
    const [path = ''] = file.path.split('$$');
    if (!sshdMainFiles.includes(path) && !sshdDropInDirectories.includes(posix.dirname(path))) continue;
    const tag = file.path.slice(path.length);
    byTag.set(tag, (byTag.get(tag) ?? new Map<string, string>()).set(path, overlayFileText(file)));
  }
  return new Map([...byTag].map(([tag, texts]) => [tag, rootLoginOf(new Map([...plain, ...texts]))]));
}
