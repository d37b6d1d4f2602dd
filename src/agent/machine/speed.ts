// Measures CPU speed when the agent first starts, and again a few times. See docs/reference/gossip.md.
import type { Log } from '../../base/log.ts';
import type { AgentState } from '../settings/persistent-state.ts';
import { hardware } from './sample.ts';
import { measureSpeed } from './yardstick.ts';

/**
 * Measurements err only on the low side: steal time looks like CPU time, and the first deflate loads its code over NFS.
 * During a mass boot the result can be twenty times too low, which would keep all jobs away.
 */
const remeasureAfterMs: readonly number[] = [2000, 5000, 10_000, 20_000, 40_000, 80_000];
/** Smaller factors are noise. */
const minImprovement = 1.05;

interface Options {
  readonly state: AgentState;
  readonly log: Log;
  /** Measures the speed; by default with the yardstick. */
  readonly measure?: () => number;
  readonly after?: (milliseconds: number, run: () => void) => () => void;
}

/**
 * Measures at once if this CPU's speed is unknown. Never overrides an administrator's value. Returns a function that
 * cancels the repeats.
 */
export function followSpeed({ state, log, measure = measureSpeed, after = unreferenced }: Options): () => void {
  const here = hardware();
  const known = (): number | undefined => {
    const { speed } = state.get();
    return speed?.hardware === here ? speed.value : undefined;
  };
  const update = (): void => {
    if (state.get().speed?.set === true) return;
    const value = measure();
    if (value < (known() ?? 0) * minImprovement) return;
    state.set({ speed: { value, hardware: here, set: false } });
    log('info', 'speed.measured', { speed: value, hardware: here });
  };
  if (known() === undefined) update();
  const cancellers = remeasureAfterMs.map((milliseconds) => after(milliseconds, update));
  return () => {
    for (const cancel of cancellers) cancel();
  };
}

function unreferenced(milliseconds: number, run: () => void): () => void {
  const timer = setTimeout(run, milliseconds).unref();
  return () => clearTimeout(timer);
}
