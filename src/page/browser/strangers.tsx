// Lists the machines that have asked and are not in the farm, and lets them in.

import type { RoomMaps } from '../shapes.ts';
import { fieldsOf } from './forms.ts';
import { type Act, letIn, place } from './orders.ts';
import { clock } from './words.ts';

/** Strangers that are listed, the last seen first: a network with telephones has hundreds. */
const listedMax = 20;

async function welcome(mac: string, field: (name: string) => string): Promise<string> {
  const name = await letIn(mac, field('name'));
  const [column, row] = [Number(field('column')), Number(field('row'))];
  if (column === 0 && row === 0) return `${name} is in the farm, and boots at its next try`;
  await place(new Map([[name, { column: (column || 1) - 1, row: (row || 1) - 1 }]])).catch((error: Error) => {
    throw new Error(`${name} is in the farm, but has no place yet: ${error.message}`, { cause: error });
  });
  return `${name} is in the farm, and boots at its next try`;
}

export function Strangers({ room, isSignedIn, act }: { readonly room: RoomMaps; readonly isSignedIn: boolean; readonly act: Act }) {
  if (room.strangers.size === 0) return null;
  const newest = new Set(
    [...room.strangers]
      .sort(([, one], [, other]) => other.lastSeen - one.lastSeen)
      .slice(0, listedMax)
      .map(([mac]) => mac),
  );
  // The list keeps its order while machines ask again and again: somebody may be typing in it.
  const listed = [...room.strangers].filter(([mac]) => newest.has(mac));
  return (
    <section aria-label="Strangers">
      <h2>Strangers</h2>
      <ul>
        {listed.map(([mac, { detail, lastSeen }]) => (
          <li key={mac}>
            <b>{mac}</b> <span class="hint">{[detail, clock(lastSeen)].filter(Boolean).join(', ')}</span>
            {isSignedIn && (
              <form aria-label={`Let ${mac} in`} onSubmit={(event) => void act(`${mac} is being let in`, welcome(mac, fieldsOf(event)))}>
                <input name="name" aria-label="Name" placeholder="name" size={6} autocapitalize="off" />
                <input name="row" aria-label="Row" placeholder="row" type="number" min={1} />
                <input name="column" aria-label="Column" placeholder="column" type="number" min={1} />
                <button type="submit">Let in</button>
              </form>
            )}
          </li>
        ))}
      </ul>
      {room.strangers.size > listedMax && <p class="hint">farm status lists {room.strangers.size - listedMax} more.</p>}
    </section>
  );
}
