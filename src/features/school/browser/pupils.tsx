// Lists pupils with their seats, and resets their passwords.
import { useState } from 'preact/hooks';
import type { Act } from '../../../web/browser/actions.ts';
import { callApi } from '../../../web/browser/api-client.ts';
import { personName } from '../../../web/browser/format.ts';
import type { RoomMaps } from '../../../web/schemas.ts';
import type { Pupil } from './search.ts';
import { t } from './texts.ts';

interface PupilsProps {
  readonly pupils: readonly Pupil[];
  readonly room: RoomMaps;
  readonly act: Act;
}

/** A search in a whole school can find thousands. */
const maxListed = 100;
const { compare } = new Intl.Collator();

export function Pupils({ pupils, room, act }: PupilsProps) {
  // One at a time, since the screen may be on a projector.
  const [shown, setShown] = useState<{ readonly login: string; readonly password: string }>();
  const seats = new Map([...room.uses].flatMap(([name, { people }]) => people.map((login) => [login, name] as const)));
  const reset = async ({ login }: Pupil): Promise<string> => {
    setShown({ login, ...(await callApi<{ password: string }>(`/pupils/${login}/password`, {})) });
    return '';
  };
  const onReset = (pupil: Pupil): void => {
    const who = `${personName(pupil)} (${pupil.login})`;
    if (confirm(t('New password for {who}? The old one stops working.', { who })))
      void act(`${t('New password')}: ${who}`, reset(pupil));
  };
  const listed = pupils.slice(0, maxListed).sort((a, b) => compare(personName(a), personName(b)));
  return (
    <ul class="rows">
      {listed.map((pupil) => (
        <li key={pupil.login}>
          <span>
            <bdi>{personName(pupil)}</bdi>{' '}
            <span class="hint">{[pupil.login, pupil.class, seats.get(pupil.login)].filter(Boolean).join(' · ')}</span>
          </span>
          {pupil.mayReset && (
            <button
              type="button"
              aria-label={t('New password for {who}', { who: pupil.login })}
              onClick={() => onReset(pupil)}
            >
              {t('New password')}
            </button>
          )}
          {shown?.login === pupil.login && (
            <p class="result" role="status">
              <code class="password">{shown.password}</code>
              <button type="button" onClick={() => setShown(undefined)}>
                {t('Hide')}
              </button>
              <span class="hint">{t('Shown only this once. It must be changed at the next login.')}</span>
            </p>
          )}
        </li>
      ))}
      {pupils.length > maxListed && (
        <li class="hint">{t('and {count} more: search for a name', { count: pupils.length - maxListed })}</li>
      )}
    </ul>
  );
}
