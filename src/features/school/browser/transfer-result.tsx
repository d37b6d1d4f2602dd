// Shows how handing out or collecting has ended, and what each pupil is missing.

import { personName } from '../../../web/browser/format.ts';
import { translateMessage } from '../../../web/browser/translate.ts';
import { differentHint, outcomeOf, problemsOf, type Wording } from '../handouts/outcome.ts';
import type { Report, SchoolClassView } from '../page/schemas.ts';
import { t } from './texts.ts';
import { useReveal } from './use-reveal.ts';

interface TransferResultProps {
  readonly headline: string;
  readonly report: Report;
  readonly schoolClass: SchoolClassView;
}

/** The server writes a reason alone, or after a path and a colon. */
const translateReason = (text: string): string => text.replace(/(?<=^|: )[^:]+$/, translateMessage);

const wording: Wording = {
  reason: translateReason,
  leftOut: (file) => t('left out {file}', { file: translateReason(file) }),
  different: (files) => t('already has a different {files}', { files }),
};

export function TransferResult({ headline, report, schoolClass }: TransferResultProps) {
  const { folder, pupils } = report;
  const keeping = pupils.filter(({ kept, different }) => kept > 0 && different === undefined);
  return (
    <div class="result transfer" ref={useReveal(report)}>
      <p>
        <b class={outcomeOf(report).isComplete ? 'stage up' : 'stage bad'}>{headline}</b>
        {`\n${folder}`}
      </p>
      {keeping.length > 0 && (
        <p>{t('{count} already had some of the files; those were not overwritten.', { count: keeping.length })}</p>
      )}
      <FileNotes {...report} />
      {[...namesByProblem(report, schoolClass)].map(([problem, names]) => (
        <p key={problem} class="trouble bad">
          <b>{names.length > 1 && names.length === pupils.length ? t('Every pupil') : names.join(', ')}</b>
          {`\n${problem}`}
        </p>
      ))}
      {pupils.some(({ different }) => different !== undefined) && (
        <p>{t('Hint: {hint}.', { hint: t(differentHint) })}</p>
      )}
    </div>
  );
}

/** Names the files of the teacher's folder that no pupil gets, and those that may be private. */
export function FileNotes({ leftOut, hidden = [], ownerOnly = [] }: Pick<Report, 'leftOut' | 'hidden' | 'ownerOnly'>) {
  return (
    <>
      {leftOut.length > 0 && <p class="trouble warn">{leftOut.map(wording.leftOut).join('\n')}</p>}
      {ownerOnly.length > 0 && (
        <p class="trouble warn">
          {t('This includes files that only you could read: {files}', { files: ownerOnly.join(', ') })}
        </p>
      )}
      {hidden.length > 0 && (
        <p class="hint">{t('Hidden and backup files stay with you: {files}', { files: hidden.join(', ') })}</p>
      )}
    </>
  );
}

function namesByProblem({ pupils }: Report, schoolClass: SchoolClassView): ReadonlyMap<string, readonly string[]> {
  const names = new Map(schoolClass.pupils.map((pupil) => [pupil.login, personName(pupil)]));
  const groups = new Map<string, readonly string[]>();
  for (const pupil of pupils) {
    const problem = problemsOf(pupil, wording).join('\n');
    if (problem !== '') groups.set(problem, [...(groups.get(problem) ?? []), names.get(pupil.login) ?? pupil.login]);
  }
  return groups;
}
