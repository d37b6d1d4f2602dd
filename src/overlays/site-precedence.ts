// Decides between the farm's own overlay files and the built-in ones that are tagged for a node or a network. By the
// rules of tags alone, those would hide the administrator's file.

import { type Farm, type Node, tagClient } from '../config/farm.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { TagIndex } from '../vfs/tags/tag-index.ts';
import { parseTaggedName } from '../vfs/tags/tags.ts';
import { lookupAt } from './overlay-lookup.ts';

/** These files get the lines of both. Each pattern finds what a line sets: a mount point, or a key. */
const mergedFiles: ReadonlyMap<string, RegExp> = new Map([
  ['etc/fstab', /^\s*[^#\s]\S*\s+(\/\S*?)\/?\s/],
  ['etc/openmosix/openmosix.config', /^\s*(?:export\s+)?(\w+)=/],
]);

export interface CombinedOverlay {
  readonly files: Map<string, OverlayFile>;
  /** These name what the farm's files say in vain. */
  readonly warnings: readonly string[];
}

/** Returns the files of both overlays, with one warning at most for each of the farm's. */
export function combineOverlays(
  farm: Farm,
  builtin: Iterable<OverlayFile>,
  own: Iterable<OverlayFile>,
): CombinedOverlay {
  const files = new Map([...own].map((file) => [file.path, file]));
  const versions = versionsByPlainPath(files.values());
  const nodes = new Map(farm.nodes.map((node) => [node.name, node]));
  const warnings = new Map<string | undefined, string>();
  for (const file of builtin) {
    if (!file.path.includes('$$')) {
      files.getOrInsert(file.path, file);
      continue;
    }
    const [path = '', tag = ''] = file.path.split('$$');
    const rivals = versions.get(path);
    const node = nodes.get(tag.replace('HOST=', ''));
    const rival = node && rivals?.resolve(nameOf(path), tagClient(farm, node));
    if (node !== undefined && rival !== undefined) {
      const { chosen, warning } = decide(farm, node, path, rival, file);
      if (chosen !== undefined) files.set(chosen.path, chosen);
      if (warning !== undefined && !warnings.has(rival.origin))
        warnings.set(rival.origin, `${rival.origin}: ${warning}`);
    } else if (!files.has(file.path)) {
      for (const each of besideRivals(farm, file, path, rivals)) files.set(each.path, each);
    }
  }
  return { files, warnings: [...warnings.values()] };
}

/**
 * A network's version outranks most tags. If one of its nodes has a version of the farm's, the built-in one goes by
 * name to each of the others.
 */
function besideRivals(
  farm: Farm,
  builtin: OverlayFile,
  path: string,
  rivals: TagIndex<OverlayFile> | undefined,
): readonly OverlayFile[] {
  if (rivals === undefined || !builtin.path.startsWith(`${path}$$IP=`)) return [builtin];
  const ofNetwork = lookupAt([builtin], path);
  const clients = farm.nodes.map((node) => tagClient(farm, node)).filter((client) => ofNetwork(client) !== undefined);
  const others = clients.filter((client) => rivals.resolve(nameOf(path), client) === undefined);
  if (others.length > 0 && others.length === clients.length) return [builtin];
  return others.map(({ host }) => ({ ...builtin, path: `${path}$$HOST=${host}$$` }));
}

/** A built-in file for one node, such as its host name or key, gives way only to a file for that same node. */
function decide(
  farm: Farm,
  node: Node,
  path: string,
  own: OverlayFile,
  builtin: OverlayFile,
): { readonly chosen?: OverlayFile; readonly warning?: string | undefined } {
  const merged = mergeLines(own, builtin, mergedFiles.get(path));
  if (merged !== undefined) {
    const { file, overridden } = merged;
    const warning =
      overridden && `${node.name} gets ${overridden} from farm.yaml instead; remove it from one of the two`;
    return { chosen: file, warning };
  }
  if (versionsByPlainPath([builtin, own]).get(path)?.resolve(nameOf(path), tagClient(farm, node)) === own) return {};
  const warning = `${node.name} gets its own /${path} instead, from the built-in '${path}$$HOST={{node.name}}$$'`;
  return { chosen: builtin, warning };
}

function nameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

function versionsByPlainPath(files: Iterable<OverlayFile>): ReadonlyMap<string, TagIndex<OverlayFile>> {
  const indexes = new Map<string, TagIndex<OverlayFile>>();
  for (const file of files) {
    const name = nameOf(file.path);
    const path = `${file.path.slice(0, -name.length)}${parseTaggedName(name)?.plain ?? name}`;
    const index = indexes.getOrInsertComputed(path, () => new TagIndex());
    index.add(name, file);
  }
  return indexes;
}

/** Returns the generated lines followed by the farm's own, except those that set the same thing. */
function mergeLines(
  own: OverlayFile,
  generated: OverlayFile,
  subject: RegExp | undefined,
): { readonly file: OverlayFile; readonly overridden: string | undefined } | undefined {
  if (subject === undefined || own.body.kind !== 'bytes' || generated.body.kind !== 'bytes') return undefined;
  const subjectOf = (line: string): string | undefined => subject.exec(line)?.[1];
  const first = linesOf(generated.body.bytes);
  const isTaken = (line: string): boolean => subject.test(line) && first.map(subjectOf).includes(subjectOf(line));
  const added = linesOf(own.body.bytes).filter((line) => !first.includes(line));
  const bytes = Buffer.from(`${[...first, ...added.filter((line) => !isTaken(line))].join('\n')}\n`, 'latin1');
  return {
    file: { ...own, path: generated.path, body: { kind: 'bytes', bytes }, size: bytes.length },
    overridden: added.filter(isTaken).map(subjectOf).join(' and ') || undefined,
  };
}

function linesOf(bytes: Buffer): readonly string[] {
  return bytes
    .toString('latin1')
    .replace(/\r?\n$/, '')
    .split(/\r?\n/);
}
