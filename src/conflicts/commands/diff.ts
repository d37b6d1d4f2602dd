// Shows how a node's version of a path in conflict differs from the image's, for `farm private conflicts --diff`.

import { printable } from '../../base/printable.ts';
import { runToCompletion } from '../../base/steps.ts';
import { unifiedDiff } from '../../cli/files/overlay-content.ts';
import { decodedPath, table } from '../../cli/text.ts';
import type { BaseObject, Content } from '../../vfs/base.ts';
import { baseAt, contentOf, entriesOf, idAt, isAtOrBelow, objectOf, type Root } from '../../vfs/private/root.ts';
import type { PrivateObject } from '../../vfs/private/rows.ts';
import { readingText } from '../../vfs/text-content.ts';
import type { TreeConflict } from '../../vfs/updates/conflicts.ts';
import { isRegister } from '../../vfs/updates/packages.ts';
import { filesOf, planRevert, selectConflicts } from '../../vfs/updates/revert-plan.ts';
import { previewBoot } from '../../vfs/updates/waiting.ts';
import type { MarkedConflict } from '../../vfs/updates/waiting-conflicts.ts';

/** The time of a diff grows with the square of the lines that differ. */
const maxDiffBytes = 256 * 1024;
const dpkgStatus = '/var/lib/dpkg/status';

/** The image's or the node's side of a comparison. */
interface Version {
  readonly object: PrivateObject | BaseObject;
  readonly content: Content | undefined;
  readonly names: () => readonly string[];
}

function versionsAt(root: Root, path: string): readonly [image: Version | undefined, node: Version | undefined] {
  const below = baseAt(root, path);
  const id = idAt(root, path);
  const own = id === undefined ? undefined : objectOf(root, id);
  const namesBelow = () => [...(below?.directory?.visible(root.client, 0) ?? [])].map(({ name }) => name);
  return [
    below && { object: below, content: below.content, names: namesBelow },
    own && {
      object: own,
      content: contentOf(root, own.id),
      names: () => entriesOf(root, own.id).map(([name]) => name),
    },
  ];
}

/** The result is safe to print. */
export function conflictDiff(root: Root, conflict: MarkedConflict): string {
  const { node, image } = conflict;
  if (node === 'waiting' || node === 'lapsed' || image === 'unchanged') return previewText(root, conflict);
  const difference = node === 'packages' ? packagesDiff(root) : pathDiff(root, conflict);
  return difference.replace(/[^\n\t]+/g, printable) + revertText(root, { ...conflict, node, image });
}

function listText(heading: string, paths: readonly string[]): string {
  const lines = paths.map((path) => `  ${printable(decodedPath(path || '/'))}\n`);
  return paths.length === 0 ? '' : `${heading}:\n${lines.join('')}`;
}

/** Lists the files that a revert takes back, unless that is only the path itself. */
function revertText(root: Root, conflict: TreeConflict): string {
  const { path, image } = conflict;
  const isFile = versionsAt(root, path)[1]?.object.kind !== 'directory';
  // Only a file that disappears can take a setting with it.
  if (isFile && image !== 'removed') return '';
  const plan = runToCompletion(planRevert(root, selectConflicts(root, [conflict])));
  const files = filesOf(root, plan);
  if (files.length === 1 && files[0] === path) return '';
  return (
    listText('a revert takes back', files) +
    listText("these may be the node's own or its packages', and are reverted only by themselves", plan.left)
  );
}

/** Only one row of a waiting revert lists all its files. */
function previewText(root: Root, { path, node }: MarkedConflict): string {
  const preview = runToCompletion(previewBoot(root));
  if (preview === undefined) return '';
  if (node === 'lapsed') return `this has changed since the ${preview.action}, which therefore does not happen\n`;
  const verb = preview.action === 'undo' ? 'puts back' : 'takes back';
  if (!isAtOrBelow(preview.paths.find(isRegister) ?? path, path)) return `the next boot ${verb} this\n`;
  return listText(`the next boot ${verb}`, preview.paths) + listText('it leaves', preview.left);
}

function pathDiff(root: Root, { path, node }: MarkedConflict): string {
  const [image, own] = versionsAt(root, path);
  const [was, is] = [image, own].map((version) => version && summary(version));
  const heading =
    was === is || was === undefined || is === undefined ? '' : `in the image: ${was}\non the node:  ${is}\n`;
  if ((node === 'owner' || node === 'mode') && own?.object.kind === 'directory') return heading;
  if ([image, own].some((version) => (version?.object.size ?? 0) > maxDiffBytes))
    return `${heading}too large to show: ${image?.object.size ?? 0} bytes in the image, ${own?.object.size ?? 0} on the node\n`;
  const [before, after] = [image, own].map((version) => version && Buffer.from(textOf(version), 'latin1'));
  return heading + unifiedDiff(decodedPath(path), before, after, 'in the image', 'on the node');
}

function summary({ object: { kind, mode, uid, gid } }: Version): string {
  return `${kind}, mode ${mode.toString(8)}, owner ${uid}:${gid}`;
}

function textOf({ object, content, names }: Version): string {
  if (object.kind === 'symlink') return `-> ${object.target}\n`;
  if (object.kind !== 'directory') return runToCompletion(readingText(content, object.size));
  return [...names()].sort().join('\n').concat('\n');
}

function packagesDiff(root: Root): string {
  const [image, own] = versionsAt(root, dpkgStatus).map((version) => packageVersions(version && textOf(version)));
  const rows = [...new Set([...(image?.keys() ?? []), ...(own?.keys() ?? [])])]
    .sort()
    .map((name) => [name, image?.get(name) ?? '-', own?.get(name) ?? '-'])
    .filter(([, before, after]) => before !== after);
  return rows.length === 0 ? '' : table([['PACKAGE', 'IN THE IMAGE', 'ON THE NODE'], ...rows]);
}

/** Reads the installed packages from dpkg's status file (deb822(5)). */
function packageVersions(status = ''): ReadonlyMap<string, string> {
  const versions = new Map<string, string>();
  for (const stanza of status.split(/\n{2,}/)) {
    const field = (name: string) => new RegExp(`^${name}: (.*)`, 'm').exec(stanza)?.[1];
    const name = field('Package');
    if (name === undefined || /(config-files|not-installed)$/.test(field('Status') ?? '')) continue;
    versions.set(field('Architecture') === 'i386' ? `${name}:i386` : name, field('Version') ?? '');
  }
  return versions;
}
