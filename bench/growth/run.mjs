// npm run bench:growth: measures what an edit of farm.yaml costs the server, and what commands cost, in CPU time. A farm
// has ten users for each node. Needs root.
//
// Options: [--nodes 100,1000] [--followers N] [--rounds 3] [--only PART] [--against PATH/TO/bin/farm] [--smoke]
// --nodes: the sizes of the farms
// --followers: the most nodes that follow the edits with a root in memory; by default, all do
// --rounds: how often an edit is repeated
// --only: `add-node`, the server's `edits`, or the `survey` of the other commands and the routes
// --against: another build, which is measured after this one, with its own .farm/images if it has any
// --smoke: one round with 30 nodes and a tiny image

import { flag, readOptions } from '../../scripts/options.mjs';
import { bundle } from '../support/bundle.mjs';
import { enterOwnNamespaces } from '../support/namespaces.mjs';
import { prepare, refuse } from '../support/prepare.mjs';
import { isSmoke, within } from '../support/smoke.mjs';

const { values } = readOptions(import.meta.url, {
  nodes: { type: 'string' },
  followers: { type: 'string' },
  rounds: { type: 'string' },
  only: { type: 'string' },
  against: { type: 'string' },
  smoke: flag,
});
const sizes = (values.nodes ?? (isSmoke ? '30' : '100,1000')).split(',').map(Number);
const followers = Number(values.followers ?? Math.max(...sizes));
const rounds = Number(values.rounds ?? (isSmoke ? 1 : 3));
if (![...sizes, followers - 1, rounds].every((count) => Number.isInteger(count) && count > 0))
  refuse('--nodes, --followers and --rounds take whole numbers, and there must be two followers or more');
const parts = ['add-node', 'edits', 'survey'].filter((part) => part === (values.only ?? part));
if (parts.length === 0) refuse('--only takes add-node, edits or survey');

await prepare({ needsRoot: true, packages: ['iproute2'], images: isSmoke ? [] : ['debian-13'] });
enterOwnNamespaces();
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('growth/bench')));
const options = { sizes, followers, rounds, isTiny: isSmoke, parts, against: values.against };
await within(isSmoke ? 480 : 7200, 'the server', bench(options));
