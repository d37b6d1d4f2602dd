// npm run bench:cluster: simulates 10 to 2,000 nodes on a virtual clock and compares with the closed-form predictions.
// Updates docs/benchmarks.md and docs/cluster-age.svg. Takes minutes, mostly for 2,000 nodes.
//
// --nodes 10,100: simulate only these cluster sizes
// --print: print only
// --smoke: simulate 10 nodes, in a few seconds; print only
import { fileURLToPath } from 'node:url';
import { bundle } from '../bundle.mjs';
import { isSmoke } from '../smoke.mjs';

const { main } = /** @type {typeof import('./simulate.ts')} */ (await import(await bundle('cluster/simulate')));
main(
  fileURLToPath(new URL('../../docs/', import.meta.url)),
  isSmoke ? ['--nodes', '10', '--loss', '0', '--print'] : process.argv.slice(2),
);
