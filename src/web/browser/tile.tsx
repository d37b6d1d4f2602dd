// Machine tiles and job dots. There may be thousands, so each re-renders only when its props change.
import { Component } from 'preact';
import type { Machine } from '../schemas.ts';
import { percent, pluralize, stageLabel, statusClass, translatedStage } from './format.ts';

abstract class PureComponent<Props extends object> extends Component<Props> {
  override shouldComponentUpdate(next: Props): boolean {
    return (Object.keys(next) as (keyof Props)[]).some((name) => next[name] !== this.props[name]);
  }
}

interface TileProps {
  readonly name: string;
  readonly machine: Machine;
  readonly people: string;
  readonly note: string;
  /** A class of page.css: `idle`, `working`, `blocking` or `done`. */
  readonly noteLook: string;
  readonly jobs: number;
  readonly maxDots: number;
  readonly showsBars: boolean;
  readonly x: number;
  readonly y: number;
  readonly isSelected: boolean;
  readonly isTroubled: boolean;
  /** Roving tabindex: Tab reaches this tile, arrow keys the others. */
  readonly isEntry: boolean;
}

export class Tile extends PureComponent<TileProps> {
  render() {
    const { name, machine, people, note, jobs, maxDots, showsBars, x, y, isSelected, isTroubled, isEntry } = this.props;
    const { measures, flags } = machine;
    const stage = stageLabel(machine);
    const stageText = translatedStage(machine, stage);
    const use =
      measures === undefined ? [] : [`CPU ${percent(measures.busy)}`, `memory ${percent(measures.memoryUsed)}`];
    // Job dots need the space below the bars, so with them a note takes the place of the bars.
    const hasBars = showsBars && measures !== undefined && (note === '' || jobs === 0);
    const label = [
      name,
      stageText,
      isTroubled && 'needs attention',
      ...flags,
      ...use,
      people,
      jobs > 0 && pluralize(jobs, 'job'),
      note,
    ]
      .filter(Boolean)
      .join(', ');
    return (
      <button
        type="button"
        class={`tile ${isTroubled && stage === 'up' ? 'warn' : statusClass(machine)}`}
        style={{ transform: `translate(${x}px, ${y}px)` }}
        data-machine={name}
        aria-label={label}
        aria-pressed={isSelected}
        tabIndex={isEntry ? 0 : -1}
      >
        <b title={name}>{name}</b>
        <span class={stage === 'up' && !isTroubled && people !== '' ? 'stage implied' : 'stage'}>
          {isTroubled ? `! ${stageText}` : stageText}
        </span>
        <span class={showsBars ? 'people' : `people ${jobs > 0 ? 'above-dots' : 'wrapped'}`}>
          {[people, ...flags].filter(Boolean).join(' · ')}
        </span>
        {hasBars && <Bar kind="cpu" part={measures.busy} />}
        {hasBars && <Bar kind="mem" part={measures.memoryUsed} />}
        {note !== '' && (
          <span class={`note ${this.props.noteLook}${jobs > 0 ? ' above-jobs' : ''}`} title={note}>
            {note}
          </span>
        )}
        {jobs > maxDots && <span class="more">+{jobs - maxDots}</span>}
      </button>
    );
  }
}

/** The seat of a name in room.txt that is no node. */
export function StraySeat({ name, x, y }: { readonly name: string; readonly x: number; readonly y: number }) {
  return (
    <div class="tile stray" style={{ transform: `translate(${x}px, ${y}px)` }}>
      <b title={name}>{name}</b>
      <span class="note idle">is not a node</span>
    </div>
  );
}

function Bar({ kind, part }: { readonly kind: string; readonly part: number }) {
  return (
    <span class={`bar ${kind}`}>
      {kind}
      <i style={{ '--part': `${Math.round(part * 100)}%` }} />
    </span>
  );
}

interface DotProps {
  readonly id: string;
  readonly label: string;
  /** Classes of page.css: `guest`, `stopped`, `moving`. */
  readonly look: string;
  readonly x: number;
  readonly y: number;
}

export class Dot extends PureComponent<DotProps> {
  render() {
    const { id, label, look, x, y } = this.props;
    return (
      <button
        type="button"
        class={`dot ${look}`}
        style={{ transform: `translate(${x}px, ${y}px)` }}
        data-job={id}
        aria-label={label}
        tabIndex={-1}
      />
    );
  }
}
