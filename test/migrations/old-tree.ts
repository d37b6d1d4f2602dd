// Makes private trees of format 1 for the tests of their conversion.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestNode } from '../vfs/updates/node.ts';

/** Closes the tree, and removes what format 1 lacks from its journal, or from that many of its lines. */
export async function downgrade(node: TestNode, lineCount = Number.POSITIVE_INFINITY): Promise<void> {
  await node.close();
  const path = join(node.directory, 'journal');
  const withoutNew = (key: string, value: unknown) =>
    ['origin', 'overrides', 'format'].includes(key) ? undefined : value;
  const lines = readFileSync(path, 'utf8')
    .replaceAll('\0', '')
    .trimEnd()
    .split('\n')
    .map((line, index) => (index < lineCount ? JSON.stringify(JSON.parse(line), withoutNew) : line));
  writeFileSync(path, `${lines.join('\n')}\n`);
}
