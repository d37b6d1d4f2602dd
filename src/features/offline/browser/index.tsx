// The switches for the internet and for printing in the room that is shown.
import { useState } from 'preact/hooks';
import { formatClock } from '../../../web/browser/format.ts';
import { fieldsOf } from '../../../web/browser/forms.ts';
import type { PanelProps } from '../../../web/browser/people.ts';
import { useApi } from '../../../web/browser/use-api.ts';
import { callInRoom } from '../../school/browser/other-lesson.ts';
import type { Block, Switches } from '../schemas.ts';
import { Confirmations } from './confirmations.tsx';
import { SitesField, typedSites } from './sites.tsx';
import { t } from './texts.ts';

const intervalMs = 2000;
const lessonMinutes = [45, 60, 90, 120, 240];
const titles = { internet: 'Internet', printing: 'Printing' } as const;

export function RoomSwitches({ name, act }: PanelProps) {
  const path = `/rooms/${name}/switches`;
  const { answer, refusal, reload } = useApi<Switches>(path, { intervalMs });
  const [minutes, setMinutes] = useState(45);
  const [asksForSites, setAsksForSites] = useState(false);
  if (answer === undefined) return refusal === undefined ? null : <p class="hint">{refusal}</p>;
  const set = async (what: Block['what'], on: boolean, sites: readonly string[] = []): Promise<void> => {
    const work = async (): Promise<string> => {
      await callInRoom(path, on ? { what, on } : { what, on, minutes, sites });
      setAsksForSites(false);
      return '';
    };
    await act(t(titles[what]), work());
    reload();
  };
  const [internet, printing] = Object.keys(titles).map((key) => answer.blocks.find(({ what }) => what === key));
  return (
    <section class="panel" aria-label={t('Internet')}>
      <Switch
        what="internet"
        block={internet}
        set={(on) => void set('internet', on)}
        askForSites={() => setAsksForSites(!asksForSites)}
      />
      {asksForSites && (
        <form onSubmit={(event) => void set('internet', false, typedSites(fieldsOf(event)('sites')))}>
          <SitesField sites={internet?.sites} isRequired />
          <button type="submit">{t('Apply')}</button>
        </form>
      )}
      {answer.hasPrinter && <Switch what="printing" block={printing} set={(on) => void set('printing', on)} />}
      <label class="buttons hint">
        {t('Switch off for')}
        <select value={minutes} onChange={({ currentTarget }) => setMinutes(Number(currentTarget.value))}>
          {lessonMinutes.map((count) => (
            <option key={count} value={count}>
              {t('{count} minutes', { count })}
            </option>
          ))}
        </select>
      </label>
      {answer.blocks.length + answer.unconfirmed.length > 0 && <Confirmations {...answer} />}
    </section>
  );
}

interface SwitchProps {
  readonly what: Block['what'];
  readonly block: Block | undefined;
  readonly set: (on: boolean) => void;
  readonly askForSites?: () => void;
}

function Switch({ what, block, set, askForSites }: SwitchProps) {
  const hasSites = block !== undefined && block.sites.length > 0;
  return (
    <fieldset class="switch" aria-label={t(titles[what])}>
      <h2>{t(titles[what])}</h2>
      <button type="button" class="up" aria-pressed={block === undefined} onClick={() => set(true)}>
        {t('On')}
      </button>
      {askForSites && (
        <button type="button" class="warn" aria-pressed={hasSites} onClick={askForSites}>
          {t('Some sites')}
        </button>
      )}
      <button type="button" class="bad" aria-pressed={block !== undefined && !hasSites} onClick={() => set(false)}>
        {t('Off')}
      </button>
      {block && (
        <p class="state">
          {t('Off until {time}, by {user}', { time: formatClock(block.until), user: block.by })}
          {hasSites && `\n${t('Open: {sites}', { sites: block.sites.join(', ') })}`}
        </p>
      )}
    </fieldset>
  );
}
