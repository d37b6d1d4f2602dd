// npm run bench:exam: times the switch for the internet, and the start and end of an exam, in one room of 200 simulated
// PCs with a pupil each. Needs root.
//
// --smoke: a short run with 10 PCs

import { flag, readOptions } from '../../scripts/options.mjs';
import { bundle } from '../support/bundle.mjs';
import { prepare } from '../support/prepare.mjs';
import { isSmoke, within } from '../support/smoke.mjs';

readOptions(import.meta.url, { smoke: flag });

await prepare({ needsRoot: true, packages: [] });
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('exam/bench')));
await within(isSmoke ? 240 : 900, 'the exam', bench(isSmoke ? { nodes: 10, rounds: 1 } : { nodes: 200, rounds: 5 }));
