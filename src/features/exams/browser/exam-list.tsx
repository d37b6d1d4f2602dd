// Lists the pupils of an exam: their seats and last saves while they write, and then what was collected.
import { formatClock, formatSize, personName } from '../../../web/browser/format.ts';
import { translateMessage } from '../../../web/browser/translate.ts';
import { Confirmations } from '../../offline/browser/confirmations.tsx';
import { t as switchText } from '../../offline/browser/texts.ts';
import { t as schoolText } from '../../school/browser/texts.ts';
import type { ExamView, Work } from '../schemas.ts';
import { t } from './texts.ts';

/** Carries out an operation on the room's exam. `doing` is the text of its notice. */
export type Send = (doing: string, operation: '' | '/extend' | '/end', body: object) => Promise<void>;

type Pupil = ExamView['pupils'][number];

const extraMinutes = 5;
const { compare } = new Intl.Collator();

export function ExamList({ exam, send }: { readonly exam: ExamView; readonly send: Send }) {
  const { name, teacher, startedAt, sites } = exam;
  const pupils = [...exam.pupils].sort((a, b) => compare(personName(a), personName(b)));
  const writers = pupils.filter(({ state }) => state === 'writing');
  const buttonsFor = (
    some: readonly Pupil[],
    labels: { readonly more: string; readonly end: string },
    endText: string,
  ) => {
    const logins = some.map(({ login }) => login);
    const end = (): void => {
      const names = some
        .filter(({ savedAt }) => savedAt === undefined)
        .map(personName)
        .join(', ');
      const warnings = [
        t('This logs them out at once, and only saved work is collected.'),
        names && t('Nothing saved by: {names}', { names }),
      ];
      if (confirm([labels.end, ...warnings].join('\n\n'))) void send(labels.end, '/end', { pupils: logins });
    };
    return (
      <span class="buttons">
        <button
          type="button"
          aria-label={labels.more}
          onClick={() => void send(labels.more, '/extend', { pupils: logins, minutes: extraMinutes })}
        >
          {t('+{count} min', { count: extraMinutes })}
        </button>
        <button type="button" class="danger" aria-label={labels.end} onClick={end}>
          {endText}
        </button>
      </span>
    );
  };
  return (
    <>
      <p>
        {t('{name}, class {class}, by {teacher}, from {time}', {
          name,
          class: exam.class,
          teacher,
          time: formatClock(startedAt),
        })}
      </p>
      {writers.length > 0 && (
        <>
          <p class="hint">
            {t('The exam blocks the internet and printing, even if they are switched on.')}{' '}
            {sites.length > 0 && switchText('Open: {sites}', { sites: sites.join(', ') })}
          </p>
          <Confirmations {...exam} />
          <p>{buttonsFor(writers, { more: t('More time for all'), end: t('End for all') }, t('End for all'))}</p>
        </>
      )}
      <ul class="rows">
        {pupils.map((pupil) => {
          const { login, state, failure, work } = pupil;
          const who = personName(pupil);
          return (
            <li key={login}>
              <span>
                <bdi>{who}</bdi>
                <Progress {...pupil} />
              </span>
              {state === 'writing' &&
                buttonsFor(
                  [pupil],
                  { more: t('More time for {who}', { who }), end: t('End for {who}', { who }) },
                  t('End'),
                )}
              {failure !== undefined && (
                <p class="trouble bad whole">
                  {t('Not collected yet. The work is safe on the server: {reason}', {
                    reason: translateMessage(failure),
                  })}
                </p>
              )}
              {work && <Collected {...work} />}
            </li>
          );
        })}
      </ul>
    </>
  );
}

function Progress({ state, seat, isPresent, until, savedAt }: Pupil) {
  const absence = seat === undefined ? t('not logged in') : t('not logged in, last at {seat}', { seat });
  const place = { writing: isPresent ? seat : absence, ended: t('being collected'), collected: t('collected') }[state];
  return (
    <span class="hint progress">
      <span class={state === 'writing' && !isPresent ? 'stage warn' : undefined}>{place}</span>
      {' · '}
      {savedAt === undefined ? (
        <span class="stage warn">{t('nothing saved')}</span>
      ) : (
        t('saved at {time}', { time: formatClock(savedAt) })
      )}
      {state === 'writing' && until !== undefined && ` · ${t('until {time}', { time: formatClock(until) })}`}
    </span>
  );
}

function Collected({ folder, fileCount, bytes, files, leftOut, keptIn }: Work) {
  return (
    <div class="whole">
      <details>
        <summary>{`${schoolText('{count} file|{count} files', { count: fileCount })}, ${formatSize(bytes)}`}</summary>
        <p class="hint">{folder}</p>
        <ul class="files">
          {files.map(({ path, bytes: size, sha256 }) => (
            <li key={path}>
              <bdi>{path}</bdi> <span class="hint">{formatSize(size)}</span>
              <code class="hint progress">{sha256}</code>
            </li>
          ))}
        </ul>
      </details>
      {keptIn !== undefined && (
        <p class="trouble warn">
          {[
            ...leftOut.map((file) => schoolText('left out {file}', { file })),
            t('The server may have more. An administrator finds it in {path}', { path: keptIn }),
          ].join('\n')}
        </p>
      )}
    </div>
  );
}
