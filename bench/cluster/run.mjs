// npm run bench:cluster: simulates the cluster's rules on a virtual clock with 10 to 2,000 nodes, next to the closed
// formulas. Writes the table of docs/benchmarks.md and the plot docs/cluster-age.svg. This takes minutes, most of them
// for 2,000 nodes.
//   --nodes 10,100    simulates only these numbers of nodes
//   --print           only prints
//   --smoke           simulates 10 nodes and only prints, which takes some seconds
import { fileURLToPath } from 'node:url';
import { bundle } from '../bundle.mjs';
import { isSmoke } from '../smoke.mjs';

const { main } = /** @type {typeof import('./simulate.ts')} */ (await import(await bundle('cluster/simulate')));
main(
  fileURLToPath(new URL('../../docs/', import.meta.url)),
  isSmoke ? ['--nodes', '10', '--loss', '0', '--print'] : process.argv.slice(2),
);
