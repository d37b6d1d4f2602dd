// Writes the values of the room for people. Pure.
import type { Job, Machine } from '../shapes.ts';

/** The colour of a stage, as a class of page.css. The word stands beside the colour. */
export function moodOf({ stage, isAway }: Machine): 'up' | 'off' | 'bad' | 'booting' {
  if (stage === 'up') return 'up';
  if (stage === 'off' || stage === 'leaving' || isAway) return 'off';
  return stage === 'silent' || stage === 'failed' ? 'bad' : 'booting';
}

export function stageWord({ stage, isAway }: Machine): string {
  if (isAway) return 'away';
  return stage === 'leaving' ? 'shut down' : stage;
}

export function percent(part: number): string {
  return `${Math.round(part * 100)} %`;
}

export function size(bytes: number): string {
  return bytes < 2 ** 30 ? `${(bytes / 2 ** 20).toFixed(bytes < 10 * 2 ** 20 ? 1 : 0)} MB` : `${(bytes / 2 ** 30).toFixed(1)} GB`;
}

export function span(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}

export function clock(at: number): string {
  const date = new Date(at);
  return date.toDateString() === new Date().toDateString() ? date.toLocaleTimeString() : date.toLocaleString();
}

export function counted(count: number, thing: string): string {
  return `${count} ${thing}${count === 1 ? '' : 's'}`;
}

export function jobName({ command, user }: Pick<Job, 'command' | 'user'>): string {
  return `${command} of ${user}`;
}

export function jobUse({ state, home, used, memory, moves }: Job): string {
  return `${state}, home ${home}, ${span(used)} of processor time, ${size(memory)}, ${counted(moves, 'move')}`;
}
