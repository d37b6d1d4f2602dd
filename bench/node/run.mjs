// npm run bench:node: measures latency on an emulated node: tools, job start, and the pointer while guests run. Needs
// root.
// --smoke: one round of the commands.
// --batch-boot: measures the boot overhead of `batch: slurm` instead.
import { bootPackages, ready } from '../../scripts/ready.mjs';
import { isSmoke, within } from '../smoke.mjs';

ready(bootPackages);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
if (process.argv.includes('--batch-boot')) {
  const { bench } = /** @type {typeof import('./batch-boot.ts')} */ (await import(await bundle('node/batch-boot')));
  await within(2400, 'the lab', bench(4));
} else {
  const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('node/bench')));
  await within(1200, 'the lab', bench(isSmoke ? { rounds: 1, seconds: 0 } : { rounds: 9, seconds: 20 }));
}
