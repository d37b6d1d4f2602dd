// Makes property tests repeatable. FARM_SEED explores other inputs, and FARM_RUNS more of them.
import * as fc from 'fast-check';

const { FARM_SEED = '1', FARM_RUNS = '100' } = process.env;
fc.configureGlobal({ seed: Number(FARM_SEED), numRuns: Number(FARM_RUNS) });
