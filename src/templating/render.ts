// Renders overlay templates (`.hbs`, Handlebars) per farm or per node. Other files pass through unchanged.

import { errorMessage, FarmError } from '../base/errors.ts';
import { shebangProblem } from '../base/files/plain-spacing.ts';
import { encodeLossless } from '../base/lossless-text.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { overlayPathError } from '../vfs/tags/overlay-path.ts';
import { parseTaggedName } from '../vfs/tags/tags.ts';
import { type Loop, loopOf, type RenderContext, type Scope, scopesOf } from './scopes.ts';
import { compileStrictly, Omitted, type Template } from './strict-handlebars.ts';
import { readTemplateFile, type TemplateFile } from './template-file.ts';
import { RenderLimitError } from './work-limits.ts';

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

export const templateSuffix = '.hbs';

/**
 * Renders a template once per node, user or other item of scopes.ts if its name refers to one, otherwise once. Sorts
 * by path for reproducibility. An undefined value throws `FarmError` `overlay.render` with file, line and node.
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

/** The files rendered from one source, and the error for those that failed. */
export interface RenderedSource {
  readonly files: readonly OverlayFile[];
  /** The first error, and how many more nodes or users failed. */
  readonly fault: { readonly error: FarmError; readonly more: number } | undefined;
  readonly warning?: string | undefined;
}

/** Returns undefined if the template omits the file. */
export type RenderScope = (scope: Scope) => OverlayFile | undefined;

/** Returns the result of `render`, or an equal one. `render` passes each scope through what `watching` returns. */
export type Reuse = (
  source: OverlaySource,
  render: (watching?: (render: RenderScope) => RenderScope) => RenderedSource,
) => RenderedSource;

/** Returns a renderer that reports errors alongside the successful files instead of throwing. */
export function sourceRenderer(
  context: RenderContext,
  reuse: Reuse = (_source, render) => render(),
): (source: OverlaySource) => RenderedSource {
  const scopes = scopesOf(context);
  return (source) => {
    try {
      const rendered = reuse(source, (watching) => renderSource(source, scopes, watching));
      return { ...rendered, warning: rendered.warning ?? scriptWarning(rendered.files[0]) };
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      return { files: [], fault: { error, more: 0 } };
    }
  };
}

/** A plain file reaches the nodes byte for byte, so it is not repaired. */
function scriptWarning(file: OverlayFile | undefined): string | undefined {
  const problem = file?.body.kind === 'bytes' ? shebangProblem(file.body.bytes) : undefined;
  return problem && `${file?.origin} cannot run on the nodes: ${problem}`;
}

/** Merges one source's files into `files`. Skips duplicate paths and returns an error for the first. */
export function addFiles(files: Map<string, OverlayFile>, made: readonly OverlayFile[]): FarmError | undefined {
  let error: FarmError | undefined;
  for (const file of made) {
    const first = files.get(file.path);
    if (first === undefined) files.set(file.path, file);
    else error ??= clashError(first, file);
  }
  return error;
}

function clashError(first: OverlayFile, { origin = '', path }: OverlayFile): FarmError {
  const message = `${origin}: a second file is rendered as ${path}`;
  if (first.origin !== origin)
    return new FarmError(
      'overlay.clash',
      `${message}; the first is ${first.origin}`,
      'rename or remove one of the two',
    );
  const loop = loopOf(origin) ?? 'node';
  const example = loop === 'node' && !origin.includes('{{node.name}}') ? ', such as {{node.name}}' : '';
  const hint = `this template is rendered for each ${loop}, so its name needs a value that differs for each${example}`;
  return new FarmError('overlay.clash', message, hint);
}

export function sortedFiles(files: ReadonlyMap<string, OverlayFile>): readonly OverlayFile[] {
  return [...files.values()].sort((a, b) => (a.path < b.path ? -1 : 1));
}

function renderSource(
  source: OverlaySource,
  scopes: ReturnType<typeof scopesOf>,
  watching = (render: RenderScope) => render,
): RenderedSource {
  const { body, size, origin } = source;
  if (body.kind !== 'template') {
    return {
      files: [{ uid: 0, gid: 0, origin, path: targetPath(source, source.path), mode: source.mode, body, size }],
      fault: undefined,
    };
  }

  const file = readTemplateFile(body.bytes, origin);
  const common = {
    origin,
    mode: file.mode ?? source.mode,
    ...ownershipOf(file),
    ...(file.isPrepended && { isPrepended: true }),
  };
  const nameText = source.path.slice(0, -templateSuffix.length);
  const loop = loopOf(nameText);
  const content = contentOf(file, loop, origin);
  const name = compile(nameText, origin);
  const fileOf = watching(({ values, who }) => {
    const rendered = apply(content, values, origin, who);
    const path = rendered && apply(name, values, origin, who);
    if (rendered === undefined || path === undefined) return undefined;
    return { ...common, path: targetPath(source, path), body: rendered.body, size: rendered.size };
  });
  const files: OverlayFile[] = [];
  let fault: RenderedSource['fault'];
  for (const scope of loop === undefined ? onlyScope(nameText, scopes) : scopes(loop)) {
    try {
      const made = fileOf(scope);
      if (made !== undefined) files.push(made);
    } catch (error) {
      if (!isPerScopeError(error)) throw error;
      fault = fault === undefined ? { error, more: 0 } : { error: fault.error, more: fault.more + 1 };
    }
  }
  return { files, fault, warning: file.warning };
}

/** For a template rendered once: the node's scope if a HOST tag names one, otherwise the common scope. */
function onlyScope(name: string, scopes: ReturnType<typeof scopesOf>): readonly Scope[] {
  const tag = parseTaggedName(name.slice(name.lastIndexOf('/') + 1))?.tag;
  const own = tag?.kind === 'host' ? scopes('node').find(({ node }) => node?.toLowerCase() === tag.name) : undefined;
  return own === undefined ? scopes('all') : [own];
}

/** Returns a function that renders the content for one scope. */
function contentOf(
  { content, isSymlink }: TemplateFile,
  loop: Loop | undefined,
  origin: string,
): (values: object) => Content | undefined {
  const hasEscapedBytes = typeof content === 'string' && /\p{Surrogate}/u.test(content);
  const made = (rendered: string | Buffer): Content => {
    if (isSymlink)
      return { body: { kind: 'symlink', target: rendered.toString().trim() }, size: rendered.toString().trim().length };
    const bytes = hasEscapedBytes ? encodeLossless(rendered.toString()) : Buffer.from(rendered);
    return { body: { kind: 'bytes', bytes }, size: bytes.length };
  };
  if (typeof content !== 'string') {
    const same = made(content);
    return () => same;
  }
  const text = compile(content, origin);
  return loop === undefined ? (values) => made(text(values)) : memoizeTemplate(text, loop, made);
}

/** User and group names are resolved to ids later, per image. */
function ownershipOf({ owner, group }: TemplateFile): Pick<OverlayFile, 'uid' | 'gid' | 'ownerNames'> {
  const names = {
    ...(typeof owner === 'string' ? { user: owner } : {}),
    ...(typeof group === 'string' ? { group } : {}),
  };
  const isNamed = Object.keys(names).length > 0;
  return {
    uid: typeof owner === 'string' ? 0 : owner,
    gid: typeof group === 'string' ? 0 : group,
    ...(isNamed ? { ownerNames: names } : {}),
  };
}

/** A template that exceeds the rendering limits is not retried for other nodes. */
function isPerScopeError(error: unknown): error is FarmError {
  return error instanceof FarmError && error.code !== 'overlay.limit';
}

type Content = Pick<OverlayFile, 'body' | 'size'>;

/** Stop memoizing after this many misses, since the remaining nodes probably differ too. */
const maxMissesWithoutHit = 100;

/** Memoizes `text` on the values it reads, so nodes with equal values share one result. */
function memoizeTemplate(
  text: Template,
  loop: Loop,
  made: (rendered: string) => Content,
): (values: object) => Content | undefined {
  const paths = text.reads(loop === 'interface' ? [loop, 'node', 'vars'] : [loop, 'vars']);
  if (paths === undefined) return (values) => made(text(values));
  const known: ResultTrie = new Map();
  let count = 0;
  let hits = 0;
  return (values) => {
    if (hits === 0 && count >= maxMissesWithoutHit) return made(text(values));
    let at = known;
    for (const path of paths) {
      const value = path.reduce(
        (above: unknown, part) => (above instanceof Object ? Reflect.get(above, part) : undefined),
        values,
      );
      const below = at.get(value);
      const next: ResultTrie = below instanceof Map ? below : new Map();
      if (below === undefined) at.set(value, next);
      at = next;
    }
    let content = at.get(made);
    if (content === undefined || content instanceof Map) {
      content = catchOmitted(() => made(text(values)));
      at.set(made, content);
      count++;
    } else hits++;
    // Avoid throwing once for each of 10,000 nodes.
    return content instanceof Omitted ? undefined : content;
  };
}

/** One level per value that the template reads. Leaves hold the result under the key `made`. */
type ResultTrie = Map<unknown, ResultTrie | Content | Omitted>;

function catchOmitted<Content>(action: () => Content): Content | Omitted {
  try {
    return action();
  } catch (error) {
    if (error instanceof Omitted) return error;
    throw error;
  }
}

const ascii = /^[\x20-\x7e]*$/;

/**
 * Returns the path as a byte string (latin1), as trees store it. Throws `FarmError` `overlay.path` for an invalid path
 * or tag.
 */
function targetPath(source: OverlaySource, path: string): string {
  const problem = overlayPathError(path);
  if (problem !== undefined)
    throw new FarmError(
      'overlay.path',
      `${source.origin}: ${JSON.stringify(path)} ${problem}`,
      'name the file by its path on the node',
    );
  return ascii.test(path) ? path : Buffer.from(path).toString('latin1');
}

/** Renders a single template, such as a boot menu. It has the same rules and errors as templates of overlays. */
export function renderTemplate(text: string, origin: string, values: object): string {
  const rendered = apply(compile(text, origin), values, origin, 'rendered alone');
  if (rendered === undefined)
    throw new FarmError('overlay.render', `${origin}: {{omit}} is for overlay files`, 'remove it');
  return rendered;
}

function compile(text: string, origin: string): Template {
  try {
    return compileStrictly(text);
  } catch (error) {
    // The library recurses, and so overflows the stack.
    const message = error instanceof RangeError ? 'its blocks are nested too deeply' : errorMessage(error);
    throw new FarmError('overlay.template', `${origin}: ${message}`, 'correct the template', error);
  }
}

/** Renders a template for one scope; undefined if the template used `{{omit}}`. */
function apply<Result>(
  template: (values: object) => Result,
  values: object,
  origin: string,
  who: string,
): Result | undefined {
  try {
    return template(values);
  } catch (error) {
    if (error instanceof Omitted) return undefined;
    const [message, line] = splitErrorPosition(errorMessage(error));
    if (error instanceof RenderLimitError) {
      const hint =
        'nested loops and partials multiply the work: build the list once, in a template whose file name does not use node';
      throw new FarmError(
        'overlay.limit',
        `${origin}${line}: the template takes too much work: ${message}`,
        hint,
        error,
      );
    }
    throw new FarmError(
      'overlay.render',
      `${origin}${line}: ${who}: ${message}`,
      'give the value in farm.yaml, or test for it in the template with {{#if}}',
      error,
    );
  }
}

/** Splits a Handlebars error ending in ` - line:column` (0-based column) into the message and `:line:column`. */
function splitErrorPosition(text: string): readonly [message: string, position: string] {
  const [, message, line, column] = /^(.*) - (\d+):(\d+)$/s.exec(text) ?? [];
  return message === undefined ? [text, ''] : [message, `:${line}:${Number(column) + 1}`];
}
