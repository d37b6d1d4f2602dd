// Asks systemd how far this node's boot is, and which units have failed: systemctl(1) is-system-running and list-units.
// The call with --wait learns the moment at which the boot is complete; later calls look now and then. OpenRC has its state in files.
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { failedUnitsMax, unitForm } from '../../cluster/messages/server/report.ts';

/** Pauses between two looks, during and after the boot, in milliseconds. Each look costs a process, and a booted system rarely changes its state. */
const bootingPoll = 5000;
const bootedPoll = 30_000;
/** Time that systemctl may take, in milliseconds: it answers at once, and hangs only if systemd does. */
const answerTimeout = 10_000;

const openrc = '/run/openrc';

/** Returns true if the state means that the boot is complete; `degraded` is complete with failed units. */
export function isUp(state: string): boolean {
  return state === 'running' || state === 'degraded';
}

export interface SystemState {
  /** The word of `systemctl is-system-running`, or `unknown` where systemctl cannot tell. */
  readonly word: string;
  /** Names of failed units, at most 16. systemd counts them once the boot is complete. */
  readonly failedUnits: readonly string[];
}

/** Calls `onState` with the state and again whenever the state changes, until `signal` ends this. */
export function watchSystem(onState: (state: SystemState) => void, signal: AbortSignal): void {
  let last: string | undefined;
  let told = '';
  let timer: NodeJS.Timeout | undefined;
  const ask = async (flags: readonly string[], timeout: number): Promise<SystemState> => {
    if (existsSync(`${openrc}/softlevel`)) return openrcState();
    const word = await systemState(flags, signal, timeout);
    return { word, failedUnits: word === 'degraded' ? await failed(signal) : [] };
  };
  const tell = ({ word, failedUnits }: SystemState) => {
    const news = [word, ...failedUnits].join(' ');
    if (signal.aborted || news === told) return;
    last = word;
    told = news;
    onState({ word, failedUnits });
  };
  const look = async () => {
    tell(await ask([], answerTimeout));
    if (!signal.aborted) timer = setTimeout(() => void look(), isUp(last ?? '') ? bootedPoll : bootingPoll);
  };
  signal.addEventListener('abort', () => clearTimeout(timer), { once: true });
  void look();
  void ask(['--wait'], 0).then(tell);
}

/** Returns true if systemd is shutting the machine down, or booting it anew. */
export async function isStopping(): Promise<boolean> {
  return (await systemState([], new AbortController().signal, answerTimeout)) === 'stopping';
}

/** Returns OpenRC's state in the words of systemd. */
export function openrcState(directory = openrc): SystemState {
  const level = readFileSync(`${directory}/softlevel`, 'utf8').trim();
  if (level === 'sysinit' || level === 'boot' || existsSync(`${directory}/rc.starting`)) return { word: 'starting', failedUnits: [] };
  const failedUnits = existsSync(`${directory}/failed`) ? unitsIn(readdirSync(`${directory}/failed`).join('\n')) : [];
  return { word: failedUnits.length > 0 ? 'degraded' : 'running', failedUnits };
}

/** Returns the names of failed units, the first by name. */
function failed(signal: AbortSignal): Promise<readonly string[]> {
  return new Promise((resolve) => {
    const flags = ['--state=failed', '--all', '--full', '--plain', '--no-legend', '--no-pager'];
    execFile('systemctl', ['list-units', ...flags], { signal, timeout: answerTimeout }, (_error, stdout) => resolve(unitsIn(stdout)));
  });
}

/** Reads the names from the output of `systemctl list-units`, where the name is the first word of a line. */
export function unitsIn(text: string): readonly string[] {
  const names = text.split('\n').map((line) => line.trimStart().split(/\s/, 1)[0] ?? '');
  return names
    .filter((name) => unitForm.test(name))
    .sort()
    .slice(0, failedUnitsMax);
}

/** Runs systemctl. Its exit status is 0 for `running` only, so the printed word counts. */
function systemState(flags: readonly string[], signal: AbortSignal, timeout: number): Promise<string> {
  return new Promise((resolve) => {
    execFile('systemctl', ['is-system-running', ...flags], { signal, timeout }, (_error, stdout) => {
      const word = stdout.trim();
      resolve(/^[a-z-]{1,32}$/.test(word) ? word : 'unknown');
    });
  });
}
