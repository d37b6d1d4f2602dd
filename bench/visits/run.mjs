// npm run bench:visits: the same jobs on three nodes at which people sit down, run by farm, by Slurm with requeue, and
// by HTCondor. Needs root.
//   --only farm,slurm,condor   --jobs 40   --seconds 15   (of CPU time for each job)
//   --smoke                    three short jobs by farm alone: the others need images of their own, which take minutes to build
import { parseArgs } from 'node:util';
import { bootPackages, ready } from '../../scripts/ready.mjs';
import { within } from '../smoke.mjs';

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: 'farm,slurm,condor' },
    jobs: { type: 'string', default: '40' },
    seconds: { type: 'string', default: '15' },
    smoke: { type: 'boolean', default: false },
  },
});
ready(bootPackages);
// esbuild may have been installed just now.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('visits/bench')));
const work = values.smoke ? { jobs: 3, seconds: 4 } : { jobs: Number(values.jobs), seconds: Number(values.seconds) };
await within(
  values.smoke ? 240 : 600 + 6 * work.jobs * work.seconds,
  'a side',
  bench(values.smoke ? ['farm'] : values.only.split(','), work),
);
