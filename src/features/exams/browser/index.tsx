// The exam in the room that is shown.
import { useState } from 'preact/hooks';
import { Fold } from '../../../web/browser/fold.tsx';
import type { PanelProps } from '../../../web/browser/people.ts';
import { useApi } from '../../../web/browser/use-api.ts';
import { callInRoom } from '../../school/browser/other-lesson.ts';
import type { RoomExam } from '../schemas.ts';
import { ExamList, type Send } from './exam-list.tsx';
import { StartDialog } from './start-dialog.tsx';
import { t } from './texts.ts';

const intervalMs = 3000;
/** How long the result of an exam stays unfolded, which is until the next lesson. */
const freshMs = 30 * 60_000;

export function RoomExams({ name, room, act }: PanelProps) {
  const path = `/rooms/${name}/exam`;
  const { answer, refusal, reload } = useApi<RoomExam>(path, { intervalMs });
  const [isStarting, setStarting] = useState(false);
  if (answer === undefined) return refusal === undefined ? null : <p class="hint">{refusal}</p>;
  const send: Send = async (doing, operation, body) => {
    await act(
      doing,
      callInRoom(`${path}${operation}`, body).then(() => ''),
    );
    reload();
  };
  const { exam } = answer;
  const isRunning = exam?.pupils.some(({ state }) => state === 'writing') === true;
  const isFresh = exam?.pupils.some(({ work }) => work === undefined || Date.now() - work.at < freshMs) === true;
  const list = exam && <ExamList exam={exam} send={send} />;
  return (
    <section class="panel" aria-label={t('Exam')}>
      <h2>
        {t('Exam')}
        {!isRunning && (
          <button type="button" onClick={() => setStarting(true)}>
            {t('New exam')}
          </button>
        )}
      </h2>
      {isFresh ? list : list && <Fold title={t('The last exam')}>{list}</Fold>}
      {isStarting && (
        <StartDialog
          room={room}
          close={() => setStarting(false)}
          start={(body) => {
            setStarting(false);
            void send(t('Start exam'), '', body);
          }}
        />
      )}
    </section>
  );
}
