// Renders the templates of overlays (`.hbs`, Handlebars) for the farm or for each node; other files stay as they are.
import { FarmError, sentence } from '../base/errors.ts';
import { keptBytes } from '../base/kept-text.ts';
import type { OverlayFile } from '../tree/graft.ts';
import { pathFault } from '../tree/tags/overlay-path.ts';
import { parseTaggedName } from '../tree/tags/tags.ts';
import { compileStrictly, Omitted, type Template } from './strict-handlebars.ts';
import { readTemplateFile, type TemplateFile } from './template-file.ts';
import { TooLarge } from './work-limits.ts';

/** A file of an overlay directory. */
export interface OverlaySource {
  /** Path as on the node, `etc/hosts.hbs`. It can be a template too: `etc/hostname$$HOST={{node.name}}$$.hbs`. */
  readonly path: string;
  /** Path of the file that was read, for messages. */
  readonly origin: string;
  /** Permission bits. */
  readonly mode: number;
  readonly body: OverlayFile['body'] | { readonly kind: 'template'; readonly bytes: Buffer };
  /** Size of the content in bytes; 0 for templates and symlinks. */
  readonly size: number;
}

/** The values that templates can use; they are the same for all templates of a farm. */
export interface RenderContext {
  readonly farm: object;
  /** Values of people for their own templates. A node's own are those of `vars` there. */
  readonly vars?: object;
  readonly nodes: readonly (object & { readonly name: string; readonly vars?: object })[];
  readonly users?: readonly (object & { readonly name: string })[];
  readonly groups?: readonly (object & { readonly name: string })[];
  /** Members of groups, besides those who have the group as their primary one. */
  readonly memberships?: readonly { readonly user: string; readonly group: string }[];
}

export const templateSuffix = '.hbs';

/**
 * Renders all sources. A template with `node` in its name is rendered for each node; one with `user`, `group` or `membership`, for each of these; all
 * others once. The result is sorted by path, so that equal inputs give equal outputs. Throws `FarmError` `overlay.render` with file, line and node if a
 * template uses a value that does not exist, instead of rendering an empty text.
 */
export function renderOverlay(sources: readonly OverlaySource[], context: RenderContext): readonly OverlayFile[] {
  const files = new Map<string, OverlayFile>();
  const render = sourceRenderer(context);
  for (const source of sources) {
    const { files: made, fault } = render(source);
    const error = fault?.error ?? addFiles(files, made);
    if (error !== undefined) throw error;
  }
  return sortedFiles(files);
}

/** The files that a source was rendered as, and the error that keeps the others out. */
export interface RenderedSource {
  readonly files: readonly OverlayFile[];
  /** The first error, and the number of nodes or users after the first one for which the source could not be rendered either. */
  readonly fault: { readonly error: FarmError; readonly more: number } | undefined;
  readonly warning?: string | undefined;
}

/** Returns a function that renders one source after the other. It does not throw what is wrong with a source, but returns it beside the files that are right. */
export function sourceRenderer(context: RenderContext): (source: OverlaySource) => RenderedSource {
  const scopes = scopesOf(context);
  return (source) => {
    try {
      return renderSource(source, scopes);
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      return { files: [], fault: { error, more: 0 } };
    }
  };
}

/** Adds the files of one source to those of others. Returns the error for the first file whose path another source has already: such files are left out. */
export function addFiles(files: Map<string, OverlayFile>, made: readonly OverlayFile[]): FarmError | undefined {
  let error: FarmError | undefined;
  for (const file of made) {
    if (files.has(file.path)) {
      const clash = `${file.origin}: a second file is rendered as ${file.path}`;
      error ??= new FarmError('overlay.clash', clash, 'a template that differs by node needs {{node.name}} in its name');
    } else files.set(file.path, file);
  }
  return error;
}

export function sortedFiles(files: ReadonlyMap<string, OverlayFile>): readonly OverlayFile[] {
  return [...files.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** The values for one rendering, and a clause for messages that says whom they are for. Made once for all templates, because there may be 10,000 nodes. */
interface Scope {
  readonly values: object;
  readonly who: string;
  readonly node?: string;
}

function scopesOf({ farm, vars = {}, nodes, users = [], groups = [], memberships = [] }: RenderContext): Readonly<Record<Loop | 'all', readonly Scope[]>> {
  const common = { farm, vars, nodes, users, groups, memberships };
  return {
    all: [{ values: common, who: 'for all nodes' }],
    node: nodes.map((node) => ({ values: { ...common, vars: node.vars ?? vars, node }, who: `for node ${node.name}`, node: node.name })),
    user: users.map((user) => ({ values: { ...common, user }, who: `for user ${user.name}` })),
    group: groups.map((group) => ({ values: { ...common, group }, who: `for group ${group.name}` })),
    membership: memberships.map((membership) => ({ values: { ...common, membership }, who: `for ${membership.user} in group ${membership.group}` })),
  };
}

function renderSource(source: OverlaySource, scopes: ReturnType<typeof scopesOf>): RenderedSource {
  const { body, size, origin } = source;
  if (body.kind !== 'template') {
    return { files: [{ uid: 0, gid: 0, origin, path: landing(source, source.path), mode: source.mode, body, size }], fault: undefined };
  }

  const file = readTemplateFile(body.bytes, origin);
  const common = { origin, mode: file.mode ?? source.mode, ...ownedBy(file) };
  const nameText = source.path.slice(0, -templateSuffix.length);
  const loop = loopOf(nameText);
  const content = contentOf(file, loop, origin);
  const name = compile(nameText, origin);
  const files: OverlayFile[] = [];
  let fault: RenderedSource['fault'];
  for (const { values, who } of loop === undefined ? onlyScope(nameText, scopes) : scopes[loop]) {
    try {
      const { body: rendered, size: bytes } = apply(content, values, origin, who) ?? {};
      const path = rendered === undefined ? undefined : apply(name, values, origin, who);
      if (rendered !== undefined && path !== undefined && bytes !== undefined)
        files.push({ ...common, path: landing(source, path), body: rendered, size: bytes });
    } catch (error) {
      if (!concernsOneScope(error)) throw error;
      fault = fault === undefined ? { error, more: 0 } : { error: fault.error, more: fault.more + 1 };
    }
  }
  return { files, fault, warning: file.warning };
}

/** Returns the scope of a template that is rendered once: that of a node if the tag of its name has that node's name, else the common one. */
function onlyScope(name: string, scopes: ReturnType<typeof scopesOf>): readonly Scope[] {
  const tag = parseTaggedName(name.slice(name.lastIndexOf('/') + 1))?.tag;
  const own = tag?.kind === 'host' ? scopes.node.find(({ node }) => node?.toLowerCase() === tag.name) : undefined;
  return own === undefined ? scopes.all : [own];
}

/** Returns the function that makes the content for the values of a node, a user or all nodes. */
function contentOf({ content, isSymlink }: TemplateFile, loop: Loop | undefined, origin: string): (values: object) => Content | undefined {
  const hasKeptBytes = typeof content === 'string' && /\p{Surrogate}/u.test(content);
  const made = (rendered: string | Buffer): Content => {
    if (isSymlink) return { body: { kind: 'symlink', target: rendered.toString().trim() }, size: rendered.toString().trim().length };
    const bytes = hasKeptBytes ? keptBytes(rendered.toString()) : Buffer.from(rendered);
    return { body: { kind: 'bytes', bytes }, size: bytes.length };
  };
  if (typeof content !== 'string') {
    const same = made(content);
    return () => same;
  }
  const text = compile(content, origin);
  return loop === undefined ? (values) => made(text(values)) : reused(text, loop, made);
}

/** Returns owner and group as overlay files have them: names wait for an image, which has numbers for them. */
function ownedBy({ owner, group }: TemplateFile): Pick<OverlayFile, 'uid' | 'gid' | 'ownerNames'> {
  const names = { ...(typeof owner === 'string' ? { user: owner } : {}), ...(typeof group === 'string' ? { group } : {}) };
  const isNamed = Object.keys(names).length > 0;
  return { uid: typeof owner === 'string' ? 0 : owner, gid: typeof group === 'string' ? 0 : group, ...(isNamed ? { ownerNames: names } : {}) };
}

/** Returns false for a template that takes too much work: it is not tried for the other nodes. */
function concernsOneScope(error: unknown): error is FarmError {
  return error instanceof FarmError && error.code !== 'overlay.limit';
}

type Content = Pick<OverlayFile, 'body' | 'size'>;

/** The values for each of which a template can be rendered. */
type Loop = 'node' | 'user' | 'group' | 'membership';

/** Returns the value for each of which a template with this name is rendered; undefined if it is rendered once. */
function loopOf(name: string): Loop | undefined {
  const [, word] = /\{\{[^}]*\b(user|group|membership)\./.exec(name) ?? [];
  if (word === 'user' || word === 'group' || word === 'membership') return word;
  return name.includes('{{') ? 'node' : undefined;
}

/** Number of different results after which results are not compared any more, because the other nodes will probably differ too. */
const allDiffer = 100;

/** Returns a function that renders `text` once for all nodes that have the same values in the paths that the template reads. These nodes share one content. */
function reused(text: Template, loop: Loop, made: (rendered: string) => Content): (values: object) => Content | undefined {
  const paths = text.reads([loop, 'vars']);
  if (paths === undefined) return (values) => made(text(values));
  const known: Known = new Map();
  let count = 0;
  let hits = 0;
  return (values) => {
    if (hits === 0 && count >= allDiffer) return made(text(values));
    let at = known;
    for (const path of paths) {
      const value = path.reduce((above: unknown, part) => (above instanceof Object ? Reflect.get(above, part) : undefined), values);
      const below = at.get(value);
      const next: Known = below instanceof Map ? below : new Map();
      if (below === undefined) at.set(value, next);
      at = next;
    }
    let content = at.get(made);
    if (content === undefined || content instanceof Map) {
      content = attempt(() => made(text(values)));
      at.set(made, content);
      count++;
    } else hits++;
    // An omitted file is undefined here, and not an exception for each of 10,000 nodes.
    return content instanceof Omitted ? undefined : content;
  };
}

/** Results by the values that the template reads, one level for each; the last level has the result under the key `made`. */
type Known = Map<unknown, Known | Content | Omitted>;

function attempt<Content>(action: () => Content): Content | Omitted {
  try {
    return action();
  } catch (error) {
    if (error instanceof Omitted) return error;
    throw error;
  }
}

const ascii = /^[\x20-\x7e]*$/;

/** Returns the path as trees have it, one character a byte. Throws `FarmError` `overlay.path` if the path or its tag is not valid. */
function landing(source: OverlaySource, path: string): string {
  const fault = pathFault(path);
  if (fault !== undefined)
    throw new FarmError('overlay.path', `${source.origin}: ${JSON.stringify(path)} ${fault}`, 'name the file as it is to land on the node');
  return ascii.test(path) ? path : Buffer.from(path).toString('latin1');
}

/** Renders a single template, such as a boot menu. It has the same rules and errors as templates of overlays. */
export function renderTemplate(text: string, origin: string, values: object): string {
  const rendered = apply(compile(text, origin), values, origin, 'rendered alone');
  if (rendered === undefined) throw new FarmError('overlay.render', `${origin}: {{omit}} is for overlay files`, 'remove it');
  return rendered;
}

function compile(text: string, origin: string): Template {
  try {
    return compileStrictly(text);
  } catch (error) {
    throw new FarmError('overlay.template', `${origin}: ${sentence(error)}`, 'correct the template', error);
  }
}

/** Renders a template for one scope; undefined if the template used `{{omit}}`. */
function apply<Result>(template: (values: object) => Result, values: object, origin: string, who: string): Result | undefined {
  try {
    return template(values);
  } catch (error) {
    if (error instanceof Omitted) return undefined;
    const [complaint, line] = splitComplaint(sentence(error));
    if (error instanceof TooLarge) {
      const remedy = 'an each or a partial within another multiplies the work: make the list once, in a template without node in its name';
      throw new FarmError('overlay.limit', `${origin}${line}: the template takes too much work: ${complaint}`, remedy, error);
    }
    throw new FarmError(
      'overlay.render',
      `${origin}${line}: ${who}: ${complaint}`,
      'give the value in farm.yaml, or test for it in the template with {{#if}}',
      error,
    );
  }
}

/** Splits an error message of Handlebars, which ends in ` - line:column` with columns from 0, into text and `:line:column`. */
function splitComplaint(text: string): readonly [complaint: string, position: string] {
  const [, complaint, line, column] = /^(.*) - (\d+):(\d+)$/s.exec(text) ?? [];
  return complaint === undefined ? [text, ''] : [complaint, `:${line}:${Number(column) + 1}`];
}
