// Hook that tracks who is logged in, and notices a session that the server has ended.
import { useRef, useState } from 'preact/hooks';
import type { Session } from '../schemas.ts';
import { callApi } from './api-client.ts';

interface SessionState {
  readonly session: Session;
  /** True from the end of a session, other than by a logout, until the next login. */
  readonly hasEnded?: boolean;
  /** True if the server has not answered the last check. */
  readonly isUnanswered?: boolean;
}

interface SessionControl extends SessionState {
  /** Asks the server whether the session still holds. Never rejects. */
  readonly check: () => Promise<void>;
  /** Logs in or out. Throws `ApiError`. */
  readonly change: (path: string, body: object) => Promise<void>;
}

/** `onOtherUser` is called before the page is shown to somebody else. */
export function useSession(first: Session, onOtherUser: () => void): SessionControl {
  const [state, setState] = useState<SessionState>({ session: first });
  const latest = useRef(state);
  // The answer to a check that overlaps a login or logout may be from before that.
  const changes = useRef({ begun: 0, ended: 0 });
  const update = (next: SessionState): void => {
    if (next.session.user !== latest.current.session.user) onOtherUser();
    latest.current = next;
    setState(next);
  };
  return {
    ...state,
    async check() {
      const { ended } = changes.current;
      const session = await callApi<Session>('/session').catch(() => undefined);
      if (changes.current.begun !== ended) return;
      const before = latest.current;
      if (session === undefined) return update({ ...before, isUnanswered: true });
      const wasSignedIn = before.session.user !== undefined || before.hasEnded === true;
      update({ session, hasEnded: wasSignedIn && session.user === undefined });
    },
    async change(path, body) {
      changes.current.begun += 1;
      try {
        await callApi(path, body);
        update({ session: await callApi<Session>('/session') });
      } finally {
        changes.current.ended += 1;
      }
    },
  };
}
