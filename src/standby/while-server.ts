// Stops a service beside `farm serve` when another machine has taken over. A second slurmctld would start jobs twice,
// and switch nodes off.
import { refuseIfSuperseded, supersededFile } from './records.ts';

const pollIntervalMs = 500;

/** Runs `work` with a signal that also aborts when this machine is superseded. Then throws `standby.superseded`. */
export async function whileServer(
  farm: string,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<void>,
): Promise<void> {
  refuseIfSuperseded(farm);
  const superseded = new AbortController();
  const timer = setInterval(() => {
    if (supersededFile(farm).exists()) superseded.abort();
  }, pollIntervalMs);
  try {
    await work(AbortSignal.any([signal, superseded.signal]));
  } finally {
    clearInterval(timer);
  }
  refuseIfSuperseded(farm);
}
