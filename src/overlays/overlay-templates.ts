// Lists built-in and site overlay templates and the nodes they apply to.

import { FarmError } from '../base/errors.ts';
import { didYouMean } from '../base/validation-errors.ts';
import { type Farm, tagClient } from '../config/farm.ts';
import { type OverlaySource, renderOverlay } from '../templating/render.ts';
import type { RenderContext } from '../templating/scopes.ts';
import { pathOnNode, readOverlaySources } from '../templating/sources.ts';
import { parseTaggedName, rankTag, type Tag } from '../vfs/tags/tags.ts';

/** `path` includes tags but not `.hbs`. */
export interface OverlayTemplate {
  readonly path: string;
  /** The site template, which overrides the built-in one. At least one exists. */
  readonly own: OverlaySource | undefined;
  readonly builtin: OverlaySource | undefined;
}

/** Returns all templates, sorted by path. */
export function overlayTemplates(
  builtinDirectories: readonly string[],
  ownDirectory: string,
): readonly OverlayTemplate[] {
  const byPath = (directories: readonly string[]): ReadonlyMap<string, OverlaySource> =>
    new Map(readOverlaySources(directories).map((source) => [pathOnNode(source), source]));
  const builtin = byPath(builtinDirectories);
  const own = byPath([ownDirectory]);
  const paths = [...new Set([...builtin.keys(), ...own.keys()])].sort();
  return paths.map((path) => ({ path, own: own.get(path), builtin: builtin.get(path) }));
}

export function effectiveSource({ own, builtin, path }: OverlayTemplate): OverlaySource {
  const source = own ?? builtin;
  if (source === undefined) throw new Error(`${path} is in no overlay`);
  return source;
}

/**
 * Finds a template by path (leading slash and `.hbs` optional) or unambiguous node-side path. Throws `FarmError`
 * `overlay.missing`, `overlay.several`.
 */
export function findTemplate(templates: readonly OverlayTemplate[], file: string): OverlayTemplate {
  const path = file.replace(/^\/+/, '').replace(/\.hbs$/, '');
  const named = templates.find((template) => template.path === path);
  if (named !== undefined) return named;
  const [version, ...further] = templates.filter((template) => plainPath(template.path) === path);
  if (version === undefined) {
    const known = templates.map((template) => plainPath(template.path));
    throw new FarmError(
      'overlay.missing',
      `no overlay has ${file}${didYouMean(path, known)}`,
      'farm overlay list shows the files',
    );
  }
  if (further.length > 0) {
    throw new FarmError(
      'overlay.several',
      `several files match: ${[version, ...further].map((one) => `'${one.path}'`).join(', ')}`,
      'name one of them, in quotes',
    );
  }
  return version;
}

/** Returns the path that nodes see: without tags, which may have template expressions in them. */
export function plainPath(path: string): string {
  return path.replace(/(?<=[^/])\$\$[A-Z]+(=[^$/]+)?\$\$(?=\/|$)/g, '');
}

/** The nodes that a template is for. */
export type Audience =
  | { readonly kind: 'all' }
  | { readonly kind: 'some'; readonly nodes: readonly string[] }
  /** Depends on the requesting user. */
  | { readonly kind: 'users' };

function withFirstAccounts(context: RenderContext): RenderContext {
  const { users = [], groups = [], memberships = [] } = context;
  return { ...context, users: users.slice(0, 1), groups: groups.slice(0, 1), memberships: memberships.slice(0, 1) };
}

/** Returns the nodes matching a template's tags. A more specific version may still win. */
export function audience(source: OverlaySource, farm: Farm, context: RenderContext): Audience {
  // The first accounts show whether the template makes an untagged file, so it is not rendered for thousands.
  if (!source.path.includes('$$') && renderOverlay([source], withFirstAccounts(context)).length > 0)
    return { kind: 'all' };
  const tagsOf = renderOverlay([source], context).map(({ path }) =>
    path.split('/').flatMap((part) => parseTaggedName(part)?.tag ?? []),
  );
  if (tagsOf.some((tags) => tags.some(({ kind }) => kind === 'uid' || kind === 'gid'))) return { kind: 'users' };
  if (tagsOf.some((tags) => tags.length === 0)) return { kind: 'all' };
  const byName = new Map(farm.nodes.map((node) => [node.name.toLowerCase(), node]));
  const found = new Set<string>();
  for (const tags of tagsOf) {
    const single = tags.find((tag): tag is Extract<Tag, { kind: 'host' }> => tag.kind === 'host');
    const node = single === undefined ? undefined : byName.get(single.name);
    // With a host tag, only that node needs checking.
    for (const candidate of node === undefined ? farm.nodes : [node]) {
      const client = tagClient(farm, candidate);
      if (tags.every((tag) => rankTag(tag, client) !== undefined)) found.add(candidate.name);
    }
  }
  return found.size === farm.nodes.length && found.size > 0
    ? { kind: 'all' }
    : { kind: 'some', nodes: farm.nodes.map(({ name }) => name).filter((name) => found.has(name)) };
}
