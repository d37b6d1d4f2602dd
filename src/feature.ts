// The interface of an optional feature. Each has a directory in features/, and a line in features/index.ts.
// Every part is imported on demand, so that a command or process loads only what it uses.

import type { Command } from 'commander';
import type { HelpLine } from './cli/help/command-list.ts';
import type { Bottleneck } from './config/disks/bottleneck.ts';
import type { Farm } from './config/farm.ts';
import type { ConfigFeature } from './config/features.ts';
import type { ServerFacts } from './doctor/facts.ts';
import type { Finding } from './doctor/finding.ts';
import type { FeatureUnits } from './host/systemd/feature-units.ts';
import type { TaskLoaders } from './host/workers/worker-tasks.ts';
import type { Subject } from './image/distros/report.ts';
import type { HeldVersion } from './nodes/images/boot-versions.ts';
import type { FarmStatus } from './nodes/machines/status.ts';
import type { FeatureServer } from './server/feature-server.ts';

/** `settings` and `trust` are in `ConfigFeature`. */
export interface Feature extends ConfigFeature {
  /** New commands of `farm`, by name. */
  readonly commands?: Readonly<Record<string, CommandEntry>>;
  /** Functions that add options or subcommands to other commands, by the name of that command. */
  readonly extensions?: Readonly<Record<string, () => Promise<Extension>>>;
  /** Those of the added subcommands that change nothing, by the name of their command. */
  readonly readingSubcommands?: Readonly<Record<string, readonly string[]>>;
  /** Throws if this machine may not change or serve the farm in `directory`. It runs before every edit. */
  readonly requireInCharge?: (directory: string) => Promise<void>;
  /** Returns sentences about the copies of the farm that the feature keeps, which still hold what is erased here. */
  readonly describeCopies?: (farm: Farm) => Promise<readonly string[]>;
  readonly doctor?: () => Promise<DoctorCheck>;
  /** Reads from the farm's directory which image versions the feature needs. `farm image gc` keeps them. */
  readonly heldVersions?: () => Promise<(directory: string) => readonly HeldVersion[]>;
  /** Rows for the table with which `farm image import` ends. */
  readonly imageSubjects?: () => Promise<(farm: Farm) => readonly Subject[]>;
  /** A paragraph for `farm status`; empty if the feature has nothing to show. */
  readonly statusText?: () => Promise<(status: FarmStatus) => string>;
  readonly server?: () => Promise<FeatureServer>;
  /** The tasks that the feature runs in a thread, with `runInWorker`. */
  readonly tasks?: TaskLoaders;
  readonly units?: () => Promise<FeatureUnits>;
}

export interface CommandEntry extends HelpLine {
  /** Set if the command changes the farm, or relies on one of its disks. */
  readonly needs?: Needs;
  /** The subcommands, or the command itself, that can cause or end conflicts. They say which they have caused. */
  readonly affectsConflicts?: readonly string[];
  readonly load: () => Promise<(features: readonly Feature[]) => Command>;
}

interface Needs {
  /** The directories of the farm whose contents the command relies on. */
  readonly parts?: readonly string[];
  /** The subcommands that do not rely on them. */
  readonly withoutParts?: readonly string[];
  /** Set if an edit may write anywhere in `parts`, and so needs the disks inside them too. */
  readonly writesAnywhere?: boolean;
  /** The subcommands that change nothing. Any other counts as an edit, also one that is added later. */
  readonly reading?: readonly string[];
  /** Returns true if this use of the command leaves the farm as it is. */
  readonly onlyReads?: (command: Command) => boolean;
}

export type Extension = (command: Command, features: readonly Feature[]) => void;

export interface DoctorContext {
  readonly farm: Farm;
  readonly status: FarmStatus;
  readonly facts: ServerFacts;
  /** The limits of NFS that doctor reports, for which a feature may have a cure. */
  readonly bottlenecks: readonly Bottleneck[];
}

/** Returns findings for `farm doctor`: none if the farm does not use what it checks. */
export type DoctorCheck<Context = DoctorContext> = (
  context: Context,
) => readonly Finding[] | Promise<readonly Finding[]>;

/** Throws if a feature forbids this machine to change or serve the farm in `directory`. */
export async function requireInCharge(features: readonly Feature[], directory: string): Promise<void> {
  for (const feature of features) await feature.requireInCharge?.(directory);
}
