// npm run bench:spread: the speed-up of a Python pool and of six encoders on three nodes made of namespaces. Needs
// root, and builds an image with Python on its first run.
//
// Options: --seconds 90 (CPU time of each workload) --cpu 0.55 (the share of a host CPU that each node gets)
import { parseArgs } from 'node:util';
import { bootPackages, ready } from '../../scripts/ready.mjs';
import { within } from '../smoke.mjs';

const { values } = parseArgs({
  options: { seconds: { type: 'string', default: '90' }, cpu: { type: 'string', default: '0.55' } },
});
ready(bootPackages);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('spread/bench')));
const [seconds, cpu] = [Number(values.seconds), Number(values.cpu)];
await within(900 + (6 * seconds) / cpu, 'the benchmark', bench({ seconds, cpu }));
