// Renders slurm.conf(5) and cgroup.conf(5) from the farm, its nodes' hardware and the administrator's files. Pure.
import type { Hardware } from '../cluster/messages/server/facts.ts';
import { type Farm, type Node, serverName } from '../farm/config/farm.ts';
import { foldNames } from '../farm/config/host-range.ts';
import { confLines } from './conf-lines.ts';
import { gpusByNode } from './gres.ts';
import { cpusOf, hardwareOfNode, type KnownHardware } from './known-hardware.ts';
import { checkNodeReferences } from './node-references.ts';

/** File contents by name. */
export type Files = ReadonlyMap<string, string>;

type Setting = readonly [key: string, value: string | number];

/** Paths in the root of slurmctld. */
export const savedPath = '/var/lib/slurm/slurmctld';
export const powerPrograms = { on: '/usr/local/sbin/farm-on', off: '/usr/local/sbin/farm-off' } as const;

/** The partition of all nodes. */
const defaultPartition = 'all';

/** Time allowed for a node to boot, and to shut down before it may be woken again. */
const bootSeconds = 600;
const shutdownSeconds = 60;

/**
 * Returns all files of Slurm's /etc/slurm. `nodes` are those in the queue, and `own` the files of batch/conf/. Throws
 * `batch.conf`.
 */
export function slurmFiles(farm: Farm, nodes: readonly Node[], known: KnownHardware, own: Files): Files {
  const names = nodes.map(({ name }) => name);
  checkNodeReferences(confLines(own, 'slurm.conf'), names);
  const gpus = gpusByNode(confLines(own, 'gres.conf'), names);
  const files = new Map(own);
  const render = (name: string, settings: readonly Setting[], more: readonly string[] = []): void => {
    const custom = own.get(name);
    if (custom !== undefined) files.set(`own-${name}`, withEfficiencyCores(custom));
    // A duplicate key makes every Slurm command warn.
    const kept = settings.filter(([key]) => !setsKey(custom, key)).map(([key, value]) => `${key}=${value}`);
    const head = `# Made by farm, and made anew at every change. Your own lines belong into batch/conf/${name} of the farm.`;
    files.set(
      name,
      `${[head, ...kept, ...more, ...(custom === undefined ? [] : [`Include own-${name}`])].join('\n')}\n`,
    );
  };
  const nodeLines = nodes.map((node) => nodeLine(node, hardwareOfNode(known, node), gpus.get(node.name)));
  const gresTypes: readonly Setting[] = gpus.size === 0 ? [] : [['GresTypes', 'gpu']];
  render(
    'slurm.conf',
    [...farmSettings(farm), ...powerSettings(farm), ...gresTypes],
    [...nodeLines, ...partitionLines(nodes, known, own.get('slurm.conf'))],
  );
  render('cgroup.conf', [
    ['ConstrainCores', 'yes'],
    ['ConstrainRAMSpace', 'yes'],
  ]);
  return files;
}

/** An administrator's SlurmdParameters replace those of farm, so `allow_ecores` is added to them. */
function withEfficiencyCores(text: string): string {
  return text.replace(/^[ \t]*SlurmdParameters[ \t]*=[ \t]*"?/gim, '$&allow_ecores,');
}

/** Returns true if a line of `text` begins with the key, and with this value if one is given. */
function setsKey(text: string | undefined, key: string, value?: string): boolean {
  return (text ?? '').split('\n').some((line) => {
    const [, found = '', given] = /^\s*(\w+)\s*=\s*(\S*)/.exec(line) ?? [];
    return found.toLowerCase() === key.toLowerCase() && (value === undefined || given === value);
  });
}

function farmSettings(farm: Farm): readonly Setting[] {
  return [
    ['ClusterName', 'farm'], // fixed, because slurmctld rejects its saved state if this changes
    ['SlurmctldHost', `${serverName(farm)}(${farm.networks[0]?.server})`],
    ['SlurmctldParameters', 'enable_configless'],
    // Agents count efficiency cores. If slurmd did not, it would report too few CPUs and its node would be drained.
    ['SlurmdParameters', 'allow_ecores'],
    ['CommunicationParameters', 'NoCtldInAddrAny'],
    ['SlurmUser', 'slurm'],
    ['StateSaveLocation', savedPath],
    ['SlurmctldPidFile', '/run/slurmctld.pid'],
    ['SlurmdPidFile', '/run/slurm/slurmd.pid'],
    ['SlurmdSpoolDir', '/var/lib/slurm/slurmd'],
    ['MailProg', '/bin/true'],
    ['ReturnToService', 2],
    // A requeued job keeps the output of its earlier runs, and `resumable` has time to write a checkpoint of some
    // gigabytes.
    ['JobFileAppend', 1],
    ['KillWait', 120],
    ['ProctrackType', 'proctrack/cgroup'],
    ['TaskPlugin', 'task/cgroup,task/affinity'],
    ['JobAcctGatherType', 'jobacct_gather/cgroup'],
    ['SelectType', 'select/cons_tres'],
    ['SelectTypeParameters', 'CR_Core_Memory'],
  ];
}

function powerSettings({ batch }: Farm): readonly Setting[] {
  if (batch?.sleepSeconds === undefined) return [];
  return [
    ['SuspendTime', batch.sleepSeconds],
    ['SuspendProgram', powerPrograms.off],
    ['SuspendTimeout', shutdownSeconds],
    ['ResumeProgram', powerPrograms.on],
    ['ResumeTimeout', bootSeconds],
  ];
}

/** A node that has never booted gets minimal hardware, so that its slurmd can start. It is drained until it reports. */
function nodeLine(node: Node, hardware: Hardware | undefined, gpus: string | undefined): string {
  const { sockets = 1, cores = 1, threads = 1, memoryMiB = 1, features = [] } = hardware ?? {};
  const topology = `Sockets=${sockets} CoresPerSocket=${cores} ThreadsPerCore=${threads}`;
  const named = new Set([...groupsOf(node), ...features]);
  const gres = gpus === undefined ? '' : ` Gres=${gpus}`;
  return `NodeName=${node.name} NodeAddr=${node.address} ${topology} RealMemory=${memoryMiB} Features=${[...named].join(',')}${gres}`;
}

function groupsOf({ profile, tags }: Node): readonly string[] {
  return [profile.name, ...tags];
}

/** Returns partitions for all nodes and for each profile and tag, except those the administrator defines. */
function partitionLines(nodes: readonly Node[], known: KnownHardware, own: string | undefined): readonly string[] {
  // Slurm reserves the name `default`.
  const names = new Set([
    defaultPartition,
    ...nodes.flatMap(groupsOf).filter((name) => name.toLowerCase() !== 'default'),
  ]);
  const hasOwnDefault = /^[^#\n]*\bDefault=yes/im.test(own ?? '');
  return [...names]
    .filter((name) => !setsKey(own, 'PartitionName', name))
    .map((name) => {
      const members = nodes.filter((node) => name === defaultPartition || groupsOf(node).includes(name));
      const shares = members
        .flatMap((node) => hardwareOfNode(known, node) ?? [])
        .map((has) => Math.floor(has.memoryMiB / cpusOf(has)));
      return [
        `PartitionName=${name} Nodes=${members.length === 0 ? '""' : foldNames(members.map((node) => node.name))}`,
        // Otherwise a job without a memory request takes the whole node.
        ...(shares.length === 0 ? [] : [`DefMemPerCPU=${Math.min(...shares)}`]),
        ...(name === defaultPartition && !hasOwnDefault ? ['Default=YES'] : []),
      ].join(' ');
    });
}
