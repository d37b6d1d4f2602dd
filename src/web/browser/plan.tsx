// Renders the floor plan and handles pointer and keyboard input.
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Activity, Job, Machine, Place, RoomMaps } from '../schemas.ts';
import { fitRoom, type Viewport } from './fit.ts';
import { jobName, peopleText } from './format.ts';
import { dragFrame, dragJob, dragMachine, type Floor } from './gestures.ts';
import { JobTip } from './jobs.tsx';
import {
  corner,
  dotCorner,
  extent,
  fullCell,
  hasRoomForBars,
  isCompact,
  maxDots,
  neighbour,
  placesAfterDrop,
  textLines,
  tileSize,
} from './layout.ts';
import { nextBootMark } from './next-boots.tsx';
import { t } from './texts.ts';
import { Dot, StraySeat, Tile } from './tile.tsx';

interface PlanProps {
  readonly room: RoomMaps;
  readonly selected: readonly string[];
  readonly isArranging: boolean;
  /** False gives the space of the bars and notes to the names of users. */
  readonly showsLoad: boolean;
  /** Jobs with a pending migration request from this tab. */
  readonly moving: ReadonlySet<string>;
  readonly select: (names: readonly string[]) => void;
  readonly put: (places: ReadonlyMap<string, Place>) => void;
  readonly move: (job: string, node: string | undefined) => void;
}

const arrows: Readonly<Record<string, Place>> = {
  ArrowLeft: { column: -1, row: 0 },
  ArrowRight: { column: 1, row: 0 },
  ArrowUp: { column: 0, row: -1 },
  ArrowDown: { column: 0, row: 1 },
};
/** Empty columns and rows around the floor plan while it is being edited. */
const spareCells = 2;

const noNote = { note: '', noteLook: '' };

/** This must match the query in page.css. */
const phoneQuery = '(max-width: 50rem)';
/** On a phone the plan is as high as it needs to be; this much shows below the header. */
const phonePlanHeight = 520;

function viewportOf({ clientWidth: width, offsetHeight }: HTMLElement): Viewport {
  const isPhone = matchMedia(phoneQuery).matches;
  return { width, height: isPhone ? phonePlanHeight : offsetHeight - 1, isPhone };
}

export function focusMachine(name: string): void {
  document.querySelector<HTMLElement>(`[data-machine="${CSS.escape(name)}"]`)?.focus();
}

function targetName({ target }: Event, kind: 'machine' | 'job'): string | undefined {
  return (target instanceof Element && target.closest(`[data-${kind}]`)?.getAttribute(`data-${kind}`)) || undefined;
}

function dotClasses({ node, home, state, goingTo }: Job, isRequested: boolean): string {
  return [
    node !== home && 'guest',
    state === 'stopped' && 'stopped',
    (isRequested || goingTo !== undefined) && 'moving',
  ]
    .filter(Boolean)
    .join(' ');
}

/** Returns what a machine does in a roll-out, or else how its next boot differs. */
function noteOf(machine: Machine, group: Activity['groups'][number] | undefined) {
  if (group !== undefined && group.text !== machine.stage) return { note: group.text, noteLook: group.state };
  const mark = nextBootMark(machine);
  return mark === undefined ? noNote : { note: `next: ${mark}`, noteLook: 'idle' };
}

export function Plan({ room, selected, isArranging, showsLoad, moving, select, put, move }: PlanProps) {
  const frame = useRef<HTMLElement>(null);
  const ground = useRef<HTMLDivElement>(null);
  const [view, setView] = useState<Viewport>();
  const [entry, setEntry] = useState<string>();
  const [hovered, setHovered] = useState<{ readonly id: string; readonly box: DOMRect }>();
  useLayoutEffect(() => {
    const element = frame.current;
    if (element === null) return undefined;
    const observer = new ResizeObserver(() => setView(viewportOf(element)));
    observer.observe(element);
    setView(viewportOf(element));
    return () => observer.disconnect();
  }, []);
  const machines = useMemo(() => [...room.machines].sort(([, one], [, other]) => one.id - other.id), [room.machines]);
  const { cell, places } = useMemo(() => {
    if (view === undefined) return { cell: fullCell, places: new Map<string, Place>() };
    const names = machines.map(([name]) => name);
    return fitRoom(names, new Map([...room.places, ...room.strayPlaces]), view, isArranging);
  }, [machines, room.places, room.strayPlaces, view, isArranging]);
  // A drag spans several renders.
  const latest = useRef({ places, own: room.places });
  latest.current = { places, own: room.places };
  const putMachine = (name: string, to: Place): void =>
    put(placesAfterDrop(name, to, latest.current.places, latest.current.own));

  function handlePointerDown(event: PointerEvent): void {
    if (event.button !== 0 || ground.current === null) return;
    const floor: Floor = { element: ground.current, cell, places: () => latest.current.places };
    const id = targetName(event, 'job') ?? '';
    const name = targetName(event, 'machine');
    const job = room.jobs.get(id);
    setHovered(undefined);
    if (job !== undefined) dragJob(event, floor, job.home, (node) => move(id, node));
    else if (isArranging && name !== undefined) dragMachine(event, floor, (to) => putMachine(name, to));
    else if (event.pointerType === 'mouse') dragFrame(event, floor, select);
  }

  function handleClick(event: MouseEvent): void {
    const name = targetName(event, 'machine') ?? room.jobs.get(targetName(event, 'job') ?? '')?.node;
    if (name === undefined) select([]);
    else if (!event.shiftKey && !event.ctrlKey && !event.metaKey) select([name]);
    else select(selected.includes(name) ? selected.filter((each) => each !== name) : [...selected, name]);
  }

  function handleKeyDown(event: KeyboardEvent): void {
    const name = targetName(event, 'machine') ?? '';
    const from = places.get(name);
    const step = arrows[event.key];
    if (event.key === 'Escape') select([]);
    if (from === undefined || step === undefined) return;
    event.preventDefault();
    if (isArranging && event.shiftKey)
      putMachine(name, { column: Math.max(0, from.column + step.column), row: Math.max(0, from.row + step.row) });
    else focusMachine(neighbour(places, from, step) ?? name);
  }

  function hover(event: PointerEvent): void {
    const id = event.buttons === 0 ? targetName(event, 'job') : undefined;
    setHovered(
      id !== undefined && event.target instanceof Element
        ? { id, box: event.target.getBoundingClientRect() }
        : undefined,
    );
  }

  const counts = new Map<string, number>();
  const dots = [...room.jobs].flatMap(([id, job]) => {
    const slot = counts.get(job.node) ?? 0;
    const place = places.get(job.node);
    counts.set(job.node, slot + 1);
    if (place === undefined || slot >= maxDots(cell)) return [];
    return (
      <Dot
        key={id}
        id={id}
        label={`${jobName(job)} on ${job.node}`}
        look={dotClasses(job, moving.has(id))}
        {...dotCorner(place, slot, cell)}
      />
    );
  });
  const chosen = new Set(selected);
  const troubled = new Set([...room.troubles.values()].flatMap(({ nodes = [] }) => nodes));
  const notes = new Map(
    [...room.activities.values()].flatMap(({ groups }) =>
      groups.flatMap((group) => group.nodes.map((name) => [name, group] as const)),
    ),
  );
  const entryName = entry !== undefined && places.has(entry) ? entry : machines[0]?.[0];
  const tiles = machines.flatMap(([name, machine]) => {
    const place = places.get(name);
    const marks = { isSelected: chosen.has(name), isTroubled: troubled.has(name), isEntry: name === entryName };
    const people = peopleText(room.uses.get(name));
    return place === undefined ? (
      []
    ) : (
      <Tile
        key={name}
        name={name}
        machine={machine}
        people={people}
        {...(showsLoad ? noteOf(machine, notes.get(name)) : noNote)}
        jobs={counts.get(name) ?? 0}
        maxDots={maxDots(cell)}
        showsBars={showsLoad && hasRoomForBars(cell)}
        {...corner(place, cell)}
        {...marks}
      />
    );
  });
  // A plan that a phone has wrapped has no room for them.
  const isAsPlanned = [...room.places].every(([name, place]) => places.get(name) === place);
  const strays = isAsPlanned ? [...room.strayPlaces] : [];
  const { column, row } = extent(new Map([...places, ...strays]));
  const more = isArranging ? spareCells : 0;
  const hoveredJob = room.jobs.get(hovered?.id ?? '');
  return (
    <section class="plan" aria-label={t('The room')} ref={frame}>
      {machines.length === 0 && (
        <p class="hint">
          No machines yet. Switch a PC on, with network boot first: it appears under “Unknown machines”.
        </p>
      )}
      {/* biome-ignore lint/a11y/noStaticElementInteractions: the events come from the buttons inside */}
      <div
        ref={ground}
        class={['floor', isArranging && 'arranging', isCompact(cell) && 'compact'].filter(Boolean).join(' ')}
        style={{
          width: `${(column + more) * cell.width}px`,
          height: `${(row + more) * cell.height}px`,
          '--cell': `${cell.width}px ${cell.height}px`,
          '--lines': String(textLines(cell)),
          '--tile-width': `${tileSize(cell).width}px`,
          '--tile-height': `${tileSize(cell).height}px`,
        }}
        onPointerDown={handlePointerDown}
        onPointerOver={hover}
        onPointerLeave={() => setHovered(undefined)}
        onClick={handleClick}
        onKeyDown={handleKeyDown}
        onFocusIn={(event) => setEntry(targetName(event, 'machine'))}
      >
        <div>{tiles}</div>
        <div>
          {strays.map(([name, place]) => (
            <StraySeat key={name} name={name} {...corner(place, cell)} />
          ))}
        </div>
        <div>{dots}</div>
      </div>
      {hovered && hoveredJob && <JobTip id={hovered.id} job={hoveredJob} box={hovered.box} />}
    </section>
  );
}
