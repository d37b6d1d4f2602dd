// Lists what a class has been given, the newest first, with a button to collect each.

import { useState } from 'preact/hooks';
import { dateLocale } from '../../../web/browser/translate.ts';
import type { Handouts } from '../page/schemas.ts';
import { t } from './texts.ts';

interface HandoutListProps {
  readonly offers: Handouts;
  readonly classSize: number;
  readonly isBusy: boolean;
  readonly collect: (name: string) => void;
}

const newestCount = 5;

export function HandoutList({ offers, classSize, isBusy, collect }: HandoutListProps) {
  const { handedOut, moreHandedOut } = offers;
  const [showsAll, setShowsAll] = useState(false);
  const dates = new Intl.DateTimeFormat(dateLocale(), { dateStyle: 'medium', timeStyle: 'short' });
  return (
    <>
      <ul class="rows handouts" aria-label={t('Handed out')}>
        {(showsAll ? handedOut : handedOut.slice(0, newestCount)).map(({ name, pupils, incomplete, at }) => (
          <li key={name}>
            <span>
              <bdi>{name}</bdi>
              <span class="hint">
                <time>{dates.format(at)}</time> ·{' '}
                {t('{some} of {count} pupil|{some} of {count} pupils', { some: pupils - incomplete, count: classSize })}
                {incomplete > 0 && <span class="stage warn"> · {t('{count} incomplete', { count: incomplete })}</span>}
              </span>
            </span>
            <button
              type="button"
              aria-label={t('Collect {folder}', { folder: name })}
              disabled={isBusy}
              onClick={() => collect(name)}
            >
              {t('Collect')}
            </button>
          </li>
        ))}
      </ul>
      {showsAll && moreHandedOut && (
        <p class="hint">{t('There are more, which an administrator can collect for you.')}</p>
      )}
      {handedOut.length > newestCount && (
        <button type="button" aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? t('Show only the newest') : t('Show {count} older', { count: handedOut.length - newestCount })}
        </button>
      )}
    </>
  );
}
