// Tells users that a swap area is lost. Linux kills a program with SIGBUS when it touches a lost page, which may be
// before the agent sees the loss or days later. So the users of all programs that had pages in swap are told at once.
import { isPersonUid } from '../../cluster/user-ids.ts';
import type { Notice } from '../jobs/notices/kill-notices.ts';
import { numbersIn, readTextOrEmpty } from '../jobs/proc/processes.ts';
import { type Area, isLost } from './rules.ts';

export interface SwappedProcess {
  readonly pid: number;
  readonly uid: number;
  readonly command: string;
  readonly swappedKib: number;
}

const maxNamedPrograms = 10;

/** Returns the processes that have pages in any swap: proc_pid_status(5). */
export function findSwappedProcesses(proc = '/proc'): readonly SwappedProcess[] {
  return numbersIn(proc).flatMap((pid) => {
    const status = readTextOrEmpty(`${proc}/${pid}/status`);
    const field = (name: string): string => new RegExp(`^${name}:\\s(.*)$`, 'm').exec(status)?.[1] ?? '0';
    const swappedKib = Number.parseInt(field('VmSwap'), 10);
    return swappedKib > 0 ? [{ pid, uid: Number.parseInt(field('Uid'), 10), command: field('Name'), swappedKib }] : [];
  });
}

/** Returns a function to call with each new list of this node's areas. */
export function createLostPagesNotifier(
  notify: (notice: Notice) => void,
  findSwapped: () => readonly SwappedProcess[] = findSwappedProcesses,
): (areas: readonly Area[]) => void {
  let earlierAreas: readonly Area[] = [];
  let swapped: readonly SwappedProcess[] = [];

  function hasJustLostPages(area: Area): boolean {
    const earlier = earlierAreas.find(({ name }) => name === area.name);
    return isLost(area) && !(earlier && isLost(earlier)) && usedBytes([area, earlier]) > 0;
  }

  return (areas) => {
    const hasLostPages = areas.some(hasJustLostPages);
    const earlierSwapped = swapped;
    // /proc is read only while pages come and go. A program that has died since must still be named.
    if (hasLostPages || usedBytes(areas) !== usedBytes(earlierAreas)) swapped = findSwapped();
    earlierAreas = areas;
    if (hasLostPages) for (const notice of noticesFor([...earlierSwapped, ...swapped])) notify(notice);
  };
}

function usedBytes(areas: readonly (Area | undefined)[]): number {
  return areas.reduce((sum, area) => sum + (area?.usage?.usedBytes ?? 0), 0);
}

/** Returns one notice for each user, which names her programs with the most swapped memory first. */
function noticesFor(processes: readonly SwappedProcess[]): readonly Notice[] {
  const all = [...new Map(processes.map((each) => [each.pid, each])).values()];
  all.sort((a, b) => b.swappedKib - a.swappedKib);
  // Nobody would read the notices of a service.
  const users = new Set(all.map(({ uid }) => uid).filter((uid) => uid === 0 || isPersonUid(uid)));
  return [...users].map((uid) => {
    const names = all.filter((each) => each.uid === uid).map(({ command, pid }) => `${command} (${pid})`);
    const rest = names.length > maxNamedPrograms ? `, and ${names.length - maxNamedPrograms} more` : '';
    const programs = `${names.slice(0, maxNamedPrograms).join(', ')}${rest}`;
    return {
      uid,
      message: `this node has lost memory that it had swapped to another machine, which may have killed these programs of yours, or may do so later: ${programs}; save your work and restart them`,
    };
  });
}
