// Lists the long work of the server, such as a roll-out, and its result.
import { useState } from 'preact/hooks';
import type { Activity, RoomMaps } from '../schemas.ts';
import { Lines } from './lines.tsx';

/** The browser keeps the starts of the results that were dismissed. */
const storageKey = 'dismissed-results';

export function Activities({ room }: { readonly room: RoomMaps }) {
  const [dismissed, setDismissed] = useState(() => localStorage.getItem(storageKey)?.split(' ') ?? []);
  const results = [...room.results].filter(([, { startedAt }]) => !dismissed.includes(String(startedAt)));
  const dismiss = (): void => {
    const starts = [...room.results.values()].map(({ startedAt }) => String(startedAt));
    setDismissed(starts);
    localStorage.setItem(storageKey, starts.join(' '));
  };
  return (
    <>
      {room.activities.size > 0 && (
        <section aria-label="In progress">
          <h2>In progress</h2>
          {[...room.activities].map(activityOf)}
        </section>
      )}
      {results.length > 0 && (
        <section aria-label="Ended">
          <h2>
            Ended
            <button type="button" onClick={dismiss}>
              Dismiss
            </button>
          </h2>
          {results.map(activityOf)}
        </section>
      )}
    </>
  );
}

function activityOf([message, { hint, groups }]: readonly [string, Activity]) {
  return (
    <div key={message}>
      <p class="sentence">{message}</p>
      <Lines lines={groups} />
      {hint && <p class="hint sentence">{hint}</p>}
    </div>
  );
}
