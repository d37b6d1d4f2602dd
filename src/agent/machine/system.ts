// Tracks boot progress and failed units with systemctl(1), or OpenRC's state files. One --wait call catches the end of
// the boot; polling covers the rest.
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { maxFailedUnits, unitNamePattern } from '../../cluster/messages/server/report.ts';

/** Each poll spawns a process, and a booted system rarely changes state. */
const bootingPollMs = 5000;
const bootedPollMs = 30_000;
/** A sound system in which no unit has started or ended is asked once in this many polls, for units without processes. */
const unchangedPolls = 10;
/** The first polls of a booted system, which always ask, since a roll-out watches its units then. */
const firstPolls = 5;
/** A boot that takes longer is asked what it waits for. */
const slowBootMs = 20_000;
/** systemctl hangs only if systemd does. */
const systemctlTimeoutMs = 10_000;

const openrc = '/run/openrc';
/** systemd keeps a link here for each unit that has started a process, until that unit stops or fails. */
const systemdUnits = '/run/systemd/units';

/** Returns true if the state means that the boot is complete; `degraded` is complete with failed units. */
export function isUp(state: string): boolean {
  return state === 'running' || state === 'degraded';
}

export interface SystemState {
  /** Output of `systemctl is-system-running`, or `unknown`. */
  readonly word: string;
  /** At most 16; listed only once the boot is complete. */
  readonly failedUnits: readonly string[];
  /** At most 16; listed only while a slow boot is incomplete. */
  readonly startingUnits?: readonly string[];
}

/** Calls `onState` initially and on each change, until `signal` aborts. */
export function watchSystem(
  onState: (state: SystemState) => void,
  signal: AbortSignal,
  units = systemdUnits,
  later: (poll: () => void, delayMs: number) => NodeJS.Timeout | undefined = setTimeout,
): void {
  const startedAt = performance.now();
  let last: string | undefined;
  let lastSummary = '';
  let timer: NodeJS.Timeout | undefined;
  const query = async (flags: readonly string[], timeout: number): Promise<SystemState> => {
    if (existsSync(`${openrc}/softlevel`)) return openrcState();
    const word = await systemState(flags, signal, timeout);
    if (word === 'starting' && performance.now() - startedAt > slowBootMs)
      return { word, failedUnits: [], startingUnits: await listUnits('activating', signal) };
    return { word, failedUnits: word === 'degraded' ? await listUnits('failed', signal) : [] };
  };
  const report = (state: SystemState) => {
    const { word, failedUnits, startingUnits = [] } = state;
    const summary = [word, ...failedUnits, ...startingUnits].join(' ');
    if (signal.aborted || summary === lastSummary) return;
    last = word;
    lastSummary = summary;
    onState(state);
  };
  let polls = 0;
  let unitsChangedAt: number | undefined;
  const poll = async () => {
    const changedAt = statSync(units, { throwIfNoEntry: false })?.mtimeMs;
    const isUnchanged = last === 'running' && changedAt !== undefined && changedAt === unitsChangedAt;
    unitsChangedAt = changedAt;
    if (isUp(last ?? '')) polls++;
    if (!isUnchanged || polls <= firstPolls || polls % unchangedPolls === 0)
      report(await query([], systemctlTimeoutMs));
    if (!signal.aborted) timer = later(() => void poll(), isUp(last ?? '') ? bootedPollMs : bootingPollMs);
  };
  signal.addEventListener('abort', () => clearTimeout(timer), { once: true });
  void poll();
  void query(['--wait'], 0).then(report);
}

/** Returns true during shutdown or reboot. */
export async function isStopping(): Promise<boolean> {
  return (await systemState([], new AbortController().signal, systemctlTimeoutMs)) === 'stopping';
}

/** Maps OpenRC's state to systemd's terms. */
export function openrcState(directory = openrc): SystemState {
  const level = readFileSync(`${directory}/softlevel`, 'utf8').trim();
  if (level === 'sysinit' || level === 'boot' || existsSync(`${directory}/rc.starting`))
    return { word: 'starting', failedUnits: [] };
  const failedUnits = existsSync(`${directory}/failed`)
    ? parseUnitNames(readdirSync(`${directory}/failed`).join('\n'))
    : [];
  return { word: failedUnits.length > 0 ? 'degraded' : 'running', failedUnits };
}

function listUnits(state: 'failed' | 'activating', signal: AbortSignal): Promise<readonly string[]> {
  return new Promise((resolve) => {
    const flags = [`--state=${state}`, '--all', '--full', '--plain', '--no-legend', '--no-pager'];
    execFile('systemctl', ['list-units', ...flags], { signal, timeout: systemctlTimeoutMs }, (_error, stdout) =>
      resolve(parseUnitNames(stdout)),
    );
  });
}

/** Returns the first column of `systemctl list-units`, sorted and truncated. */
export function parseUnitNames(text: string): readonly string[] {
  const names = text.split('\n').map((line) => line.trimStart().split(/\s/, 1)[0] ?? '');
  return names
    .filter((name) => unitNamePattern.test(name))
    .sort()
    .slice(0, maxFailedUnits);
}

/** Ignores the exit status, which is 0 only for `running`. */
function systemState(flags: readonly string[], signal: AbortSignal, timeout: number): Promise<string> {
  return new Promise((resolve) => {
    execFile('systemctl', ['is-system-running', ...flags], { signal, timeout }, (_error, stdout) => {
      const word = stdout.trim();
      resolve(/^[a-z-]{1,32}$/.test(word) ? word : 'unknown');
    });
  });
}
