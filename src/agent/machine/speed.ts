// Measures the speed of this machine's processors when the agent first starts, and a few times more. docs/jobs/cluster.md.
import type { Log } from '../../base/log.ts';
import type { AgentState } from '../settings/kept-state.ts';
import { hardware } from './sample.ts';
import { measureSpeed } from './yardstick.ts';

/**
 * Milliseconds after the start at which the speed is measured again. A measurement can only be too low: the time that a hypervisor gives to another machine
 * looks like processor time of this one, and the first deflate of all reads its code over the network. While many nodes boot together, the result can be
 * twenty times too low, and no job would ever come here.
 */
const again: readonly number[] = [2000, 5000, 10_000, 20_000, 40_000, 80_000];
/** Factor by which a new measurement has to be better; smaller differences are noise. */
const better = 1.05;

interface Options {
  readonly state: AgentState;
  readonly log: Log;
  /** Measures the speed; by default with the yardstick. */
  readonly measure?: () => number;
  readonly after?: (milliseconds: number, run: () => void) => () => void;
}

/**
 * Measures the speed if that was never done, or on other processors; a speed that an administrator has set stays. Returns a function that cancels the later
 * measurements.
 */
export function followSpeed({ state, log, measure = measureSpeed, after = unreferenced }: Options): () => void {
  const here = hardware();
  const known = (): number | undefined => {
    const { speed } = state.get();
    return speed?.hardware === here ? speed.value : undefined;
  };
  const look = (): void => {
    if (state.get().speed?.set === true) return;
    const value = measure();
    if (value < (known() ?? 0) * better) return;
    state.set({ speed: { value, hardware: here, set: false } });
    log('info', 'speed.measured', { speed: value, hardware: here });
  };
  if (known() === undefined) look();
  const looks = again.map((milliseconds) => after(milliseconds, look));
  return () => {
    for (const cancel of looks) cancel();
  };
}

function unreferenced(milliseconds: number, run: () => void): () => void {
  const timer = setTimeout(run, milliseconds).unref();
  return () => clearTimeout(timer);
}
