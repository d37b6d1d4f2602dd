// npm run bench:deputy: the same program at home and away, with the two sides of farm-deputy in network namespaces that
// a link of 1 Gbit/s joins. Needs root, iproute2 and python3.
//
// Options: --rounds 5; --smoke is one round with a hundredth of the work
import { parseArgs } from 'node:util';
import { ready } from '../../scripts/ready.mjs';
import { within } from '../smoke.mjs';

const { values } = parseArgs({
  options: { rounds: { type: 'string', default: '5' }, smoke: { type: 'boolean', default: false } },
});
ready(['iproute2', 'python3']);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('deputy/bench')));
const rounds = values.smoke ? 1 : Number(values.rounds);
await within(120 * rounds, 'the deputy', bench(rounds, values.smoke ? 0.01 : 1));
