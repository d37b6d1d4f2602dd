// Draws a machine and the dot of a job. There may be thousands, so each is drawn again only when one of its values has changed.
import { Component } from 'preact';
import type { Machine } from '../shapes.ts';
import { dotsMax } from './layout.ts';
import { counted, moodOf, percent, stageWord } from './words.ts';

abstract class Still<Props extends object> extends Component<Props> {
  override shouldComponentUpdate(next: Props): boolean {
    return (Object.keys(next) as (keyof Props)[]).some((name) => next[name] !== this.props[name]);
  }
}

interface TileProps {
  readonly name: string;
  readonly machine: Machine;
  readonly people: string;
  readonly jobs: number;
  readonly x: number;
  readonly y: number;
  readonly isSelected: boolean;
  readonly isTroubled: boolean;
  /** True for the one machine that the Tab key reaches; the arrow keys reach the others. */
  readonly isEntry: boolean;
}

export class Tile extends Still<TileProps> {
  render() {
    const { name, machine, people, jobs, x, y, isSelected, isTroubled, isEntry } = this.props;
    const { measures, flags } = machine;
    const stage = stageWord(machine);
    const use = measures === undefined ? [] : [`processors ${percent(measures.busy)}`, `memory ${percent(measures.memoryUsed)}`];
    const label = [name, stage, isTroubled && 'needs somebody', ...flags, ...use, people, jobs > 0 && counted(jobs, 'job')].filter(Boolean).join(', ');
    return (
      <button
        type="button"
        class={`tile ${isTroubled && stage === 'up' ? 'warn' : moodOf(machine)}`}
        style={{ transform: `translate(${x}px, ${y}px)` }}
        data-machine={name}
        aria-label={label}
        aria-pressed={isSelected}
        tabIndex={isEntry ? 0 : -1}
      >
        <b title={name}>{name}</b>
        <span class="stage">{isTroubled ? `! ${stage}` : stage}</span>
        <span class="people">{[people, ...flags].filter(Boolean).join(' · ')}</span>
        {measures && <Bar kind="cpu" part={measures.busy} />}
        {measures && <Bar kind="mem" part={measures.memoryUsed} />}
        {jobs > dotsMax && <span class="more">+{jobs - dotsMax}</span>}
      </button>
    );
  }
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

export class Dot extends Still<DotProps> {
  render() {
    const { id, label, look, x, y } = this.props;
    return <button type="button" class={`dot ${look}`} style={{ transform: `translate(${x}px, ${y}px)` }} data-job={id} aria-label={label} tabIndex={-1} />;
  }
}
