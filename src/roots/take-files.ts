// Implements `farm overlay take`: turns a node's changes below a path into overlay files.
import { dirname } from 'node:path';
import { FarmError } from '../base/errors.ts';
import { quoted } from '../base/shell.ts';
import { overlayDirectory } from '../config/directory.ts';
import { displayName } from '../doctor/files/explain-layers.ts';
import { explainNode, type NodeRoot, nodeRoot } from '../doctor/files/explain-node.ts';
import { lookupNodeFile, lookupProvisionedFile, type NodeFile } from '../doctor/files/node-file.ts';
import { Images } from '../image-store/images.ts';
import { type NamedOwner, namedOwnerOf } from '../overlays/file-owners.ts';
import type { Published } from '../overlays/live.ts';
import { type OverlayTemplate, overlayTemplates } from '../overlays/overlay-templates.ts';
import { readTemplateFile } from '../templating/template-file.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { type Difference, differences } from '../vfs/private/difference.ts';
import { type OverlayTarget, overlayPath } from './own-overlay.ts';

/** A file or symlink that can be copied into the overlay. */
export interface OverlayCandidate {
  /** Path on the node, without a leading slash. */
  readonly path: string;
  /** Overlay path, including the target's tag. */
  readonly to: string;
  /** The file currently provided by the image and overlays, if any. */
  readonly before: NodeFile | undefined;
  readonly after: NodeFile;
  readonly owner: NamedOwner;
  /** The existing overlay file that this one replaces. */
  readonly replaced: string | undefined;
}

export interface Changes {
  readonly files: readonly OverlayCandidate[];
  /** Describes changes that an overlay cannot express. */
  readonly others: readonly string[];
}

/** The largest file that is taken. Larger files belong in an image. */
const maxFileBytes = 64 * 1024 ** 2;

/**
 * Returns the node's changes at or below `path`. Throws `overlay.unchanged` if none, `overlay.written` if a template
 * would be lost, and `overlay.outranked` if another version would win.
 */
export function changesOf(
  published: Published,
  builtinOverlays: readonly string[],
  node: string,
  path: string,
  target: OverlayTarget,
): Changes {
  const { directory } = published.farm;
  const root = nodeRoot(directory, published, node);
  const { layers } = root;
  const top = realPath(directory, published, node, path);
  const found = differences(layers.written, layers.base, layers.client).filter(
    (one) => displayName(one.path) === top || displayName(one.path).startsWith(`${top}/`),
  );
  const templates = overlayTemplates(builtinOverlays, overlayDirectory(directory));
  const others: string[] = [];
  const files = found.flatMap((difference): readonly OverlayCandidate[] => {
    const after = lookupNodeFile(layers, difference.path);
    const reason = unsupportedReason(difference, after);
    if (reason !== undefined) others.push(`${displayName(difference.path)}: ${reason}`);
    if (after === undefined || reason !== undefined || after.kind === 'directory') return [];
    const to = overlayPath(published.farm, displayName(difference.path), target);
    const template = templates.find((each) => each.path === to);
    refuseClash(published.overlay, to, template);
    const file = {
      path: displayName(difference.path).slice(1),
      to,
      before: lookupProvisionedFile(layers, difference.path),
      after,
      owner: namedOwnerOf(directory, root.version, after),
    };
    return [{ ...file, replaced: replacedBy(to, template) }];
  });
  if (found.length === 0) {
    const hint =
      root.node.profile.root !== 'nfs'
        ? "the node's root is in memory, so the server does not have its changes"
        : `farm private diff ${node} shows all that it has changed`;
    throw new FarmError('overlay.unchanged', `${node} has changed nothing in ${top}`, hint);
  }
  refuseOutranked(published, root, files);
  return { files, others };
}

/** Resolves symlinks in parent directories, as private trees store paths. */
function realPath(directory: string, published: Published, node: string, path: string): string {
  const plain = `/${path
    .split('/')
    .filter((part) => part !== '')
    .join('/')}`;
  if (plain === '/') return '';
  const { leads = dirname(plain) } = explainNode(directory, published, { node, path: dirname(plain) });
  return `${leads === '/' ? '' : leads}${plain.slice(plain.lastIndexOf('/'))}`;
}

/**
 * Returns why an overlay cannot express a change; undefined for files, symlinks and their implicitly created
 * directories.
 */
function unsupportedReason({ change, kind, what = [] }: Difference, after: NodeFile | undefined): string | undefined {
  if (change === 'deleted') return 'the node removed it; an overlay can only leave out its own files, with {{omit}}';
  if (kind === 'directory')
    return change === 'renamed' || change === 'linked'
      ? 'a renamed directory'
      : what.length > 0
        ? 'mode or owner of a directory'
        : undefined;
  if (kind !== 'file' && kind !== 'symlink') return 'neither a file nor a symbolic link';
  return after !== undefined && after.size > maxFileBytes ? 'larger than 64 MiB: put it into the image' : undefined;
}

/** Returns the farm's file with this path. Throws if it is a template: its expressions would be lost. */
function replacedBy(to: string, template: OverlayTemplate | undefined): string | undefined {
  const own = template?.own;
  if (own?.body.kind === 'template' && typeof readTemplateFile(own.body.bytes, own.origin).content === 'string') {
    throw new FarmError(
      'overlay.written',
      `${own.origin} is a template, which would be lost`,
      `make the change there: farm overlay edit ${quoted(to)}`,
    );
  }
  return own?.origin;
}

/** Throws if another template makes a file of the same name, such as `hostname$$HOST={{node.name}}$$`. */
function refuseClash(overlay: readonly OverlayFile[], to: string, template: OverlayTemplate | undefined): void {
  const origin = overlay.find(({ path }) => path === Buffer.from(to).toString('latin1'))?.origin;
  if (origin === undefined || origin === template?.own?.origin || origin === template?.builtin?.origin) return;
  throw new FarmError('overlay.written', `${origin} already provides ${to}`, 'make the change in that file');
}

/** Simulates the new overlay, since a node-specific version would outrank a general one. */
function refuseOutranked(
  { farm, overlay }: Published,
  { node, layers, version }: NodeRoot,
  files: readonly OverlayCandidate[],
): void {
  const marks = new Map(files.map(({ to }, index) => [Buffer.from(to).toString('latin1'), `taken ${index}`]));
  const made = [...marks].map(
    ([path, origin]): OverlayFile => ({
      path,
      origin,
      mode: 0,
      uid: 0,
      gid: 0,
      size: 0,
      body: { kind: 'bytes', bytes: Buffer.alloc(0) },
    }),
  );
  const base = new Images(farm.directory, [...overlay.filter(({ path }) => !marks.has(path)), ...made]).base(version);
  if (base === undefined) return;
  for (const { path, to } of files) {
    const winner = lookupProvisionedFile({ ...layers, base }, Buffer.from(path).toString('latin1'));
    // Files tagged for other targets need not be visible on this node.
    const isForNode = to === path || to.includes(`$$HOST=${node.name}$$`);
    if (isForNode && winner?.origin !== marks.get(Buffer.from(to).toString('latin1'))) {
      const other = winner?.origin ?? `/${path} of the image`;
      throw new FarmError(
        'overlay.outranked',
        `${node.name} would not get the new /${path}: ${other} takes precedence`,
        `change that file, or try --node ${node.name}`,
      );
    }
  }
}
