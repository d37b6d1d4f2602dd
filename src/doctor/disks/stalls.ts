// `farm doctor` checks for saturated and stalled disks, and for NFS processes that hang. Pure.
import { resolve } from 'node:path';
import { shellWord } from '../../base/shell.ts';
import type { DiskActivity, ServedDisk } from '../../config/disks/activity.ts';
import type { Finding } from '../finding.ts';

/** A shorter pause may be a large sync, a disk that spins up, or a lack of CPU time. */
export const stallSeconds = 10;
const minSaturation = 0.7;
const maxNodesShown = 3;

/** Returns true during a pause that is too young to be called a stall, unless there is a stall already. */
export function mayBeStalling({ disks, unresponsiveSeconds }: DiskActivity): boolean {
  const longest = Math.max(unresponsiveSeconds, ...disks.map(({ stalledSeconds }) => stalledSeconds));
  return longest > 0 && longest < stallSeconds;
}

/** Returns nothing for healthy disks. A finding is `bad` if something hangs. */
export function diskFindings({ disks, unresponsiveSeconds }: DiskActivity, farmDirectory: string): readonly Finding[] {
  const findings = disks.flatMap((disk) => {
    if (disk.stalledSeconds >= stallSeconds) return stalledFinding(disk, farmDirectory);
    return disk.saturation >= minSaturation ? saturatedFinding(disk) : [];
  });
  return unresponsiveSeconds < stallSeconds ? findings : [...findings, unresponsiveFinding(unresponsiveSeconds)];
}

function stalledFinding({ device, directories, stalledSeconds }: ServedDisk, farmDirectory: string): Finding {
  const path = resolve(farmDirectory, directories[0] ?? '');
  return {
    check: `disk ${device}`,
    state: 'bad',
    message: `the disk with ${directories.join(', ')} has kept nodes waiting for ${Math.floor(stalledSeconds)} s; it may be frozen or failing`,
    hint: `look for disk errors with dmesg; if a snapshot has left the disk frozen, run: fsfreeze --unfreeze ${shellWord(path)}`,
  };
}

function saturatedFinding({ device, directories, saturation, nodes }: ServedDisk): Finding {
  const total = nodes.reduce((sum, { recentBusySeconds }) => sum + recentBusySeconds, 0);
  const busiest = nodes
    .map(({ name, recentBusySeconds }) => ({ name, share: recentBusySeconds / total }))
    .filter(({ share }) => share >= 0.01)
    .sort((a, b) => b.share - a.share)
    .slice(0, maxNodesShown);
  const shares = busiest.map(({ name, share }) => `${name || 'farm serve'} (${percent(share)})`).join(', ');
  const [first, second] = busiest;
  const standsOut = first !== undefined && first.name !== '' && first.share >= 1.5 * (second?.share ?? 0.1);
  const onNode = standsOut ? `look on ${first.name} for a program that reads or writes a lot, and` : 'look';
  const served = directories.join(', ');
  return {
    check: `disk ${device}`,
    state: 'warn',
    message: `files are slow, because the disk with ${served} is busy ${percent(saturation)} of the time; it is used most by ${shares || 'many nodes alike'}`,
    hint: `${onNode} on this server for a backup or a RAID check; if this load is normal, move ${served} to a faster disk`,
  };
}

function unresponsiveFinding(seconds: number): Finding {
  return {
    check: 'NFS',
    state: 'bad',
    message: `an NFS process has not answered for ${Math.floor(seconds)} s, so its nodes cannot reach their files`,
    hint: 'look for disk errors with dmesg, and thaw any frozen file system; if the disks work, restart farm serve',
  };
}

function percent(ratio: number): string {
  return `${Math.round(100 * ratio)}%`;
}
