// Shows how far a room has booted, while several machines boot.
import { Fragment } from 'preact';
import type { Machine, RoomMaps } from '../schemas.ts';
import { statusClass } from './format.ts';

const stages: readonly Machine['stage'][] = ['dhcp', 'loader', 'menu', 'kernel', 'root', 'agent', 'up'];

export function BootProgress({ room }: { readonly room: RoomMaps }) {
  const machines = [...room.machines.values()].filter(({ isAway, isStuck }) => !isAway && !isStuck);
  const booting = machines.filter((machine) => statusClass(machine) === 'booting').length;
  const waiting = machines.filter((machine) => machine.waiting === true).length;
  if (booting < 2 && waiting === 0) return null;
  return (
    <section aria-label="Boot progress">
      <h2>Boot progress</h2>
      <div class="stages">
        {stages.map((stage) => {
          const count = machines.filter((machine) => machine.stage === stage).length;
          return (
            <Fragment key={stage}>
              <span class="hint">{stage}</span>
              <progress
                class={stage === 'up' ? 'up' : 'booting'}
                aria-label={stage}
                value={count}
                max={room.machines.size}
              />
              <span>{count}</span>
            </Fragment>
          );
        })}
      </div>
      {waiting > 0 && <p>{`${waiting} waiting for the server, in order of arrival.`}</p>}
    </section>
  );
}
