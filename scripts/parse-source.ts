// Parses JavaScript and TypeScript for the checks that read the source. TypeScript's parser runs in a child process,
// which starts with the first file and ends with this process.
import type { Node, SourceFile } from 'typescript/ast';
import { API } from 'typescript/sync';

let api: API | undefined;

/**
 * Returns the syntax tree of `text`. The extension of `path` selects the language; the file is not read.
 * TypeScript drops a byte order mark from the start of a string's `text`.
 */
export function parseSource(path: string, text: string): SourceFile {
  api ??= new API();
  // The tree is a copy, so it stays readable after the child process has released the file.
  using retained = api.createSourceFile(path, text);
  return retained.sourceFile;
}

/** Returns the line on which a node starts, counted from 1. */
export function lineOf(node: Node): number {
  return node.getSourceFile().getLineAndCharacterOfPosition(node.getStart()).line + 1;
}
