// Main layout: header with totals, floor plan and sidebar.
import { useEffect, useRef, useState } from 'preact/hooks';
import type { RoomMaps, Session } from '../schemas.ts';
import { type Act, moveJob, savePlaces } from './actions.ts';
import { BootProgress } from './boot-progress.tsx';
import { jobName, pluralize, statusClass } from './format.ts';
import { fieldsOf } from './forms.ts';
import { Login } from './login.tsx';
import { Machines } from './machines.tsx';
import { focusMachine, Plan } from './plan.tsx';
import { Problems } from './problems.tsx';
import { Sparklines } from './sparklines.tsx';
import { UnknownMachines } from './unknown-machines.tsx';

interface RoomProps {
  readonly room: RoomMaps;
  readonly session: Session;
  readonly act: Act;
  readonly signIn: (credentials: object) => void;
  readonly signOut: () => void;
}

const statusLabels = { up: 'up', booting: 'booting', bad: 'down', off: 'off' };

export function Room({ room, session, act, signIn, signOut }: RoomProps) {
  const [chosen, select] = useState<readonly string[]>([]);
  const [isArranging, setArranging] = useState(false);
  const [moving, setMoving] = useState<ReadonlySet<string>>(new Set());
  const isSignedIn = session.user !== undefined;
  const selected = chosen.filter((name) => room.machines.has(name));
  const side = useRef<HTMLElement>(null);
  useEffect(() => void side.current?.scrollTo({ top: 0 }), [chosen]);
  const show = (names: readonly string[]): void => {
    select(names);
    focusMachine(names[0] ?? '');
  };
  const move = (id: string, node: string | undefined): void => {
    const job = room.jobs.get(id);
    if (job === undefined || job.node === (node ?? job.home)) return;
    setMoving((before) => new Set(before).add(id));
    void act(`Migrating ${jobName(job)} to ${node ?? job.home}`, moveJob(id, node)).then(() =>
      setMoving((before) => new Set([...before].filter((each) => each !== id))),
    );
  };
  const find = (event: SubmitEvent): void => {
    const wanted = fieldsOf(event)('wanted').trim().toLowerCase();
    const found = [...room.machines].filter(([name, { address, mac }]) =>
      [name, address, mac, ...(room.uses.get(name)?.people ?? [])].some((text) => text?.toLowerCase().includes(wanted)),
    );
    const names = room.machines.has(wanted) ? [wanted] : found.map(([name]) => name);
    show(names);
    void act('', Promise.resolve(`${pluralize(names.length, 'machine')} found`));
  };
  const all = [...room.machines.values()].map(statusClass);
  return (
    <>
      <header>
        <h1>{session.farm}</h1>
        <p class="totals">
          {Object.entries(statusLabels).map(
            ([status, text]) =>
              all.includes(status as keyof typeof statusLabels) && (
                <span
                  key={status}
                  class={`stage ${status}`}
                >{`${all.filter((each) => each === status).length} ${text}`}</span>
              ),
          )}
          {isSignedIn && <span>{pluralize(room.jobs.size, 'job')}</span>}
        </p>
        <form onSubmit={find}>
          <input name="wanted" type="search" aria-label="Find machines" placeholder="Find a machine" />
        </form>
        {isSignedIn && (
          <p class="buttons">
            <button type="button" onClick={() => select([...room.machines.keys()])}>
              Select all
            </button>
            <button type="button" aria-pressed={isArranging} onClick={() => setArranging(!isArranging)}>
              Arrange
            </button>
            <button type="button" onClick={signOut}>
              Log out {session.user}
            </button>
          </p>
        )}
      </header>
      <main>
        <aside ref={side}>
          {isSignedIn && isArranging && (
            <p class="hint">Drag each PC to its position, or move it with Shift and the arrow keys.</p>
          )}
          {selected.length > 0 && (
            <Machines
              names={selected}
              room={room}
              isSignedIn={isSignedIn}
              act={act}
              move={move}
              close={() => select([])}
            />
          )}
          <BootProgress room={room} />
          <Problems room={room} isSignedIn={isSignedIn} act={act} show={show} />
          <UnknownMachines room={room} isSignedIn={isSignedIn} act={act} />
          {!isSignedIn && <Login session={session} signIn={signIn} />}
          {isSignedIn && (
            <section aria-label="The last hour">
              <h2>The last hour</h2>
              <Sparklines path="/history" />
            </section>
          )}
        </aside>
        <Plan
          {...{ room, selected, moving, select, move }}
          isArranging={isSignedIn && isArranging}
          put={(places) => void act('', savePlaces(places))}
        />
      </main>
    </>
  );
}
