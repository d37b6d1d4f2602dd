// Collects the text that users may read: strings of the TypeScript source, and the lines of files that are installed.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as ts from 'typescript/ast';
import { lineOf, parseSource } from './parse-source.ts';

const top = join(import.meta.dirname, '..');

export interface UserText {
  /** `src/cli/main.ts:12` */
  readonly place: string;
  /** The text, with `computed` in place of each part that is only known at run time. */
  readonly text: string;
}

export const computed = '…?';

/** `isWanted` chooses among the files, by their paths in the repository. */
export function userTexts(isWanted: (path: string) => boolean = () => true): readonly UserText[] {
  return ['src', 'templates', 'images']
    .flatMap((folder) =>
      readdirSync(join(top, folder), { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)),
    )
    .filter((path) => statSync(join(top, path)).isFile() && !path.endsWith('.md') && isWanted(path))
    .flatMap((path) => {
      const source = readFileSync(join(top, path), 'utf8');
      return /\.tsx?$/.test(path) ? strings(path, source) : lines(path, source);
    });
}

/** Users read the comments of templates and recipes, but not those of the helper programs in src/. */
function lines(path: string, source: string): readonly UserText[] {
  const isInstalled = /^images\/|\btemplates\//.test(path);
  return source
    .split('\n')
    .map((text, index) => ({ place: `${path}:${index + 1}`, text }))
    .filter(({ text }) => isInstalled || !/^\s*(?:#|\/\/|\/?\*)/.test(text));
}

function strings(path: string, source: string): readonly UserText[] {
  const found: UserText[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node)) return;
    const parts: ts.Node[] = [];
    const text = textOf(node, parts);
    if (text === computed) {
      node.forEachChild(visit);
      return;
    }
    found.push({ place: `${path}:${lineOf(node)}`, text });
    parts.forEach(visit);
  };
  visit(parseSource(path, source));
  return found;
}

/** Joins templates and sums of strings, and adds their other expressions to `parts`. */
function textOf(node: ts.Node, parts: ts.Node[]): string {
  if (ts.isStringLiteralLikeNode(node) || ts.isJsxText(node)) return node.text;
  if (ts.isTemplateExpression(node)) {
    parts.push(...node.templateSpans.map(({ expression }) => expression));
    return [node.head, ...node.templateSpans.map(({ literal }) => literal)].map(({ text }) => text).join(computed);
  }
  if (ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.PlusToken)
    return textOf(node.left, parts) + textOf(node.right, parts);
  parts.push(node);
  return computed;
}
