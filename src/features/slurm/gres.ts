// Checks an administrator's gres.conf(5), and counts its GPUs for the node lines of slurm.conf. Pure.
import { foldNames } from '../../config/host-range.ts';
import { type ConfLine, lineError, listedNames } from './conf-lines.ts';
import type { NodeLines } from './node-lines.ts';

/** The keys with which a line can begin, and those that can follow: `_gres_options` in Slurm's gres.c. */
const firstKeys = ['NodeName', 'Name', 'AutoDetect'];
const laterKeys = [
  'AutoDetect',
  'Cores',
  'Count',
  'CPUs',
  'File',
  'Files',
  'Flags',
  'Link',
  'Links',
  'MultipleFiles',
  'Name',
  'Type',
];

/** Throws `batch.conf`. slurmctld does not read the file, and a wrong key would stop the slurmd of every node. */
export function checkGresLine(line: ConfLine): void {
  const { settings } = line;
  if (!settings.defines(...firstKeys))
    throw lineError(line, `expected one of ${firstKeys.join(', ')} at the start`, 'correct it as gres.conf(5) says');
  const [[unknown] = []] = settings.without(...(settings.defines('NodeName') ? firstKeys : []), ...laterKeys);
  if (unknown !== undefined)
    throw lineError(
      line,
      `Slurm knows no key ${unknown} here`,
      `after the first key, write only ${laterKeys.join(', ')}`,
    );
  const devices = devicesOf(line);
  const count = settings.number('Count') ?? devices;
  if (isOfGpus(line) && devices > 0 && count !== devices)
    throw lineError(line, `Count is ${count}, but File names ${devices}`, 'remove Count');
}

function isOfGpus({ settings }: ConfLine): boolean {
  return settings.get('Name')?.toLowerCase() === 'gpu';
}

/** MultipleFiles names the devices of a single GPU. */
function devicesOf(line: ConfLine): number {
  const { settings } = line;
  return settings.hasAny('MultipleFiles') ? 1 : listedNames(line, settings.hasAny('File') ? 'File' : 'Files').length;
}

/** Returns the value of `Gres=`, such as `gpu:a100:2`, for each of the `nodes` that has GPUs. Throws `batch.conf`. */
export function gpusByNode(lines: readonly ConfLine[], nodes: readonly string[]): ReadonlyMap<string, string> {
  const counts = new Map(nodes.map((node) => [node, new Map<string, number>()]));
  for (const line of lines) {
    const { settings } = line;
    const count = devicesOf(line);
    // slurmd ignores a GPU without any device.
    if (!isOfGpus(line) || count === 0) continue;
    const resource = settings.hasAny('Type') ? `gpu:${settings.get('Type')}` : 'gpu';
    for (const node of settings.hasAny('NodeName') ? listedNames(line, 'NodeName') : nodes) {
      const ofNode = counts.get(node);
      ofNode?.set(resource, (ofNode.get(resource) ?? 0) + count);
    }
  }
  const withGpus = [...counts].filter(([, ofNode]) => ofNode.size > 0);
  return new Map(withGpus.map(([node, ofNode]) => [node, [...ofNode].map((entry) => entry.join(':')).join(',')]));
}

/** Returns a message for each line whose resource no job can get on some of its nodes. Slurm says nothing of those. */
export function unheededGresLines(lines: readonly ConfLine[], ofNodes: NodeLines): readonly string[] {
  return lines.flatMap((line) => {
    const problem = missingResource(line, ofNodes);
    return problem === undefined ? [] : `batch/conf/${line.place}: ${problem}`;
  });
}

function missingResource(line: ConfLine, ofNodes: NodeLines): string | undefined {
  const named = listedNames(line, 'NodeName');
  const unknown = named.filter((name) => !ofNodes.has(name));
  if (unknown.length > 0) return `these nodes are not in the queue: ${foldNames(unknown)}`;
  const resource = line.settings.get('Name')?.toLowerCase();
  const has = (name: string): boolean =>
    (ofNodes.get(name)?.get('Gres') ?? '').split(',').some((each) => each.split(':')[0]?.toLowerCase() === resource);
  if (resource === undefined || (named.length > 0 ? named.every(has) : ofNodes.keys().some(has))) return undefined;
  return isOfGpus(line) && devicesOf(line) === 0
    ? 'a GPU needs its device, as in File=/dev/nvidia[0-1]'
    : `the nodes also need Gres=${resource}:COUNT in batch/conf/slurm.conf`;
}
