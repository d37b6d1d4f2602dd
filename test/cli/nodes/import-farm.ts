// Provides an empty farm for each import test.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { identityText, macsOf, type Node } from '../../../src/config/farm.ts';
import { printedBy } from './printed.ts';

/** Summarises a node: name, last byte of each MAC (or other identity), address and tags. */
function brief(node: Node): string {
  const nics = macsOf(node).map((nic) => nic.replace('02:00:00:00:00:', ''));
  return [node.name, nics.join('+') || identityText(node), node.address, ...node.tags].join(' ');
}

export function importFarm() {
  let directory = '';
  const path = (name: string): string => join(directory, name);
  const write = (name: string, content: string | Buffer): string => {
    mkdirSync(dirname(path(name)), { recursive: true });
    writeFileSync(path(name), content);
    return path(name);
  };
  const node = (...words: readonly string[]): Promise<string> => printedBy(directory, ['node', ...words]);
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'farm-import-'));
    write(
      'farm.yaml',
      'name: lab\nsealed: false\nnetworks:\n  main: { interface: eth1, address: 10.0.255.1/16, range: 10.0.9.1-10.0.9.99 }\n',
    );
  });
  afterEach(() => rmSync(directory, { recursive: true }));
  return {
    path,
    write,
    node,
    take: (list: string | Buffer, ...options: readonly string[]) => node('import', write('list', list), ...options),
    text: () => readFileSync(path('farm.yaml'), 'utf8'),
    nodes: () => loadFarm(directory).nodes.map(brief),
  };
}
