// Tells of jobs: beside the pointer, and in the list of a machine, where they can be moved by keys.
import type { Job, RoomMaps } from '../shapes.ts';
import { Fold, Printout } from './fold.tsx';
import { fieldsOf } from './forms.ts';
import { useAnswer } from './use-answer.ts';
import { jobName, jobUse } from './words.ts';

/** Milliseconds that the pointer rests on a dot before the job's home is asked. */
const rest = 250;

export function JobTip({ id, job, box }: { readonly id: string; readonly job: Job; readonly box: DOMRect }) {
  const { answer, refusal } = useAnswer<{ text: string }>(`/jobs/${id}/why`, undefined, rest);
  const upright = box.top > innerHeight / 2 ? { bottom: `${innerHeight - box.top + 6}px` } : { top: `${box.bottom + 6}px` };
  return (
    <div class="tip" role="tooltip" style={{ ...upright, left: `max(8px, min(${box.left}px, 100vw - 26rem))` }}>
      <b>{jobName(job)}</b>
      <p>{jobUse(job)}</p>
      <pre>{answer?.text ?? refusal ?? 'Its home is being asked …'}</pre>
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
          <p>{jobUse(job)}</p>
          <Printout path={`/jobs/${id}/why`} />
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
        </Fold>
      ))}
    </>
  );
}
