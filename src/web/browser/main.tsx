// Web UI entry point: token login, live updates and command notifications.
import { render } from 'preact';
import { useEffect } from 'preact/hooks';
import { usePupils } from '../../features/school/browser/index.tsx';
import type { Session } from '../schemas.ts';
import { apiErrorText, callApi } from './api-client.ts';
import { Login } from './login.tsx';
import { Notices, useNotices } from './notices.tsx';
import { Room } from './room.tsx';
import { useRoom } from './use-room.ts';
import { useSession } from './use-session.ts';

function App({ first, errorText }: { readonly first: Session; readonly errorText: string }) {
  const notices = useNotices();
  const { act } = notices;
  const { session, hasEnded, isUnanswered, check, change } = useSession(first, notices.clear);
  const { room, isLost } = useRoom(session.user, check);
  useEffect(() => void act('', Promise.resolve({ kind: 'refused', text: errorText })), []);
  useEffect(() => {
    document.title = `${room?.troubles.size ? `(${room.troubles.size}) ` : ''}${session.farm} – farm`;
  });
  const signIn = (credentials: object): void =>
    void act(
      'Logging in',
      change('/session', credentials).then(() => ''),
    );
  const outage = isUnanswered ? 'The server does not answer.' : 'The server sends no updates.';
  return (
    <>
      <div role="alert">
        {hasEnded && <p class="banner">Your session has ended. Log in again.</p>}
        {isLost && !session.mustSignIn && <p class="banner">{outage} Showing the last known state.</p>}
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
          signOut={() =>
            void act(
              'Logging out',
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
