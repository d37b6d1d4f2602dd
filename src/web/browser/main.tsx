// Web UI entry point: token login, live updates and command notifications.
import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { usePupils } from '../../features/school/browser/index.tsx';
import type { Session } from '../schemas.ts';
import type { Act } from './actions.ts';
import { apiErrorText, callApi } from './api-client.ts';
import { Login } from './login.tsx';
import { Room } from './room.tsx';
import { useRoom } from './use-room.ts';

interface Notice {
  readonly text: string;
  readonly kind: 'doing' | 'done' | 'refused';
}

/** A notice of success stays this long. Errors stay until dismissed. */
const noticeDurationMs = 6000;

function App({ first, errorText }: { readonly first: Session; readonly errorText: string }) {
  const [session, setSession] = useState(first);
  const [notice, setNotice] = useState<Notice>({ text: errorText, kind: 'refused' });
  // If the server is unreachable, keep the last session; the banner reports the outage.
  const { room, isLive } = useRoom(session.user, () => void callApi<Session>('/session').then(setSession, () => {}));
  useEffect(() => {
    const timer = setTimeout(() => notice.kind === 'done' && setNotice({ text: '', kind: 'done' }), noticeDurationMs);
    return () => clearTimeout(timer);
  }, [notice]);
  useEffect(() => {
    document.title = `${room?.troubles.size ? `(${room.troubles.size}) ` : ''}${session.farm} – farm`;
  });
  const act: Act = async (doing, work) => {
    setNotice({ text: doing && `${doing} …`, kind: 'doing' });
    await work.then(
      (text) => setNotice({ text, kind: 'done' }),
      (error: unknown) => setNotice({ text: apiErrorText(error), kind: 'refused' }),
    );
  };
  const change = (doing: string, path: string, body: object): void => {
    const changed = async (): Promise<string> => {
      await callApi(path, body);
      setSession(await callApi<Session>('/session'));
      return '';
    };
    void act(doing, changed());
  };
  const signIn = (credentials: object): void => change('Logging in', '/session', credentials);
  return (
    <>
      <div role="alert">
        {!isLive && !session.mustSignIn && (
          <p class="banner">The server does not answer. Showing the last known state.</p>
        )}
      </div>
      {room && !session.mustSignIn && (
        <Room
          key={`${session.role} ${session.user}`}
          room={room}
          session={session}
          act={act}
          signIn={signIn}
          usePeople={usePupils}
          signOut={() => change('', '/logout', {})}
        />
      )}
      {(session.mustSignIn || (!room && !isLive && session.user === undefined)) && (
        <Login session={session} signIn={signIn} />
      )}
      <div role="status">
        {notice.text !== '' && (
          <p class={`notice ${notice.kind}`}>
            {notice.text}
            <button type="button" onClick={() => setNotice({ text: '', kind: 'done' })}>
              Close
            </button>
          </p>
        )}
      </div>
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
