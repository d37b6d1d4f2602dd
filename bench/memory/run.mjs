// npm run bench:memory: times a program that fills and checks more memory than its emulated PC has. Needs root.
//
// Options: --megabytes 1200, --only ram,hand,server,peers
import { parseArgs } from 'node:util';
import { bootPackages, ready } from '../../scripts/ready.mjs';
import { within } from '../smoke.mjs';

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '1200' },
    only: { type: 'string', default: 'ram,hand,server,peers' },
  },
});
ready([...bootPackages, 'nbdkit']);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('memory/bench')));
await within(7200, 'the benchmark', bench(Number(values.megabytes), values.only.split(',')));
