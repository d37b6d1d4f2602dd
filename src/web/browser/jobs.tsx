// Job tooltip, and a machine's job list with keyboard-accessible migration.
import type { Job, RoomMaps } from '../schemas.ts';
import { Fold, Printout } from './fold.tsx';
import { jobName, jobSummary } from './format.ts';
import { fieldsOf } from './forms.ts';
import { useApi } from './use-api.ts';

/** Delay before querying the job's home node. */
const hoverDelayMs = 250;

export function JobTip({ id, job, box }: { readonly id: string; readonly job: Job; readonly box: DOMRect }) {
  const { answer, refusal } = useApi<{ text: string }>(`/jobs/${id}/why`, { delayMs: hoverDelayMs });
  const upright =
    box.top > innerHeight / 2 ? { bottom: `${innerHeight - box.top + 6}px` } : { top: `${box.bottom + 6}px` };
  return (
    <div class="tip" role="tooltip" style={{ ...upright, left: `max(8px, min(${box.left}px, 100vw - 26rem))` }}>
      <b>{jobName(job)}</b>
      <p>{jobSummary(job)}</p>
      <pre>{answer?.text ?? refusal ?? 'Asking the node where the job was started …'}</pre>
    </div>
  );
}

interface JobsProps {
  readonly name: string;
  readonly room: RoomMaps;
  readonly move: (job: string, node: string | undefined) => void;
}

export function Jobs({ name, room, move }: JobsProps) {
  const jobs = [...room.jobs].filter(([, { node }]) => node === name);
  if (jobs.length === 0) return null;
  const others = [...room.machines].filter(([other, { stage }]) => other !== name && stage === 'up');
  return (
    <>
      <h3>Jobs</h3>
      {jobs.map(([id, job]) => (
        <Fold key={id} title={`${jobName(job)}, ${id.replace(/-\d+$/, '')}`}>
          <p>{jobSummary(job)}</p>
          <Printout path={`/jobs/${id}/why`} />
          {others.length > 0 && (
            <form onSubmit={(event) => move(id, fieldsOf(event)('node'))}>
              <label>
                Move to{' '}
                <select name="node" required>
                  {others.map(([other]) => (
                    <option key={other} value={other}>
                      {other === job.home ? `${other} (home)` : other}
                    </option>
                  ))}
                </select>
              </label>
              <button type="submit">Move</button>
            </form>
          )}
        </Fold>
      ))}
    </>
  );
}
