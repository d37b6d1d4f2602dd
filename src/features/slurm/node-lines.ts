// Makes the NodeName lines of slurm.conf(5): what farm knows of each node, completed by the administrator's lines. Pure.
import type { Hardware } from '../../cluster/messages/server/facts.ts';
import type { Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import {
  type CompletedLine,
  type ConfLine,
  joinLists,
  lineError,
  listedNames,
  type Setting,
  Settings,
  withDefaults,
} from './conf-lines.ts';
import { hardwareOfNode, type KnownHardware } from './known-hardware.ts';
import { takesJobs } from './settings.ts';

/** The line of each node, by its name. */
export type NodeLines = ReadonlyMap<string, Settings>;

/** The keys whose value may be a list with one entry for each node of the line. */
const listedKeys = ['NodeAddr', 'NodeHostname', 'BcastAddr', 'Port'];

/** Slurm's second names for two keys. */
const aliases: ReadonlyMap<string, string> = new Map([
  ['feature', 'Features'],
  ['procs', 'CPUs'],
]);

/** `nodes` are those in the queue, and `gpus` their values of `Gres`. Throws `batch.conf`. */
export function nodeLines(
  nodes: readonly Node[],
  known: KnownHardware,
  gpus: ReadonlyMap<string, string>,
  own: readonly ConfLine[],
): NodeLines {
  const { lines, defaults } = withDefaults(own.map(withoutAliases), 'NodeName');
  const written = settingsByNode(lines, new Set(nodes.map(({ name }) => name)));
  const ofFarm = nodes.map((node): [string, Settings] => {
    const address = new Settings([
      ['NodeName', node.name],
      ['NodeAddr', node.address],
    ]);
    const wanted = written.get(node.name) ?? defaults;
    const resources = resourcesOf(node, hardwareOfNode(known, node), gpus.get(node.name), wanted);
    // With features, a NodeSet could bring a login node into a partition. It keeps its hardware, since slurmctld aborts
    // the running jobs of a node whose cores or GPUs change.
    return [node.name, address.with(takesJobs(node) ? resources : resources.without('Features'))];
  });
  return new Map([...written, ...ofFarm]);
}

function withoutAliases({ place, settings }: ConfLine): ConfLine {
  return {
    place,
    settings: new Settings([...settings].map(([key, value]) => [aliases.get(key.toLowerCase()) ?? key, value])),
  };
}

/** Splits the lines by node. A node may be in several, whose features add up, and whose defaults only fill gaps. */
function settingsByNode(lines: readonly CompletedLine[], queued: ReadonlySet<string>): NodeLines {
  const byNode = new Map<string, Settings>();
  for (const line of lines) {
    const names = listedNames(line, 'NodeName');
    checkForeignNodes(
      line,
      names.filter((name) => !queued.has(name)),
    );
    const lists = listedKeys.map((key) => [key, listedNames(line, key)] as const).filter(([, list]) => list.length > 1);
    const [uneven] = lists.find(([, list]) => list.length !== names.length) ?? [];
    if (uneven !== undefined)
      throw lineError(line, `${uneven} does not have one entry for each node`, 'give both lists the same length');
    for (const [index, name] of names.entries()) {
      const before = byNode.get(name) ?? new Settings();
      const features = joinLists(before.get('Features'), line.settings.get('Features'));
      const ofNode = lists.map(([key, list]): Setting => [key, list[index] ?? '']);
      const merged = before.with([...line.settings, ...before, ...line.written, ['NodeName', name], ...ofNode]);
      byNode.set(name, features === '' ? merged : merged.with([['Features', features]]));
    }
  }
  return byNode;
}

/** slurmctld has no DNS, so it could never reach such a node without an address. Its name is rather a mistake. */
function checkForeignNodes(line: ConfLine, names: readonly string[]): void {
  const { settings } = line;
  const hasNoAddressYet = /^(cloud|future)$/i.test(settings.get('State') ?? '');
  if (names.length === 0 || settings.hasAny('NodeAddr', 'NodeHostname') || hasNoAddressYet) return;
  throw lineError(
    line,
    `these nodes are not in the queue: ${foldNames(names)}`,
    'remove these names from the line; a machine that farm does not boot needs a line with its NodeAddr',
  );
}

function resourcesOf(node: Node, hardware: Hardware | undefined, gpus: string | undefined, wanted: Settings): Settings {
  const features = joinLists(...groupsOf(node), ...(hardware?.features ?? []), wanted.get('Features'));
  const gres = joinLists(/(^|,)gpu\b/i.test(wanted.get('Gres') ?? '') ? undefined : gpus, wanted.get('Gres'));
  const named: readonly Setting[] = [['Features', features], ...(gres === '' ? [] : [['Gres', gres] as const])];
  // A node that has never booted gets minimal hardware, so that its slurmd can start. It is drained until it reports.
  const { sockets = 1, cores = 1, threads = 1, memoryMiB = 1 } = hardware ?? {};
  const reported = new Settings([
    ['Sockets', sockets],
    ['CoresPerSocket', cores],
    ['ThreadsPerCore', threads],
    ['RealMemory', memoryMiB],
    ['MemSpecLimit', reserveMiB(memoryMiB)],
  ]);
  // Slurm derives these from the administrator's values, or would find them inconsistent with hers.
  const replaced = [
    ...(wanted.hasAny('CPUs') ? ['Sockets', 'CoresPerSocket', 'ThreadsPerCore'] : []),
    ...(wanted.hasAny('SocketsPerBoard') ? ['Sockets'] : []),
    ...(wanted.hasAny('RealMemory') ? ['MemSpecLimit'] : []),
  ];
  const all = reported.without(...replaced).with([...wanted, ...named]);
  return hardware === undefined ? all.without('MemSpecLimit', 'CoreSpecCount', 'CpuSpecList') : all;
}

/** Returns the memory that jobs leave to the system. A diskless node that runs out of it cannot even cache its root. */
function reserveMiB(memoryMiB: number): number {
  return Math.floor(Math.min(512 + memoryMiB / 50, memoryMiB / 4));
}

/** Returns the node's profile and tags. */
export function groupsOf({ profile, tags }: Node): readonly string[] {
  return [profile.name, ...tags];
}

/** Returns the MB of memory that a node has for each CPU, or undefined if its memory is not known. */
export function memoryPerCpu(node: Settings): number | undefined {
  const count = (key: string): number => node.number(key) ?? 1;
  const memoryMiB = count('RealMemory') - (node.number('MemSpecLimit') ?? 0);
  const sockets = node.number('Sockets') ?? count('Boards') * count('SocketsPerBoard');
  const cpus = node.number('CPUs') ?? sockets * count('CoresPerSocket') * count('ThreadsPerCore');
  return memoryMiB > cpus ? Math.floor(memoryMiB / cpus) : undefined;
}
