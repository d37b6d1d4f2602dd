// Makes the partitions of slurm.conf(5) from farm's and the administrator's, and gives their jobs a default for memory.
// Pure.
import type { Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { type ConfLine, lineError, listedNames, type Setting, Settings, withDefaults } from './conf-lines.ts';
import { groupsOf, memoryPerCpu, type NodeLines } from './node-lines.ts';
import { takesJobs } from './settings.ts';

/** The partition of all nodes that take jobs. */
const defaultPartition = 'all';

/** The jobs that share a CPU with a plain `OverSubscribe=FORCE`. */
const defaultOversubscription = 4;

/**
 * Returns the NodeSet and PartitionName lines, and the default memory of partitions that have none, such as those made
 * with scontrol. `general` has the administrator's settings for the whole cluster. Throws `batch.conf`.
 */
export function partitionLines(
  nodes: readonly Node[],
  ofNodes: NodeLines,
  own: readonly ConfLine[],
  general: Settings,
): readonly Settings[] {
  const sets = own.filter(({ settings }) => settings.defines('NodeSet'));
  const members = new Members(nodes, ofNodes, sets);
  const generalShare = memoryShare(members.all, ofNodes, general);
  const partitions = withOneDefault(allPartitions(nodes.filter(takesJobs), own)).map((line) => {
    const share = memoryShare(members.of(line), ofNodes, general.with(line.settings));
    const settings = members.withoutLoginNodes(line.settings);
    return share === undefined || share === generalShare ? settings : settings.with([['DefMemPerCPU', share]]);
  });
  return [
    ...(generalShare === undefined ? [] : [new Settings([['DefMemPerCPU', generalShare]])]),
    ...sets.map(({ settings }) => members.withoutLoginNodes(settings)),
    ...partitions,
  ];
}

/** Returns a message for each partition that lacks `Nodes`, which Slurm takes for an empty one. */
export function partitionsWithoutNodes(nodes: readonly Node[], own: readonly ConfLine[]): readonly string[] {
  return allPartitions(nodes.filter(takesJobs), own)
    .filter(({ settings }) => settings.get('Nodes') === undefined)
    .map(
      ({ place }) => `batch/conf/${place}: no job can run in this partition, since it lacks Nodes, such as Nodes=ALL`,
    );
}

/** farm's partitions count as written at the end of the administrator's file, unless she has a line for them. */
function allPartitions(workers: readonly Node[], own: readonly ConfLine[]): readonly ConfLine[] {
  // Slurm reserves the name `default`.
  const groups = workers.flatMap(groupsOf).filter((name) => name.toLowerCase() !== 'default');
  const ofFarm = new Map(
    [...new Set([defaultPartition, ...groups])].map((name) => {
      const members = workers.filter((node) => name === defaultPartition || groupsOf(node).includes(name));
      const settings: readonly Setting[] = [
        ['PartitionName', name],
        ['Nodes', foldNames(members.map((node) => node.name))],
      ];
      return [name, new Settings(settings)];
    }),
  );
  const { lines, defaults } = withDefaults(own, 'PartitionName');
  const nameOf = ({ settings }: ConfLine): string => settings.get('PartitionName') ?? '';
  const unwritten = [...ofFarm].filter(([name]) => !lines.map(nameOf).includes(name));
  return [
    ...unwritten.map(([, settings]) => ({
      place: 'slurm.conf',
      settings: settings.with(defaults.without('Nodes', 'Default')),
    })),
    ...lines.map((line) => ({ ...line, settings: ofFarm.get(nameOf(line))?.with(line.settings) ?? line.settings })),
  ];
}

function withOneDefault(partitions: readonly ConfLine[]): readonly ConfLine[] {
  if (partitions.some(({ settings }) => /^(yes|up|true|1)$/i.test(settings.get('Default') ?? ''))) return partitions;
  return partitions.map(({ place, settings }) => {
    const isDefault = settings.get('PartitionName') === defaultPartition && !settings.hasAny('Default');
    return { place, settings: isDefault ? settings.with([['Default', 'YES']]) : settings };
  });
}

/**
 * Returns the MB for each CPU with which jobs can fill any of these nodes; without a default, each job would take a whole
 * node. Returns undefined if the administrator's `limits` have a default, or no node's memory is known.
 */
function memoryShare(names: readonly string[], ofNodes: NodeLines, limits: Settings): number | undefined {
  const shares = names.flatMap((name) => memoryPerCpu(ofNodes.get(name) ?? new Settings()) ?? []);
  if (shares.length === 0 || limits.hasAny('DefMemPerCPU', 'DefMemPerNode')) return undefined;
  const [forced, jobs = defaultOversubscription] =
    /^force(?::([1-9]\d*))?$/i.exec(limits.get('OverSubscribe') ?? limits.get('Shared') ?? '') ?? [];
  const share = Math.floor(Math.min(...shares) / (forced === undefined ? 1 : Number(jobs)));
  // A limit of 0 is none.
  return Math.min(share, ...['MaxMemPerCPU', 'MaxMemPerNode'].map((key) => limits.number(key) || Infinity));
}

/** Finds the nodes that a line means, as slurmctld would. Slurm's commands accept unknown names, but slurmctld exits. */
class Members {
  /** The nodes that take jobs. */
  readonly all: readonly string[];
  private readonly loginNodes: ReadonlySet<string>;
  private readonly ofNodes: NodeLines;
  private readonly sets: ReadonlyMap<string | undefined, ConfLine>;

  constructor(nodes: readonly Node[], ofNodes: NodeLines, sets: readonly ConfLine[]) {
    this.loginNodes = new Set(nodes.filter((node) => !takesJobs(node)).map(({ name }) => name));
    this.all = [...ofNodes.keys()].filter((name) => !this.loginNodes.has(name));
    this.ofNodes = ofNodes;
    this.sets = new Map(sets.map((line) => [line.settings.get('NodeSet'), line]));
  }

  /** Throws `batch.conf` for a node that is unknown or takes no jobs. */
  of(partition: ConfLine): readonly string[] {
    const sets = listedNames(partition, 'Nodes').flatMap((name) => this.sets.get(name) ?? []);
    const ofSets = sets.flatMap((set) => [...this.listedIn(set), ...this.withFeature(set.settings.get('Feature'))]);
    return [...this.listedIn(partition), ...ofSets];
  }

  /** Slurm's own `ALL` would include them. */
  withoutLoginNodes(settings: Settings): Settings {
    return this.loginNodes.size > 0 && hasAllNodes(settings)
      ? settings.with([['Nodes', foldNames(this.all)]])
      : settings;
  }

  private withFeature(feature: string | undefined): readonly string[] {
    return this.all.filter((name) =>
      this.ofNodes
        .get(name)
        ?.get('Features')
        ?.split(',')
        .some((each) => each === feature),
    );
  }

  private listedIn(line: ConfLine): readonly string[] {
    if (hasAllNodes(line.settings)) return this.all;
    const names = listedNames(line, 'Nodes').filter((name) => !this.sets.has(name));
    const unknown = names.filter((name) => !this.ofNodes.has(name));
    if (unknown.length > 0) {
      const hint = 'remove these names from the line, or add such nodes with an image that has Slurm';
      throw lineError(line, `these nodes are not in the queue: ${foldNames(unknown)}`, hint);
    }
    const logins = names.filter((name) => this.loginNodes.has(name));
    if (logins.length > 0)
      throw lineError(line, `login nodes take no jobs: ${foldNames(logins)}`, 'remove these names from the line');
    return names;
  }
}

function hasAllNodes(settings: Settings): boolean {
  return settings.get('Nodes')?.toUpperCase() === 'ALL';
}
