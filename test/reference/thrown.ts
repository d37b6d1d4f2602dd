// Finds every FarmError code in the source: literals, conditional expressions and call arguments.
import * as ts from 'typescript/ast';
import { nodes, place } from './logged.ts';

export interface Thrown {
  readonly place: string;
  readonly code: string;
}

export interface ThrownCodes {
  readonly thrown: readonly Thrown[];
  /** Locations where the error code cannot be determined statically. */
  readonly unclear: readonly string[];
}

/** Expressions that forward the code of an error thrown elsewhere. */
const passedOn = /^(reply|answer|word|error)\.code$/;

export function collectThrown(): ThrownCodes {
  const thrown: Thrown[] = [];
  const unclear: string[] = [];
  for (const node of nodes()) {
    const [code] = constructorArguments(node);
    if (code === undefined || passedOn.test(code.getText())) continue;
    const read = codesOf(code);
    if (read.length === 0) unclear.push(`${place(node)}: ${code.getText()}`);
    thrown.push(...read.map((text) => ({ place: place(node), code: text })));
  }
  return { thrown, unclear };
}

/** Returns the arguments of `new FarmError`, or of `super` in a subclass of it. */
function constructorArguments(node: ts.Node): readonly ts.Expression[] {
  if (ts.isNewExpression(node) && node.expression.getText() === 'FarmError') return node.arguments ?? [];
  if (!ts.isCallExpression(node) || node.expression.kind !== ts.SyntaxKind.SuperKeyword) return [];
  const heritage = ts.findAncestor(node, ts.isClassDeclaration)?.heritageClauses?.[0]?.getText();
  return heritage === 'extends FarmError' ? node.arguments : [];
}

function codesOf(code: ts.Expression): readonly string[] {
  if (ts.isStringLiteralLikeNode(code)) return [code.text];
  if (ts.isConditionalExpression(code)) return [...codesOf(code.whenTrue), ...codesOf(code.whenFalse)];
  return ts.isIdentifier(code) ? given(code) : [];
}

/** Returns the codes in the type of parameter `name`, or else those passed by callers in the same file. */
function given(name: ts.Identifier): readonly string[] {
  let around: ts.Node = name;
  while (!ts.isFunctionDeclaration(around)) {
    if (ts.isSourceFile(around)) return [];
    around = around.parent;
  }
  const { parameters, name: called } = around;
  const at = parameters.findIndex((parameter) => parameter.name.getText() === name.text);
  const typed = literals(parameters[at]?.type);
  if (typed.length > 0) return typed;
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    const argument =
      ts.isCallExpression(node) && node.expression.getText() === called?.text ? node.arguments[at] : undefined;
    if (argument !== undefined) found.push(...codesOf(argument));
    node.forEachChild(visit);
  };
  if (at >= 0) visit(name.getSourceFile());
  return found;
}

/** `'job.immovable' | 'job.unrestorable'` */
function literals(type: ts.TypeNode | undefined): readonly string[] {
  if (type === undefined) return [];
  if (ts.isUnionTypeNode(type)) return type.types.flatMap(literals);
  return ts.isLiteralTypeNode(type) && ts.isStringLiteralLikeNode(type.literal) ? [type.literal.text] : [];
}
