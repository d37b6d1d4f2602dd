// Tests which paths of a root count as closed.
import { expect, test } from 'vitest';
import { parseMtree } from '../../../src/image/formats/mtree.ts';
import { closedPaths } from '../../../src/image/root/closed-files.ts';

test.each<[string, Record<string, string>, string[]]>([
  ['a file that others or its group may not read', { a: '640', b: '604', c: '644' }, ['a', 'b']],
  ['all below a closed directory', { 'd/': '700', 'd/e/': '755', 'd/e/f': '644', de: '644' }, ['d/e', 'd/e/f']],
  ['what is in a directory that cannot be listed', { 'd/': '711', 'd/f': '644' }, ['d/f']],
  ['what is in a directory that cannot be searched', { 'd/': '744', 'd/f': '644' }, ['d/f']],
  ['a file for one node', { key: '644', key$$CLIENT$$: '644' }, ['key$$CLIENT$$']],
  ['no empty file', { empty: '600' }, []],
])('%s is closed', (_, modes, closed) => {
  const lines = Object.entries({ '/': '755', ...modes }).map(([name, mode]) => {
    const path = name === '/' ? '.' : `./${name.replace(/\/$/, '')}`;
    const file = `file size=${name === 'empty' ? 0 : 1} sha256digest=${'0'.repeat(64)}`;
    return `${path} type=${name.endsWith('/') ? 'dir' : file} mode=0${mode} uid=0 gid=0 time=1.000000000\n`;
  });
  expect([...closedPaths(parseMtree(Buffer.from(`#mtree\n${lines.join('')}`)))]).toEqual(closed);
});
