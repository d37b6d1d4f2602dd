// Lists what needs somebody: the troubles that the server sees now, and the findings of `farm doctor` about the server itself.
import { useState } from 'preact/hooks';
import type { RoomMaps, Trouble } from '../shapes.ts';
import { ask } from './ask.ts';
import type { Act } from './orders.ts';
import { counted } from './words.ts';

interface TroublesProps {
  readonly room: RoomMaps;
  readonly isSignedIn: boolean;
  readonly act: Act;
  readonly show: (names: readonly string[]) => void;
}

export function Troubles({ room, isSignedIn, act, show }: TroublesProps) {
  const [found, setFound] = useState<readonly Trouble[]>([]);
  const examine = async (): Promise<string> => {
    // The room has the troubles of nodes itself, and more up to date.
    const findings = (await ask<readonly Trouble[]>('/doctor')).filter(({ state, nodes }) => state !== 'ok' && nodes === undefined);
    setFound(findings);
    return `farm doctor has found ${counted(findings.length, 'trouble')} on the server`;
  };
  const all = [...room.troubles.values(), ...(isSignedIn ? found.filter(({ says }) => !room.troubles.has(says)) : [])];
  all.sort((one, other) => Number(other.state === 'bad') - Number(one.state === 'bad'));
  return (
    <section aria-label="Troubles">
      <h2>
        Troubles
        {isSignedIn && (
          <button type="button" onClick={() => void act('farm doctor looks at the server', examine())}>
            Check the server
          </button>
        )}
      </h2>
      {all.length === 0 && <p class="hint">None.</p>}
      <ul>
        {all.map(({ check, state, says, remedy, nodes }) => (
          <li key={says} class={`trouble ${state}`}>
            <b>{nodes === undefined ? `${check}: ${says}` : says}</b>
            <p>{remedy}</p>
            {nodes && (
              <button type="button" onClick={() => show(nodes)}>
                Show
              </button>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}
