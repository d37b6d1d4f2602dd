// The part that knows whether this node is in use. Reports and requests to switch the node off both ask it.

import { errorMessage } from '../../base/errors.ts';
import type { Use } from '../../cluster/messages/server/use.ts';
import { watchInput } from '../machine/presence.ts';
import { ProcessList } from '../machine/process-list.ts';
import { uptime } from '../machine/sample.ts';
import { machineUses } from '../machine/uses.ts';
import { now, type Part, type Wiring } from '../wiring.ts';

/** A borrower writes a header to each area at once, and its mirror a bitmap. More than this is programs' memory. */
const lentHeadersBytes = 4 * 2 ** 20;
/** An agent that starts later than this after the boot has been restarted, and may have missed somebody's input. */
const bootSeconds = 600;

export function watchUse(wiring: Wiring): Part {
  const { shared, sampler, metrics, log } = wiring;
  const input = watchInput();
  let inputAt = uptime() > bootSeconds ? now() : Number.NEGATIVE_INFINITY;
  let hasFailed = false;
  const remembered = new ProcessList();

  function findUses(processes: ProcessList): readonly Use[] {
    if (input.wasUsed()) inputAt = now();
    const busyCpus = (metrics.measures()?.utilization ?? 0) * sampler.cpus();
    const own = machineUses({ sinceInputMs: now() - inputAt, busyCpus }, '/', processes);
    const shares = clusterUses(wiring);
    // Jobs are processes of people, and keep CPUs busy.
    return shares.length === 0 ? own : [...own.filter((use) => use !== 'left-running' && use !== 'busy'), ...shares];
  }

  shared.uses = (purpose) => {
    try {
      const uses = findUses(purpose === 'report' ? remembered : new ProcessList());
      hasFailed = false;
      return uses;
    } catch (error) {
      if (!hasFailed) log('warn', 'power.unsure', { reason: errorMessage(error) });
      hasFailed = true;
      return ['unknown'];
    }
  };
  return { close: input.close };
}

function clusterUses({ shared: { migration, hasStartedJobs }, metrics }: Wiring): readonly Use[] {
  // A restarted agent has yet to find the jobs of the last one.
  if (hasStartedJobs !== true) return ['unknown'];
  const uses: Use[] = [];
  if (migration !== undefined) {
    const guests = migration.guests();
    if (migration.reportedJobs().length + migration.source.abroad() > 0) uses.push('job');
    if (guests > 0 || (uses.length === 0 && migration.hasJobs())) uses.push('foreign-job');
  }
  if ((metrics.measures()?.memory.lent ?? 0) > lentHeadersBytes) uses.push('lent-memory');
  return uses;
}
