// Keeps the facts that this node tells the others about itself: its load, speed, flags and number of guests.
import type { AdminFlags, Facts, Measures } from '../cluster/entry.ts';
import type { Sampler } from './machine/sample.ts';
import type { AgentState } from './settings/kept-state.ts';

export interface OwnFactsOptions {
  readonly state: Pick<AgentState, 'get'>;
  /** Returns the flags that hold now. */
  readonly flags: () => AdminFlags;
  readonly sampler: Sampler;
  /** Returns the number of jobs of other homes that run here. */
  readonly guests: () => number;
  readonly version: string;
  readonly now: () => number;
}

export interface OwnFacts {
  /** Measures this machine, and returns the new facts. Called once in each round of gossip. A quiet node measures nothing. */
  measure(): Facts;
  /** Returns the facts with the last measures. */
  facts(): Facts;
  /** Returns the last measures; undefined before the first round and on a quiet node. */
  measures(): Measures | undefined;
}

export function ownFacts({ state, flags, sampler, guests, version, now }: OwnFactsOptions): OwnFacts {
  let measures: Measures | undefined;

  function facts(): Facts {
    const { speed } = state.get();
    return { flags: flags(), guests: guests(), version, speed: speed?.value ?? 1, cpus: sampler.cpus(), measures };
  }

  return {
    facts,
    measures: () => measures,
    measure() {
      measures = flags().quiet ? undefined : sampler.sample(now(), state.get().speed?.value ?? 1);
      return facts();
    },
  };
}
