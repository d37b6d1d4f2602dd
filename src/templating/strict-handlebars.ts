// Handlebars that fails on every undefined value (src/templating/README.md). The built-in strict mode misses helper
// arguments, block parameters and intermediate path segments, so each path is rewritten into a lookup helper call that
// knows its source position.
import Handlebars from 'handlebars';
import { LRUCache } from 'lru-cache';
import { wrapPartials } from './partials.ts';
import { exceededLimit, RenderLimitError, type RenderUsage, refuseLargeTags } from './work-limits.ts';

/** Thrown by `{{omit}}`: the node does not get this file. */
export class Omitted extends Error {}

/** Usage of the current template. Rendering is synchronous, so there is only one. */
let usage: RenderUsage = { roundsAtOnce: 0, rounds: 0, depth: 0, characters: 0 };

/** A private instance, isolated from globally registered helpers. */
const handlebars = Handlebars.create();

export interface Template {
  (values: object): string;
  /**
   * Returns the paths under `roots` that the output depends on. Undefined if a root is used as a whole or the paths are
   * dynamic.
   */
  reads(roots: readonly string[]): readonly (readonly string[])[] | undefined;
}

/**
 * The compiled template throws `Omitted`, `RenderLimitError`, or an error ending in ` - line:column` (0-based column).
 */
export function compileStrictly(text: string): Template {
  const { paths, render } = compileOnce(text);
  const own: RenderUsage = { roundsAtOnce: 0, rounds: 0, depth: 0, characters: 0 };
  const bounded = (values: object): string => {
    usage = own;
    own.roundsAtOnce = 0;
    own.depth = 0;
    const before = own.characters;
    const rendered = render(values);
    own.characters = before + rendered.length;
    checkLimits();
    return rendered;
  };
  return Object.assign(bounded, { reads: (roots: readonly string[]) => readsOf(paths, roots) });
}

interface Compiled {
  readonly paths: readonly hbs.AST.PathExpression[];
  readonly render: Render;
}

const maxCachedCharacters = 1 << 19;

/** Compiling takes far longer than rendering for a few nodes. */
const compiled = new LRUCache<string, Compiled>({
  max: 512,
  maxSize: maxCachedCharacters,
  // The cache takes neither an entry without a size, nor one that is larger than itself.
  sizeCalculation: (_, text) => Math.min(text.length + 1, maxCachedCharacters),
});

function compileOnce(text: string): Compiled {
  const known = compiled.get(text);
  if (known !== undefined) return known;
  refuseLargeTags(text);
  const program = handlebars.parse(text);
  const paths: hbs.AST.PathExpression[] = [];
  collectPaths(program, false, paths);
  // An inline partial is known only in the program that defines it.
  const hasDecorators = /\{\{~?#?\*/.test(text);
  const made = { paths, render: hasDecorators ? compileFull(program) : compileStatements(program) };
  compiled.set(text, made);
  return made;
}

/**
 * Throws `RenderLimitError` if a limit is exceeded. `given`, the calling helper's arguments, supplies the source
 * position.
 */
function checkLimits(given?: readonly unknown[]): void {
  const what = exceededLimit(usage);
  if (what === undefined) return;
  throw new RenderLimitError(given === undefined ? what : templateError(given, what).message);
}

type Render = (values: object) => string;

/** Handlebars compiles at the first call. */
function compileFull(program: hbs.AST.Program): Render {
  rewrite(program);
  wrapPartials(program, partialHelper);
  return handlebars.compile(program, {
    strict: true,
    // Templates are configuration files, so disable HTML escaping.
    noEscape: true,
    // The parser has stripped the lines of standalone blocks. A statement by itself would pass for one.
    ignoreStandalone: true,
    knownHelpers: Object.fromEntries(ownHelpers.map((name) => [name, true])),
  });
}

/**
 * Renders text, values and plain conditions itself, and leaves every other statement to Handlebars. That is ten times
 * faster, and a statement that is never reached is never compiled.
 */
function compileStatements(program: hbs.AST.Program | undefined): Render {
  const parts = (program?.body ?? []).map(compileStatement);
  return (values) => {
    let text = '';
    for (const part of parts) text += part(values);
    return text;
  };
}

function compileStatement(statement: hbs.AST.Statement): Render {
  const { loc } = statement;
  if (isContent(statement)) return () => statement.value;
  if (statement.type === 'CommentStatement') return () => '';
  if (isMustache(statement) && isPlainPath(statement.path)) {
    const { original, parts } = statement.path;
    if (original === 'omit' && statement.params.length === 0) return omit;
    if (isValue(statement))
      return (values) => textAt(values, parts) ?? String(printableValue([original, values, ...parts, { loc }]));
  }
  if (isBlock(statement)) {
    const { path, params, hash, program, inverse } = statement;
    const [tested] = params;
    const isPlain = params.length === 1 && hash === undefined && !program?.blockParams && !inverse?.blockParams;
    if (isPlain && conditionalHelpers.includes(path.original) && tested !== undefined && isPlainPath(tested)) {
      const ifTrue = compileStatements(path.original === 'if' ? program : inverse);
      const ifFalse = compileStatements(path.original === 'if' ? inverse : program);
      return (values) => {
        const value = optionalValue([tested.original, values, ...tested.parts, tested]);
        return (value && !Handlebars.Utils.isEmpty(value) ? ifTrue : ifFalse)(values);
      };
    }
  }
  return compileFull({ type: 'Program', body: [statement], blockParams: [], loc });
}

/** Returns true for a path such as `node.name`; false for `this`, `../name` and `@root`. */
function isPlainPath(node: hbs.AST.Node): node is hbs.AST.PathExpression {
  return isPath(node) && !node.data && node.depth === 0 && node.parts.length > 0 && !/^(this\b|\.)/.test(node.original);
}

/** Looks a string up quickly. Returns undefined if `printableValue` is needed. */
function textAt(values: object, parts: readonly string[]): string | undefined {
  let value: unknown = values;
  for (const key of parts) {
    if (typeof value !== 'object' || value === null || !Object.hasOwn(value, key)) return undefined;
    value = Reflect.get(value, key);
  }
  return typeof value === 'string' ? value : undefined;
}

/**
 * Adds all paths in a template to `paths`. Inside `each` or `with` (`within`), skips `this`, which the block's own path
 * covers.
 */
function collectPaths(part: unknown, within: boolean, paths: hbs.AST.PathExpression[]): void {
  if (typeof part !== 'object' || part === null) return;
  if ('type' in part && part.type === 'PathExpression') {
    const path = part as hbs.AST.PathExpression; // checked above
    if (!(within && isThis(path))) paths.push(path);
    return;
  }
  // Checked above.
  const narrows = 'type' in part && part.type === 'BlockStatement' && isNarrowing(part as hbs.AST.BlockStatement);
  for (const key of Object.keys(part))
    if (key !== 'loc') collectPaths(Reflect.get(part, key), within || (narrows && key === 'program'), paths);
}

function isThis({ parts, depth, data }: hbs.AST.PathExpression): boolean {
  return parts.length === 0 && depth === 0 && !data;
}

/** Whether a block narrows the context to its single path argument. */
function isNarrowing({ path, params }: hbs.AST.BlockStatement): boolean {
  const [of] = params;
  return (
    isPath(path) &&
    (path.original === 'each' || path.original === 'with') &&
    params.length === 1 &&
    of !== undefined &&
    isPath(of)
  );
}

function readsOf(
  paths: readonly hbs.AST.PathExpression[],
  roots: readonly string[],
): readonly (readonly string[])[] | undefined {
  const read: (readonly string[])[] = [];
  for (const { parts, data } of paths) {
    const names = data && parts[0] === 'root' ? parts.slice(1) : parts;
    // `this`, `..` and the bare root give access to any value.
    if (names.length === 0) return undefined;
    const at = names.findIndex((name) => roots.includes(name));
    if (at === names.length - 1) return undefined;
    if (at >= 0) read.push(names.slice(at));
  }
  return read;
}

/** The names contain spaces, so templates cannot call these helpers. */
const lookups = { print: 'value printed', need: 'value needed', test: 'value tested' } as const;
const partialHelper = 'partial used';
const ownHelpers = ['omit', 'eq', partialHelper, ...Object.values(lookups)];

/** For these helpers, the last path segment may be undefined. */
const conditionalHelpers: readonly string[] = ['if', 'unless'];

function rewrite(program: hbs.AST.Program): void {
  for (const statement of program.body) {
    if (isMustache(statement)) {
      if (isValue(statement)) Object.assign(statement, lookup(lookups.print, statement.path, statement.loc));
      else rewriteCall(statement);
    } else if (isBlock(statement)) {
      rewriteCall(statement);
      // Both can be undefined, despite their type.
      const parts: readonly (hbs.AST.Program | undefined)[] = [statement.program, statement.inverse];
      for (const part of parts) if (part !== undefined) rewrite(part);
    }
  }
}

function isContent(node: hbs.AST.Node): node is hbs.AST.ContentStatement {
  return node.type === 'ContentStatement';
}

function isMustache(node: hbs.AST.Node): node is hbs.AST.MustacheStatement {
  return node.type === 'MustacheStatement';
}

function isBlock(node: hbs.AST.Node): node is hbs.AST.BlockStatement {
  return node.type === 'BlockStatement';
}

function isPath(node: hbs.AST.Node): node is hbs.AST.PathExpression {
  return node.type === 'PathExpression';
}

function isCall(node: hbs.AST.Node): node is hbs.AST.SubExpression {
  return node.type === 'SubExpression';
}

/** Returns true for a value such as `{{node.name}}`; false for a call such as `{{omit}}` or `{{lookup node "x"}}`. */
function isValue({ path, params }: hbs.AST.MustacheStatement): boolean {
  return params.length === 0 && isPath(path) && !(path.parts.length === 1 && path.original in handlebars.helpers);
}

type Call = hbs.AST.MustacheStatement | hbs.AST.BlockStatement | hbs.AST.SubExpression;

function rewriteCall(call: Call): void {
  const kind = conditionalHelpers.includes('original' in call.path ? String(call.path.original) : '')
    ? lookups.test
    : lookups.need;
  call.params = call.params.map((given) => {
    if (isCall(given)) rewriteCall(given);
    return isPath(given) ? { type: 'SubExpression', ...lookup(kind, given, given.loc) } : given;
  });
}

type Lookup = Pick<hbs.AST.SubExpression, 'path' | 'params' | 'hash' | 'loc'>;

/** Returns the call that replaces a path: `a.b.c` becomes `(name "a.b.c" a "b" "c")`. */
function lookup(name: string, given: hbs.AST.Node, loc: hbs.AST.SourceLocation): Lookup {
  const whole = given as hbs.AST.PathExpression; // checked by both callers
  // `../a` may lead past the outermost context, so its first part must be looked up by the helper too.
  const heads = whole.depth > 0 && !whole.data ? 0 : 1;
  const word = (value: string): hbs.AST.StringLiteral => ({ type: 'StringLiteral', value, original: value, loc });
  const head = { ...whole, parts: whole.parts.slice(0, heads) };
  const path: hbs.AST.PathExpression = {
    type: 'PathExpression',
    data: false,
    depth: 0,
    parts: [name],
    original: name,
    loc,
  };
  return {
    path,
    params: [word(whole.original), head, ...whole.parts.slice(heads).map(word)],
    hash: { type: 'Hash', pairs: [], loc },
    loc,
  };
}

// Without escaping, Handlebars joins values with `+`, which would add numbers up.
handlebars.registerHelper(lookups.print, (...given: unknown[]) => String(printableValue(given)));
handlebars.registerHelper(lookups.need, (...given: unknown[]) => requiredValue(given));
handlebars.registerHelper(lookups.test, (...given: unknown[]) => optionalValue(given));

function printableValue(given: readonly unknown[]): unknown {
  const value = requiredValue(given);
  if (typeof value === 'object' || typeof value === 'function')
    throw templateError(given, `"${String(given[0])}" is a list or mapping, not text: select one of its fields`);
  if (typeof value === 'string') {
    usage.characters += value.length;
    checkLimits(given);
  }
  return value;
}

function requiredValue(given: readonly unknown[]): unknown {
  const value = optionalValue(given);
  if (value === undefined) throw templateError(given, `"${String(given[0])}" is not defined`);
  return value;
}

/** Returns the value of a path; undefined if its last part does not exist. Throws if an earlier part does not exist. */
function optionalValue(given: readonly unknown[]): unknown {
  let value = given[1];
  // A loop is faster than slices here, and this runs for every value of every node.
  for (let at = 2; at < given.length - 1; at++) {
    const part = String(given[at]);
    if (value === undefined || value === null)
      throw templateError(given, `"${String(given[0])}": cannot read "${part}" of an undefined value`);
    value = Object.hasOwn(value, part) ? Reflect.get(Object(value), part) : undefined;
  }
  return value ?? undefined;
}

/** Reused, because capturing a stack trace per node would dominate the run time. */
const omitted = new Omitted();
function omit(): never {
  throw omitted;
}
handlebars.registerHelper('omit', omit);

handlebars.registerHelper('eq', (...given: unknown[]) => {
  if (given.length !== 3) throw templateError(given, 'eq compares two values');
  return given[0] === given[1];
});

handlebars.registerHelper('lookup', (...given: unknown[]) => {
  const [of, key] = given;
  if (given.length !== 3 || of === undefined || of === null || !Object.hasOwn(of, String(key)))
    throw templateError(given, `lookup finds no "${String(key)}"`);
  return Reflect.get(Object(of), String(key));
});

const each: (this: unknown, ...given: unknown[]) => unknown = Object(handlebars.helpers)['each'];
handlebars.registerHelper('each', function listed(this: unknown, ...given: unknown[]) {
  if (given.length !== 2 || typeof given[0] !== 'object') throw templateError(given, 'each needs a list');
  const options: { readonly fn: (context: unknown, more: unknown) => unknown } = Object(given[1]);
  return each.call(this, given[0], {
    ...options,
    fn: (context: unknown, more: unknown) => countIteration(given, () => options.fn(context, more)),
  });
});

handlebars.registerHelper(partialHelper, function used(this: unknown, ...given: unknown[]) {
  const options: { readonly fn: (context: unknown) => unknown } = Object(given[0]);
  usage.depth += 1;
  const output = countIteration(given, () => options.fn(this));
  usage.depth -= 1; // no `finally` needed: an error aborts the whole rendering
  return output;
});

/** Counts one iteration and its output against the limits. */
function countIteration(given: readonly unknown[], renderBlock: () => unknown): unknown {
  usage.roundsAtOnce += 1;
  usage.rounds += 1;
  checkLimits(given);
  const before = usage.characters;
  const output = renderBlock(); // a single-value block may return a non-string, such as a number
  // The output includes everything counted by nested blocks.
  usage.characters = before + String(output).length;
  return output;
}

/** Returns an error with the source position appended, like Handlebars' own. */
function templateError(given: readonly unknown[], text: string): Error {
  // The options argument that every helper receives.
  const { loc }: { readonly loc: hbs.AST.SourceLocation } = Object(given.at(-1));
  return new Handlebars.Exception(text, { type: 'MustacheStatement', loc });
}
