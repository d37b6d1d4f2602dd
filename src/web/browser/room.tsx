// Main layout: header with totals, floor plan and sidebar.

import { useEffect, useRef, useState } from 'preact/hooks';
import type { RoomMaps, Session } from '../schemas.ts';
import { type Act, moveJob, savePlaces } from './actions.ts';
import { Activities } from './activities.tsx';
import { BootProgress } from './boot-progress.tsx';
import { jobName, pluralize, statusClass, statusLabels } from './format.ts';
import { fieldsOf } from './forms.ts';
import { Login } from './login.tsx';
import { Machines } from './machines.tsx';
import { NextBoots } from './next-boots.tsx';
import type { Panel, UsePeople } from './people.ts';
import { focusMachine, Plan } from './plan.tsx';
import { Problems } from './problems.tsx';
import { RoomSelect, useRoomChoice } from './room-choice.tsx';
import { Sparklines } from './sparklines.tsx';
import { t } from './texts.ts';
import { UnknownMachines } from './unknown-machines.tsx';

interface RoomProps {
  readonly room: RoomMaps;
  readonly session: Session;
  /** True puts the login form first. */
  readonly hasSessionEnded: boolean;
  readonly act: Act;
  readonly signIn: (credentials: object) => void;
  readonly signOut: () => void;
  readonly usePeople: UsePeople;
  readonly panels: readonly Panel[];
}

export function Room({ room, session, hasSessionEnded, act, signIn, signOut, usePeople, panels }: RoomProps) {
  const [chosen, select] = useState<readonly string[]>([]);
  const [wantsArranging, setArranging] = useState(false);
  const [moving, setMoving] = useState<ReadonlySet<string>>(new Set());
  const isSignedIn = session.user !== undefined;
  const isAdmin = session.role === 'admin';
  const isTeacher = session.role === 'teacher';
  const choice = useRoomChoice(room, session);
  const { name: roomName, shown } = choice;
  const isArranging = wantsArranging && roomName !== undefined;
  const people = usePeople(room, shown, session, act);
  const selected = chosen.filter((name) => room.machines.has(name));
  const side = useRef<HTMLElement>(null);
  useEffect(() => void side.current?.scrollTo({ top: 0 }), [chosen]);
  const pick = (names: readonly string[]): void => {
    select(names);
    people.clearResults();
  };
  /** Turns to the room of these machines, unless one of them is shown. */
  const reveal = (names: readonly string[]): void => {
    const machine = room.machines.get(names[0] ?? '');
    if (machine !== undefined && !names.some((name) => shown.machines.has(name))) choice.choose(machine.room);
  };
  const show = (names: readonly string[]): void => {
    reveal(names);
    pick(names);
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
    const wanted = fieldsOf(event)('wanted');
    if (wanted.trim() === '') {
      pick([]);
      void act('', Promise.resolve(''));
      return;
    }
    const { machines, count } = people.find(wanted);
    reveal(machines);
    select(machines);
    // Otherwise the people are the result, and a phone would scroll past them.
    if (count === undefined) focusMachine(machines[0] ?? '');
    const one = t('{count} machine|{count} machines', { count: machines.length });
    const things = count === undefined ? one : t('{one} and {other}', { one, other: count });
    void act('', Promise.resolve(t('{things} found', { things })));
  };
  // A teacher can do nothing with several machines, and finds more in the list of people.
  const showsSelection = isTeacher ? selected.length === 1 && !people.hasResults : selected.length > 0;
  const all = [...shown.machines.values()].map(statusClass);
  return (
    <>
      <header>
        <h1>{session.farm}</h1>
        <RoomSelect
          {...choice}
          choose={(name) => {
            choice.choose(name);
            pick([]);
          }}
        />
        <p class="totals">
          {Object.entries(statusLabels).map(
            ([status, text]) =>
              all.includes(status as keyof typeof statusLabels) && (
                <span
                  key={status}
                  class={`stage ${status}`}
                >{`${all.filter((each) => each === status).length} ${t(text)}`}</span>
              ),
          )}
          {isAdmin && <span>{pluralize(room.jobs.size, 'job')}</span>}
        </p>
        <form onSubmit={find}>
          <input
            name="wanted"
            type="search"
            aria-label={t('Find')}
            placeholder={people.searchHint ?? t('Find a machine')}
          />
        </form>
        {isSignedIn && (
          <p class="buttons">
            {isAdmin && room.machines.size > 0 && (
              <>
                <button type="button" onClick={() => pick([...shown.machines.keys()])}>
                  Select all
                </button>
                {roomName !== undefined && (
                  <button type="button" aria-pressed={isArranging} onClick={() => setArranging(!isArranging)}>
                    Arrange
                  </button>
                )}
              </>
            )}
            <button type="button" onClick={signOut}>
              {t('Log out {user}', { user: session.user ?? '' })}
            </button>
          </p>
        )}
        <a href={isTeacher ? '/manual/nodes/web-ui.html#teachers' : '/manual/'} target="_blank" rel="noopener">
          {t('Manual')}
        </a>
      </header>
      <main>
        <aside ref={side}>
          {hasSessionEnded && <Login session={session} signIn={signIn} />}
          {isArranging && <p class="hint">Drag each PC to its position, or move it with Shift and the arrow keys.</p>}
          {showsSelection && (
            <Machines
              names={selected}
              room={room}
              isAdmin={isAdmin}
              isTeacher={isTeacher}
              people={selected.length === 1 && !people.hasResults && people.atMachine(selected[0] ?? '')}
              act={act}
              move={move}
              close={() => select([])}
            />
          )}
          {people.hasResults && people.results(() => pick([]))}
          {!isTeacher && (
            <>
              <BootProgress room={room} />
              <Activities room={room} />
              <Problems room={room} isAdmin={isAdmin} show={show} />
              <NextBoots room={room} />
              <UnknownMachines room={room} isAdmin={isAdmin} act={act} />
            </>
          )}
          {people.hasClasses &&
            roomName !== undefined &&
            panels.map((Part) => (
              <Part
                key={`${panels.indexOf(Part)} ${roomName}`}
                name={roomName}
                room={shown}
                session={session}
                act={act}
              />
            ))}
          {people.sections}
          {!isSignedIn && !hasSessionEnded && <Login session={session} signIn={signIn} />}
          {isAdmin && (
            <section aria-label="The last hour">
              <h2>The last hour</h2>
              <Sparklines path="/history" />
            </section>
          )}
        </aside>
        <Plan
          {...{ selected, moving, move, isArranging }}
          room={shown}
          select={pick}
          showsLoad={!isTeacher}
          put={(places) => void act('', savePlaces(places))}
        />
      </main>
    </>
  );
}
