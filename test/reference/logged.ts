// Finds every event that the source logs: calls of `log(level, event, fields)`, and events listed in a type.
import { readdirSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import * as ts from 'typescript/ast';
import { lineOf, parseSource } from '../../scripts/parse-source.ts';

export const top = fileURLToPath(new URL('../..', import.meta.url));
const src = join(top, 'src');

export interface Logged {
  readonly place: string;
  /** A name, or a pattern for names built at run time: `member.${to}` is /^member\.[a-z_-]+$/. */
  readonly event: RegExp;
  readonly isPattern: boolean;
  /** The level, or undefined if the program chooses it at run time. */
  readonly level: string | undefined;
  readonly fields: readonly string[];
}

export interface Collection {
  readonly logged: readonly Logged[];
  /** Calls whose event cannot be determined statically. */
  readonly unclear: readonly string[];
}

/** Calls that forward an event named elsewhere in the source. */
const passedOn = /^(event|exchange\.event)$/;

export function collect(): Collection {
  const logged: Logged[] = [];
  const unclear: string[] = [];
  for (const node of nodes()) {
    if (ts.isCallExpression(node) && isLog(node.expression)) {
      const read = readCall(node);
      if (typeof read === 'string') unclear.push(read);
      else if (read !== undefined) logged.push(read);
    } else if (ts.isPropertySignatureDeclaration(node) && node.name.getText() === 'event')
      logged.push(...readType(node));
  }
  return { logged, unclear };
}

export function* nodes(): Iterable<ts.Node> {
  const paths = readdirSync(src, { recursive: true, encoding: 'utf8' }).filter((path) => path.endsWith('.ts'));
  for (const path of paths.sort()) yield* below(parseSource(join(src, path), readFileSync(join(src, path), 'utf8')));
}

function below(node: ts.Node, found: ts.Node[] = []): readonly ts.Node[] {
  found.push(node);
  node.forEachChild((child) => void below(child, found));
  return found;
}

export function place(node: ts.Node): string {
  return `${relative(src, node.getSourceFile().fileName)}:${lineOf(node)}`;
}

/** `log(`, `this.log(`, `options.log(`, `logRateLimited(`, `rateLimitedLog(`; not `Math.log(` or `console.log(`. */
function isLog(callee: ts.Expression): boolean {
  if (ts.isIdentifier(callee)) return /^(log|logRateLimited|rateLimitedLog)$/.test(callee.text);
  return (
    ts.isPropertyAccessExpression(callee) &&
    /^(log|logRateLimited|rateLimitedLog)$/.test(callee.name.text) &&
    !/^(Math|console)$/.test(callee.expression.getText())
  );
}

/** Returns an error message if the event is not statically known, or undefined if the call forwards an event. */
function readCall(call: ts.CallExpression): Logged | string | undefined {
  const [level, event, fields] = call.arguments;
  // `rateLimitedLog(log, ...)` wraps a logger and logs nothing itself.
  if (level !== undefined && isLog(level)) return undefined;
  if (event === undefined) return `${place(call)}: ${call.getText()}`;
  const pattern = named(event);
  if (pattern === undefined)
    return passedOn.test(event.getText()) ? undefined : `${place(call)}: ${call.getText().slice(0, 80)}`;
  const known = level !== undefined && ts.isStringLiteralLikeNode(level) ? level.text : undefined;
  return {
    place: place(call),
    event: pattern,
    isPattern: ts.isTemplateExpression(event),
    level: known,
    fields: fieldNames(fields),
  };
}

/** The events of DHCP exchanges are a type: `readonly event: 'dhcp.offer' | 'dhcp.ack' | ...`. */
function readType({ type }: ts.PropertySignatureDeclaration): readonly Logged[] {
  if (type === undefined || !ts.isUnionTypeNode(type)) return [];
  return type.types.flatMap((member) => {
    const event = ts.isLiteralTypeNode(member) ? named(member.literal) : undefined;
    return event === undefined ? [] : [{ place: place(member), event, isPattern: false, level: undefined, fields: [] }];
  });
}

function named(node: ts.Node): RegExp | undefined {
  if (ts.isStringLiteralLikeNode(node)) return new RegExp(`^${node.text.replaceAll('.', '\\.')}$`);
  if (!ts.isTemplateExpression(node)) return undefined;
  const rest = node.templateSpans.map(({ literal }) => `[a-z_-]+${literal.text}`).join('');
  return new RegExp(`^${(node.head.text + rest).replaceAll('.', '\\.')}$`);
}

function fieldNames(fields: ts.Expression | undefined): readonly string[] {
  if (fields === undefined || !ts.isObjectLiteralExpression(fields)) return [];
  return fields.properties.flatMap((field) =>
    !ts.isSpreadAssignment(field) && ts.isIdentifier(field.name) ? [field.name.text] : [],
  );
}
