// npm run bench:page: measures the web UI in Chromium, and its server overhead, with 500 simulated nodes and 2,000
// jobs. Needs root.
//
// --smoke: a short run with 20 nodes
import { pagePackages, ready } from '../../scripts/ready.mjs';
import { isSmoke, within } from '../smoke.mjs';

ready(pagePackages);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('page/bench')));
await within(
  isSmoke ? 240 : 900,
  'the page',
  bench(isSmoke ? { nodes: 20, loads: 1, seconds: 2 } : { nodes: 500, loads: 7, seconds: 60 }),
);
