// Lists unknown machines seen by DHCP and adds them as nodes.

import type { RoomMaps } from '../schemas.ts';
import { type Act, addNode, type Result, savePlaces, withWarnings } from './actions.ts';
import { formatTime } from './format.ts';
import { fieldsOf } from './forms.ts';

/** Only the most recent machines are listed, since a network with phones can have hundreds. */
const maxListed = 20;

async function registerMachine(mac: string, field: (name: string) => string): Promise<Result> {
  const answer = await addNode(mac, field('name').trim());
  const { name } = answer;
  const added = withWarnings(`${name} was added to the farm, and boots at its next attempt`, answer);
  const column = Number(field('column'));
  const row = Number(field('row'));
  if (column === 0 && row === 0) return added;
  await savePlaces(new Map([[name, { column: (column || 1) - 1, row: (row || 1) - 1 }]])).catch((error: Error) => {
    throw new Error(`${name} was added to the farm, but has no place in the room yet: ${error.message}`, {
      cause: error,
    });
  });
  return added;
}

export function UnknownMachines({
  room,
  isAdmin,
  act,
}: {
  readonly room: RoomMaps;
  readonly isAdmin: boolean;
  readonly act: Act;
}) {
  if (room.strangers.size === 0) return null;
  const newest = new Set(
    [...room.strangers]
      .sort(([, one], [, other]) => other.lastSeen - one.lastSeen)
      .slice(0, maxListed)
      .map(([mac]) => mac),
  );
  // Keep the order stable across DHCP retries, since the user may be typing.
  const listed = [...room.strangers].filter(([mac]) => newest.has(mac));
  return (
    <section aria-label="Unknown machines">
      <h2>Unknown machines</h2>
      <ul>
        {listed.map(([mac, { detail, lastSeen }]) => (
          <li key={mac}>
            <b>{mac}</b> <span class="hint">{[detail, formatTime(lastSeen)].filter(Boolean).join(', ')}</span>
            {isAdmin && (
              <form
                aria-label={`Add node ${mac}`}
                onSubmit={(event) => void act(`Adding ${mac}`, registerMachine(mac, fieldsOf(event)))}
              >
                <input name="name" aria-label="Name" placeholder="name" size={6} autocapitalize="off" />
                <input name="row" aria-label="Row" placeholder="row" type="number" min={1} />
                <input name="column" aria-label="Column" placeholder="column" type="number" min={1} />
                <button type="submit">Add node</button>
              </form>
            )}
          </li>
        ))}
      </ul>
      {room.strangers.size > maxListed && <p class="hint">farm status lists {room.strangers.size - maxListed} more.</p>}
    </section>
  );
}
