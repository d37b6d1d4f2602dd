// Shows how handing out or collecting has ended, and what each pupil is missing.

import { personName } from '../../../web/browser/format.ts';
import { differentHint, outcomeOf, problemsOf } from '../handouts/outcome.ts';
import type { Report, SchoolClassView } from '../page/schemas.ts';
import { useReveal } from './use-reveal.ts';

interface TransferResultProps {
  readonly headline: string;
  readonly report: Report;
  readonly schoolClass: SchoolClassView;
}

export function TransferResult({ headline, report, schoolClass }: TransferResultProps) {
  const { folder, pupils } = report;
  const keeping = pupils.filter(({ kept, different }) => kept > 0 && different === undefined);
  return (
    <div class="result transfer" ref={useReveal(report)}>
      <p>
        <b class={outcomeOf(report).isComplete ? 'stage up' : 'stage bad'}>{headline}</b>
        {`\n${folder}`}
      </p>
      {keeping.length > 0 && <p>{`${keeping.length} already had some of the files; those were not overwritten.`}</p>}
      <FileNotes {...report} />
      {[...namesByProblem(report, schoolClass)].map(([problem, names]) => (
        <p key={problem} class="trouble bad">
          <b>{names.length > 1 && names.length === pupils.length ? 'Every pupil' : names.join(', ')}</b>
          {`\n${problem}`}
        </p>
      ))}
      {pupils.some(({ different }) => different !== undefined) && <p>Hint: {differentHint}.</p>}
    </div>
  );
}

/** Names the files of the teacher's folder that no pupil gets, and those that may be private. */
export function FileNotes({ leftOut, hidden = [], ownerOnly = [] }: Pick<Report, 'leftOut' | 'hidden' | 'ownerOnly'>) {
  return (
    <>
      {leftOut.length > 0 && <p class="trouble warn">{leftOut.map((text) => `left out ${text}`).join('\n')}</p>}
      {ownerOnly.length > 0 && (
        <p class="trouble warn">This includes files that only you could read: {ownerOnly.join(', ')}</p>
      )}
      {hidden.length > 0 && <p class="hint">Hidden and backup files stay with you: {hidden.join(', ')}</p>}
    </>
  );
}

function namesByProblem({ pupils }: Report, schoolClass: SchoolClassView): ReadonlyMap<string, readonly string[]> {
  const names = new Map(schoolClass.pupils.map((pupil) => [pupil.login, personName(pupil)]));
  const groups = new Map<string, readonly string[]>();
  for (const pupil of pupils) {
    const problem = problemsOf(pupil).join('\n');
    if (problem !== '') groups.set(problem, [...(groups.get(problem) ?? []), names.get(pupil.login) ?? pupil.login]);
  }
  return groups;
}
