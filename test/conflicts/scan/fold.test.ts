// Folds the conflicts of many nodes, and formats them.
import { expect, it } from 'vitest';
import { foldNames, unfoldNames } from '../../../src/config/host-range.ts';
import { conflictsParagraph } from '../../../src/conflicts/commands/summary-text.ts';
import { conflictFindings } from '../../../src/conflicts/findings.ts';
import { foldConflicts, newConflicts, summarize, unfoldConflicts } from '../../../src/conflicts/scan/fold.ts';
import type { Conflict } from '../../../src/conflicts/scan/tree-conflicts.ts';

const changed = (path: string): Conflict => ({ path, node: 'changed', image: 'changed' });
const packages: Conflict = { path: '/var/lib/dpkg', node: 'packages', image: 'changed' };
const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, index) => index + 1);
const textOf = (byNode: ReadonlyMap<string, readonly Conflict[]>): string =>
  conflictsParagraph({ conflicts: summarize(foldConflicts(byNode), []) });

const room = new Map([
  ['n1', [changed('/etc/motd')]],
  ['n2', [changed('/etc/motd'), packages]],
  ['n3', [changed('/etc/motd')]],
  ['n4', []],
  ['login', [{ path: '/etc/motd', node: 'removed', image: 'changed' } as const]],
]);

it('names a conflict once for all nodes that have it, with the commands that end it', () => {
  expect(textOf(room)).toBe(`
Conflicts, where a node's own version hides an update:
  NODES   PATH           ON THE NODE     IN THE IMAGE
  n[1-3]  /etc/motd      changed         changed
  n2      /var/lib/dpkg  other packages  changed
  login   /etc/motd      removed         changed
  to see the differences:       farm private conflicts 'n[1-3],login' --diff
  to take the image's version:  farm private revert 'n[1-3],login' --conflicts
  to keep the node's version:   farm private keep 'n[1-3],login' --conflicts
`);
});

const waiting: Conflict = { path: '/etc/passwd', node: 'waiting', image: 'changed' };

it('offers a restart and an undo only for the nodes on which a revert waits', () => {
  const text = textOf(new Map([...room, ['n4', [waiting]], ['n5', [{ ...waiting, node: 'lapsed' }]]]));
  expect(text).toMatch(/: +farm power restart n4\n.*: +farm private undo 'n\[4-5\]'\n$/);
  expect(text).toContain("farm private revert 'n[1-5],login' --conflicts");
});

it('offers neither a revert nor a keep if everything waits for a restart', () => {
  expect(conflictFindings(summarize(foldConflicts(new Map([['n1', [waiting]]])), []))[0]?.hint).toBe(
    'to see the differences: farm private conflicts n1 --diff\n' +
      'to carry out what waits: farm power restart n1\n' +
      'to cancel it: farm private undo n1',
  );
});

it('says nothing without a conflict', () => {
  expect(textOf(new Map([['n1', []]]))).toBe('');
  expect(conflictFindings(summarize([], []))).toEqual([]);
});

it('loses nothing by folding', () => {
  expect(unfoldConflicts(foldConflicts(room))).toEqual(new Map([...room].filter(([name]) => name !== 'n4')));
  const names = ['n1', 'n2', 'n5', 'pc08', 'pc10', 'r1-n1', 'login'];
  expect(unfoldNames(foldNames(names))).toEqual(names);
});

it('finds what is new on each node', () => {
  const later = new Map([...room, ['n1', [changed('/etc/motd'), packages]]]);
  expect(foldConflicts(newConflicts(room, later))).toEqual([{ ...packages, nodes: 'n1' }]);
});

it('stays short with many nodes, paths and errors, and counts what it leaves out', () => {
  const byNode = new Map(upTo(1000).map((id) => [`n${id}`, [changed(`/etc/own-${id}`)]]));
  byNode.set('n1', [...upTo(5000).map((file) => changed(`/usr/${file}`)), packages]);
  const unchecked = upTo(300).map((id) => ({ node: `m${id}`, error: `m${id}/journal is damaged` }));
  const summary = summarize(foldConflicts(byNode), unchecked);
  expect(summary).toMatchObject({ nodes: 'n[1-1000]', count: 6000 });
  expect(JSON.stringify(summary).length).toBeLessThan(2500);
  const text = conflictsParagraph({ conflicts: summary });
  expect(text).toMatch(/n1 +\/var\/lib\/dpkg .*n1 +and 4996 more\n.*and 990 more, on other sets of nodes\n/s);
  expect(text).toContain('m[6-300] could not be checked');
  expect(conflictFindings(summary).map(({ message }) => message)).toContain(
    'some of n[1-1000] have other conflicts, 990 in all',
  );
});

it('keeps a long range out of the table', () => {
  const odd = upTo(20).map((id) => `n${2 * id}`);
  const text = textOf(new Map(odd.map((name) => [name, [changed('/etc/motd')]])));
  expect(text).toContain(`  (1)    /etc/motd  changed      changed\n  (1) ${foldNames(odd)}\n`);
});

it('shows a name as UTF-8, without its control characters', () => {
  const path = Buffer.from('/etc/grüße\u001b[2J\n').toString('latin1');
  const summary = summarize(foldConflicts(new Map([['n1', [changed(path)]]])), []);
  expect(conflictsParagraph({ conflicts: summary })).toContain('/etc/grüße?[2J?  changed');
  expect(conflictFindings(summary)).toMatchObject([
    { message: "n1: the node's own version hides an update of /etc/grüße?[2J?", nodes: ['n1'] },
  ]);
});
