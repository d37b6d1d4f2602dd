// The buttons that switch all PCs of the room on and off.
import { useState } from 'preact/hooks';
import { foldNames } from '../../../config/host-range.ts';
import type { Result } from '../../../web/browser/actions.ts';
import { Dialog } from '../../../web/browser/dialog.tsx';
import { peopleText } from '../../../web/browser/format.ts';
import type { PanelProps } from '../../../web/browser/people.ts';
import type { PowerResults } from '../../../web/schemas.ts';
import { callInRoom } from './other-lesson.ts';
import { t } from './texts.ts';

export function RoomPower({ name, room, session, act }: PanelProps) {
  const [isAsking, setAsking] = useState(false);
  const send = (label: string, body: object): void => {
    setAsking(false);
    void act(label, callInRoom<PowerResults>(`/rooms/${name}/power`, body).then(resultOf));
  };
  const shutDown = (ifIdle: boolean) => () => send(t('Shut all down'), { order: 'shutdown', ifIdle });
  const inUse = [...room.uses].flatMap(([machine, use]) =>
    peopleText(use) === '' || use.people.includes(session.user ?? '') ? [] : machine,
  );
  return (
    <section class="panel buttons" aria-label={t('PCs')}>
      <h2>{t('PCs')}</h2>
      <button type="button" onClick={() => send(t('Switch all on'), { order: 'on' })}>
        {t('Switch all on')}
      </button>
      <button type="button" onClick={() => setAsking(true)}>
        {t('Shut all down')}
      </button>
      {isAsking && (
        <Dialog title={t('Shut all down')} close={() => setAsking(false)}>
          <p>{t('Your own PC stays on.')}</p>
          {inUse.length > 0 && <p>{t('Unsaved work is lost at: {nodes}', { nodes: foldNames(inUse) })}</p>}
          <p class="buttons">
            <button type="button" onClick={() => setAsking(false)}>
              {t('Cancel')}
            </button>
            {inUse.length > 0 && (
              <button type="button" onClick={shutDown(true)}>
                {t('Only those not in use')}
              </button>
            )}
            <button type="button" class="danger" onClick={shutDown(false)}>
              {t('Shut all down')}
            </button>
          </p>
        </Dialog>
      )}
    </section>
  );
}

function resultOf(results: PowerResults | undefined): Result | string {
  if (results === undefined) return '';
  const failed = results.flatMap(({ node, outcome }) => (outcome.kind === 'failed' ? node : []));
  const text = t('The order went to {count} PC.|The order went to {count} PCs.', {
    count: results.length - failed.length,
  });
  if (failed.length === 0) return text;
  return { kind: 'warned', text, lines: [{ text: t('Not these: {nodes}', { nodes: foldNames(failed) }) }] };
}
