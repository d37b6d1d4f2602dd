// Display formatting for the web UI.
import type { Account, Job, Machine, RoomMaps, Use } from '../schemas.ts';
import { t } from './texts.ts';
import { dateLocale, isTranslated } from './translate.ts';

/** Returns the page.css colour class for a stage. A text label always accompanies it. */
export function statusClass({ stage, isAway, isStuck }: Machine): 'up' | 'off' | 'bad' | 'booting' {
  if (stage === 'up') return 'up';
  if (stage === 'off' || stage === 'leaving' || isAway) return 'off';
  return stage === 'silent' || stage === 'failed' || isStuck ? 'bad' : 'booting';
}

export function stageLabel({ stage, isAway, isStuck, waiting }: Machine): string {
  if (isStuck) return 'stuck';
  if (waiting === true) return 'waiting';
  if (isAway) return 'away';
  return stage === 'leaving' ? 'shut down' : stage;
}

export const statusLabels = { up: 'up', booting: 'booting', bad: 'down', off: 'off' } as const;

/** The stages of a boot have only English names, so other languages get the word for its colour. */
export function translatedStage(machine: Machine, english: string): string {
  return isTranslated() ? t(statusLabels[statusClass(machine)]) : english;
}

export function percent(part: number): string {
  return `${Math.round(part * 100)} %`;
}

export function formatBytes(bytes: number): string {
  return bytes < 2 ** 30
    ? `${(bytes / 2 ** 20).toFixed(bytes < 10 * 2 ** 20 ? 1 : 0)} MB`
    : `${(bytes / 2 ** 30).toFixed(1)} GB`;
}

/** Formats the size of a file, which may be small. */
export function formatSize(bytes: number): string {
  return bytes < 2 ** 20 ? `${Math.ceil(bytes / 1024)} KB` : formatBytes(bytes);
}

export function formatDuration(milliseconds: number): string {
  const seconds = Math.max(0, Math.round(milliseconds / 1000));
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}

export function formatTime(at: number): string {
  const date = new Date(at);
  const isToday = date.toDateString() === new Date().toDateString();
  return isToday ? date.toLocaleTimeString(dateLocale()) : date.toLocaleString(dateLocale());
}

export function formatClock(at: number): string {
  return new Date(at).toLocaleTimeString(dateLocale(), { timeStyle: 'short' });
}

export function pluralize(count: number, thing: string): string {
  return `${count} ${thing}${count === 1 ? '' : 's'}`;
}

export function personName({ login, fullName }: Account): string {
  return fullName ?? login;
}

/** Says who is logged in at a machine. */
export function peopleText(use: Use | undefined, nameOf = personName): string {
  const { accounts = [], others = 0 } = use ?? {};
  return [...accounts.map(nameOf), ...(others > 0 ? [t('somebody else')] : [])].join(', ');
}

export function jobName({ command, user }: Pick<Job, 'command' | 'user'>): string {
  return `${command} of ${user}`;
}

export function jobSummary({ state, home, used, memory, moves }: Job): string {
  return `${state}, home ${home}, ${formatDuration(used)} of CPU time, ${formatBytes(memory)}, ${pluralize(moves, 'move')}`;
}

/** Groups items by their text, and leaves out those without one. Older browsers lack `Map.groupBy`. */
export function byText<Item>(
  items: readonly Item[],
  textOf: (item: Item) => string | undefined,
): ReadonlyMap<string, readonly Item[]> {
  const groups = new Map<string, Item[]>();
  for (const item of items) {
    const text = textOf(item);
    if (text === undefined) continue;
    const group = groups.get(text) ?? [];
    group.push(item);
    groups.set(text, group);
  }
  return groups;
}

/** Returns the time at which the server last loaded farm.yaml; undefined without a login. */
export function loadedAt({ files }: RoomMaps): number | undefined {
  return files.get('farm.yaml')?.loadedAt;
}
