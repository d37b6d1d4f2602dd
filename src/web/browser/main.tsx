// Web UI entry point: token login, live updates and command notifications.
import { render } from 'preact';
import { useEffect } from 'preact/hooks';
import { RoomExams } from '../../features/exams/browser/index.tsx';
import { RoomSwitches } from '../../features/offline/browser/index.tsx';
import { RoomPower, usePupils } from '../../features/school/browser/index.tsx';
import type { Session } from '../schemas.ts';
import { apiErrorText, callApi } from './api-client.ts';
import { Login } from './login.tsx';
import { Notices, useNotices } from './notices.tsx';
import { Room } from './room.tsx';
import { t } from './texts.ts';
import { setLanguage } from './translate.ts';
import { useRoom } from './use-room.ts';
import { useSession } from './use-session.ts';

const panels = [RoomPower, RoomSwitches, RoomExams];

function App({ first, errorText }: { readonly first: Session; readonly errorText: string }) {
  const notices = useNotices();
  const { act } = notices;
  const { session, hasEnded, isUnanswered, check, change } = useSession(first, notices.clear);
  const { room, isLost } = useRoom(session.user, check);
  // What only administrators see is not translated, and half a translation would be harder to read than none.
  const language = session.role === 'admin' ? 'en' : session.language;
  setLanguage(language);
  useEffect(() => void act('', Promise.resolve({ kind: 'refused', text: errorText })), []);
  useEffect(() => {
    document.documentElement.lang = language;
    document.title = `${room?.troubles.size ? `(${room.troubles.size}) ` : ''}${session.farm} – farm`;
  });
  const signIn = (credentials: object): void =>
    void act(
      t('Logging in'),
      change('/session', credentials).then(() => ''),
    );
  const outage = isUnanswered ? t('The server does not answer.') : t('The server sends no updates.');
  return (
    <>
      <div role="alert">
        {hasEnded && <p class="banner">{t('Your session has ended. Log in again.')}</p>}
        {isLost && !session.mustSignIn && (
          <p class="banner">
            {outage} {t('Showing the last known state.')}
          </p>
        )}
      </div>
      {room && !session.mustSignIn && (
        <Room
          key={`${session.role} ${session.user}`}
          room={room}
          session={session}
          hasSessionEnded={hasEnded === true}
          act={act}
          signIn={signIn}
          usePeople={usePupils}
          panels={panels}
          signOut={() =>
            void act(
              t('Logging out'),
              change('/logout', {}).then(() => ''),
            )
          }
        />
      )}
      {(session.mustSignIn || (!room && isLost && session.user === undefined)) && (
        <Login session={session} signIn={signIn} />
      )}
      <Notices {...notices} />
    </>
  );
}

/** Logs in with `#token=` and removes it from the URL. Returns an error message or ''. */
async function signInFromUrl(): Promise<string> {
  const token = new URLSearchParams(location.hash.slice(1)).get('token');
  if (token === null) return '';
  history.replaceState(null, '', '/');
  return callApi('/session', { token }).then(() => '', apiErrorText);
}

try {
  const errorText = await signInFromUrl();
  const session = await callApi<Session>('/session');
  render(<App first={session} errorText={session.user === undefined ? errorText : ''} />, document.body);
} catch (error) {
  document.body.textContent = apiErrorText(error);
}
// Pasting a login link into an open tab changes only the fragment.
addEventListener('hashchange', () => location.reload());
