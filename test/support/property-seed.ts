// Makes property tests repeatable. FARM_SEED explores other inputs, and FARM_RUNS more of them.
import * as fc from 'fast-check';

const { FARM_SEED = '1', FARM_RUNS } = process.env;

/** Returns the number of runs of a property, which is `usual` unless FARM_RUNS is set, as it is for a release. */
export function propertyRuns(usual: number): number {
  return Number(FARM_RUNS ?? usual);
}

fc.configureGlobal({ seed: Number(FARM_SEED), numRuns: propertyRuns(100) });
