// `farm doctor` findings about what has limited NFS in the last day. They are warnings: the farm works, only slowly.
import { statSync } from 'node:fs';
import { unlessError } from '../../base/errors.ts';
import { sharedDirectory, stateDirectory } from '../../config/directory.ts';
import type { DiskActivity } from '../../config/disks/activity.ts';
import { type Bottleneck, rootsPath } from '../../config/disks/bottleneck.ts';
import { type Farm, nfsdPaths, nfsProcessesMax } from '../../config/farm.ts';
import { asyncPaths } from '../../config/shared.ts';
import type { Finding } from '../finding.ts';

/** A bottleneck that has ended this recently may be going on. */
const presentMs = 15_000;
/** With less, the event loop has mostly waited for a CPU. */
const minCpuShare = 0.5;
const citation = '(farm docs troubleshooting#files-are-slow)';

export interface SpeedFacts {
  readonly now: number;
  readonly cpus: number;
  /** Returns true if a shared path is known to be on another file system than `state/`. */
  readonly isApartFromState: (path: string) => boolean;
}

/** Leaves out the bottlenecks that farm.yaml has ended since. */
export function uncuredBottlenecks(farm: Farm, bottlenecks: readonly Bottleneck[]): readonly Bottleneck[] {
  return bottlenecks.filter(
    ({ cause, path }) =>
      !nfsdPaths(farm).includes(path) && !(cause === 'flushes' && asyncPaths(farm.profiles).includes(path)),
  );
}

/** Returns one finding for each cause and path. */
export function bottleneckFindings(farm: Farm, activity: DiskActivity, facts: SpeedFacts): readonly Finding[] {
  const all = uncuredBottlenecks(farm, activity.bottlenecks);
  const longestFirst = all.toSorted((a, b) => b.seconds - a.seconds);
  return longestFirst.flatMap((longest) => {
    const alike = longestFirst.filter(({ cause, path }) => cause === longest.cause && path === longest.path);
    if (alike[0] !== longest) return [];
    const latest = alike.reduce((a, b) => (b.endedAt > a.endedAt ? b : a));
    const { check, reason, hint } =
      longest.cause === 'loop' ? loopText(longest, activity.processes, facts) : flushText(farm, longest, facts);
    const subject = longest.path === rootsPath ? "the nodes' roots were" : `${longest.path} was`;
    const again = latest === longest ? '' : `, and again ${timeText(latest, facts.now)}`;
    const message = `${subject} slow ${timeText(longest, facts.now)}${again}, because ${reason}`;
    return { check, state: 'warn', message, hint: `${hint} ${citation}` };
  });
}

function timeText({ seconds, endedAt }: Bottleneck, now: number): string {
  const minutes = Math.round(seconds / 60);
  if (now - endedAt < presentMs) return minutes > 1 ? `for the last ${minutes} minutes` : 'for the last minute';
  return `for ${minutes > 1 ? `${minutes} minutes` : 'a minute'} until ${new Date(endedAt).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

interface CauseText {
  readonly check: string;
  readonly reason: string;
  readonly hint: string;
}

function loopText({ path, cpuShare }: Bottleneck, processes: number, { cpus }: SpeedFacts): CauseText {
  const check = 'NFS speed';
  const reason = "the event loop of farm's NFS server was busy all the time";
  const cure = loopCure(path, processes, cpus);
  if (cpuShare >= minCpuShare) return { check, reason, hint: cure };
  return {
    check,
    reason: `${reason}, and got only ${Math.round(100 * cpuShare)}% of a CPU`,
    hint: `first look with top for other programs that take this server's CPUs; ${cure}`,
  };
}

function loopCure(path: string, processes: number, cpus: number): string {
  if (path !== rootsPath) return 'one process serves all shared paths, so faster cores help, but more cores do not';
  const more = Math.min(2 * processes, cpus, nfsProcessesMax);
  return more > processes
    ? `set \`nfs: { processes: ${more} }\` in farm.yaml, and restart the server`
    : 'give the server more or faster cores';
}

function flushText(farm: Farm, { path, flushMs }: Bottleneck, { isApartFromState }: SpeedFacts): CauseText {
  const directory = path === rootsPath ? 'state' : sharedDirectory('', path);
  const cures = [
    `unless a backup or a RAID check kept the disk busy, move ${directory} to a disk with a faster flush, such as an SSD`,
  ];
  if (path !== rootsPath && isApartFromState(path))
    cures.push('if state is on a slow disk too, keep both on one ext4 or XFS, which saves a third of the flushes');
  if (mayBeAsync(farm, path))
    cures.push(
      `or set \`async: true\` for ${path} in farm.yaml, with which a power cut loses the last five seconds of what users save`,
    );
  return {
    check: 'disk speed',
    reason: `changes waited for the disk with ${directory} to flush them, ${Math.round(flushMs)} ms on average`,
    hint: cures.join('; '),
  };
}

/** A farm in which another server continues from the same disk refuses `async`. */
function mayBeAsync({ nfs, profiles }: Farm, path: string): boolean {
  return nfs.syncsCalls !== true && profiles.some(({ shared }) => shared.some((each) => each.path === path));
}

/** Not every user may look into `shared/`. */
export function isApartFromState(farm: string, path: string): boolean {
  const deviceOf = (directory: string) => unlessError(['EACCES', 'ENOENT'], () => statSync(directory).dev);
  const device = deviceOf(sharedDirectory(farm, path));
  return device !== undefined && device !== deviceOf(stateDirectory(farm));
}
