// Hands a folder out to a class and collects it.

import { useState } from 'preact/hooks';
import type { Act } from '../../../web/browser/actions.ts';
import { callApi } from '../../../web/browser/api-client.ts';
import { useApi } from '../../../web/browser/use-api.ts';
import { outcomeOf } from '../handouts/outcome.ts';
import type { Handouts as Offers, Report, SchoolClassView } from '../page/schemas.ts';
import { FolderPicker } from './folder-picker.tsx';
import { HandoutList } from './handout-list.tsx';
import { HandoutPreview } from './handout-preview.tsx';
import { t } from './texts.ts';
import { TransferResult } from './transfer-result.tsx';

const labels = {
  'hand-out': { doing: 'Handing out {folder}', done: 'Handed out to {pupils}' },
  collect: { doing: 'Collecting {folder}', done: 'Collected from {pupils}' },
} as const;
type Transfer = keyof typeof labels;

interface HandoutsProps {
  readonly schoolClass: SchoolClassView;
  readonly act: Act;
  /** True while a transfer runs. */
  readonly isBusy: boolean;
  readonly setBusy: (isBusy: boolean) => void;
}

export function Handouts({ schoolClass, act, isBusy, setBusy }: HandoutsProps) {
  const path = `/classes/${schoolClass.group}`;
  const { answer, refusal, reload } = useApi<Offers>(`${path}/handouts`);
  const [last, setLast] = useState<{ readonly headline: string; readonly report: Report }>();
  const [chosen, choose] = useState('');
  const [refreshes, setRefreshes] = useState(0);
  const start = async (
    transfer: Transfer,
    body: { readonly folder: string; readonly hidden?: boolean },
    check?: () => Promise<void>,
  ): Promise<void> => {
    const work = async (): Promise<string> => {
      await check?.();
      const report = await callApi<Report>(`${path}/${transfer}`, body);
      choose('');
      setLast({ headline: t(labels[transfer].done, { pupils: summaryOf(report) }), report });
      return '';
    };
    setBusy(true);
    setLast(undefined);
    await act(t(labels[transfer].doing, { folder: body.folder }), work());
    setBusy(false);
    reload();
  };
  const refresh = (): void => {
    choose('');
    setRefreshes(refreshes + 1);
    reload();
  };
  return (
    <>
      <h3>
        {t('Handouts')}
        <button type="button" onClick={refresh}>
          {t('Refresh')}
        </button>
      </h3>
      {answer === undefined && <p class="hint">{refusal ?? t('Loading …')}</p>}
      {answer?.folders.length === 0 && (
        <p class="hint">{t('Make a folder in your home at a PC, and press Refresh.')}</p>
      )}
      {answer !== undefined && answer.folders.length > 0 && (
        <>
          <FolderPicker
            key={refreshes}
            path={path}
            offers={answer}
            chosen={chosen}
            choose={(folder) => {
              choose(folder);
              setLast(undefined);
            }}
          />
          <HandoutPreview
            key={`folder ${chosen}`}
            path={path}
            folder={chosen}
            isBusy={isBusy}
            handOut={(hidden, check) => void start('hand-out', { folder: chosen, hidden }, check)}
          />
        </>
      )}
      <div role="status">{last && <TransferResult {...last} schoolClass={schoolClass} />}</div>
      {answer && (
        <HandoutList
          offers={answer}
          classSize={schoolClass.pupils.length}
          isBusy={isBusy}
          collect={(folder) => void start('collect', { folder })}
        />
      )}
    </>
  );
}

function summaryOf(report: Report): string {
  const { whole: some, partial } = outcomeOf(report);
  const whole = t('{some} of {count} pupil|{some} of {count} pupils', { some, count: report.pupils.length });
  return partial === 0 ? whole : t('{whole}, and {count} in part', { whole, count: partial });
}
