// Starts the page: logs in with the token of a link, follows the room, and tells the outcome of each order.
import { render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import type { Session } from '../shapes.ts';
import { ask, refusalText } from './ask.ts';
import { Login } from './login.tsx';
import type { Act } from './orders.ts';
import { Room } from './room.tsx';
import { useRoom } from './use-room.ts';

interface Notice {
  readonly text: string;
  readonly kind: 'doing' | 'done' | 'refused';
}

/** Milliseconds for which a good outcome is shown. A refusal stays until it is closed. */
const noticeTime = 6000;

function App({ first, complaint }: { readonly first: Session; readonly complaint: string }) {
  const [session, setSession] = useState(first);
  const [notice, setNotice] = useState<Notice>({ text: complaint, kind: 'refused' });
  // While the server is gone, the banner below says so, and the last session stays.
  const { room, isLive } = useRoom(session.user, () => void ask<Session>('/session').then(setSession, () => {}));
  useEffect(() => {
    const timer = setTimeout(() => notice.kind === 'done' && setNotice({ text: '', kind: 'done' }), noticeTime);
    return () => clearTimeout(timer);
  }, [notice]);
  useEffect(() => {
    document.title = `${room?.troubles.size ? `(${room.troubles.size}) ` : ''}${session.farm} – farm`;
  });
  const act: Act = async (doing, work) => {
    setNotice({ text: doing && `${doing} …`, kind: 'doing' });
    await work.then(
      (text) => setNotice({ text, kind: 'done' }),
      (error: unknown) => setNotice({ text: refusalText(error), kind: 'refused' }),
    );
  };
  const change = (doing: string, path: string, question: object): void => {
    const changed = async (): Promise<string> => {
      await ask(path, question);
      setSession(await ask<Session>('/session'));
      return '';
    };
    void act(doing, changed());
  };
  const signIn = (credentials: object): void => change('Logging in', '/session', credentials);
  return (
    <>
      <div role="alert">{!isLive && <p class="banner">The server does not answer. This is the room as it was.</p>}</div>
      {room && <Room room={room} session={session} act={act} signIn={signIn} signOut={() => change('', '/logout', {})} />}
      {!room && !isLive && session.user === undefined && <Login session={session} signIn={signIn} />}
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

/** Logs in with the token behind `#token=`, and takes it out of the address. Returns the server's refusal, or an empty text. */
async function followLink(): Promise<string> {
  const token = new URLSearchParams(location.hash.slice(1)).get('token');
  if (token === null) return '';
  history.replaceState(null, '', '/');
  return ask('/session', { token }).then(() => '', refusalText);
}

try {
  const complaint = await followLink();
  const session = await ask<Session>('/session');
  render(<App first={session} complaint={session.user === undefined ? complaint : ''} />, document.body);
} catch (error) {
  document.body.textContent = refusalText(error);
}
// A link that is pasted into an open page changes only what stands behind `#`.
addEventListener('hashchange', () => location.reload());
