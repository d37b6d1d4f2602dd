// Names the files of the batch queue in a farm's directory.
import { join } from 'node:path';
import { stateDirectory } from '../farm/config/directory.ts';

export interface BatchPlaces {
  /** Files that people add to Slurm's configuration. farm never writes there. */
  readonly own: string;
  /** Slurm's commands for the server. */
  readonly commands: string;
  /** The configuration that farm renders: /etc/slurm of slurmctld. */
  readonly rendered: string;
  /** Directory of munged's socket, which every user of the server may reach. */
  readonly munge: string;
  /** The accounts that slurmctld knows. */
  readonly accounts: string;
  /** The next configuration, while it is tried. */
  readonly trial: string;
  /** The jobs and node states that slurmctld keeps. */
  readonly saved: string;
  /** Directory in which slurmctld leaves its orders to switch nodes on and off. */
  readonly orders: string;
  /** Directory on which the root of slurmctld is mounted, in its own mount namespace. */
  readonly mounts: string;
  readonly mungeKey: string;
  readonly hardware: string;
  readonly troubles: string;
  /** The lock of the running `farm batch serve`. */
  readonly lock: string;
}

export function batchPlaces(farm: string): BatchPlaces {
  const open = (...names: readonly string[]): string => join(farm, 'batch', ...names);
  const state = join(stateDirectory(farm), 'batch');
  return {
    own: open('conf'),
    commands: open('bin'),
    rendered: open('run', 'slurm'),
    munge: open('run', 'munge'),
    accounts: open('run', 'userdb'),
    trial: join(state, 'trial'),
    saved: join(state, 'slurmctld'),
    orders: join(state, 'orders'),
    mounts: join(state, 'mounts'),
    mungeKey: join(state, 'munge.key'),
    hardware: join(state, 'hardware.json'),
    troubles: join(state, 'troubles.json'),
    lock: join(state, 'lock'),
  };
}
