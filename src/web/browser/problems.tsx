// The sidebar's sections with the problems of the status, and on request with those of `farm doctor`.
import { useState } from 'preact/hooks';
import type { RoomMaps } from '../schemas.ts';
import { ProblemList } from './problem-list.tsx';
import { ServerCheck } from './server-check.tsx';

interface ProblemsProps {
  readonly room: RoomMaps;
  readonly isAdmin: boolean;
  readonly show: (names: readonly string[]) => void;
}

export function Problems({ room, isAdmin, show }: ProblemsProps) {
  // Each press of the button starts a new check. Without one, this is 0.
  const [presses, setPresses] = useState(0);
  return (
    <>
      <section aria-label="Problems">
        <h2>
          Problems
          {isAdmin && (
            <button type="button" onClick={() => setPresses(presses + 1)}>
              Check the server
            </button>
          )}
        </h2>
        {room.troubles.size === 0 && <p class="hint">None.</p>}
        <ProblemList problems={[...room.troubles.values()]} show={show} />
      </section>
      {presses > 0 && <ServerCheck key={presses} room={room} show={show} close={() => setPresses(0)} />}
    </>
  );
}
