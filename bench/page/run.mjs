// npm run bench:page: measures the page in Chromium with 500 simulated nodes and 2,000 jobs, and what it costs the
// server. Needs root.
// --smoke: the same with 20 nodes, for some seconds.
import { pagePackages, ready } from '../../scripts/ready.mjs';
import { isSmoke, within } from '../smoke.mjs';

ready(pagePackages);
// esbuild may have been installed just now.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('page/bench')));
await within(
  isSmoke ? 240 : 900,
  'the page',
  bench(isSmoke ? { nodes: 20, loads: 1, seconds: 2 } : { nodes: 500, loads: 7, seconds: 60 }),
);
