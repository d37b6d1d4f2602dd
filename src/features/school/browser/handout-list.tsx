// Lists what a class has been given, the newest first, with a button to collect each.

import { useState } from 'preact/hooks';
import { pluralize } from '../../../web/browser/format.ts';
import type { Handouts } from '../page/schemas.ts';

interface HandoutListProps {
  readonly offers: Handouts;
  readonly classSize: number;
  readonly isBusy: boolean;
  readonly collect: (name: string) => void;
}

const newestCount = 5;
const dates = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

export function HandoutList({ offers, classSize, isBusy, collect }: HandoutListProps) {
  const { handedOut, moreHandedOut } = offers;
  const [showsAll, setShowsAll] = useState(false);
  return (
    <>
      <ul class="rows handouts" aria-label="Handed out">
        {(showsAll ? handedOut : handedOut.slice(0, newestCount)).map(({ name, pupils, incomplete, at }) => (
          <li key={name}>
            <span>
              <bdi>{name}</bdi>
              <span class="hint">
                <time>{dates.format(at)}</time> · {pupils - incomplete} of {pluralize(classSize, 'pupil')}
                {incomplete > 0 && <span class="stage warn"> · {incomplete} incomplete</span>}
              </span>
            </span>
            <button type="button" aria-label={`Collect ${name}`} disabled={isBusy} onClick={() => collect(name)}>
              Collect
            </button>
          </li>
        ))}
      </ul>
      {showsAll && moreHandedOut && <p class="hint">There are more, which an administrator can collect for you.</p>}
      {handedOut.length > newestCount && (
        <button type="button" aria-expanded={showsAll} onClick={() => setShowsAll(!showsAll)}>
          {showsAll ? 'Show only the newest' : `Show ${handedOut.length - newestCount} older`}
        </button>
      )}
    </>
  );
}
