// Counts the GPUs that an administrator's gres.conf(5) declares, for the node lines of slurm.conf. Pure.
import { type ConfLine, listedNames } from './conf-lines.ts';

/** Returns the value of `Gres=`, such as `gpu:a100:2`, for each of the `nodes` that has GPUs. Throws `batch.conf`. */
export function gpusByNode(lines: readonly ConfLine[], nodes: readonly string[]): ReadonlyMap<string, string> {
  const counts = new Map(nodes.map((node) => [node, new Map<string, number>()]));
  for (const line of lines) {
    const { settings } = line;
    // MultipleFiles names the devices of a single GPU. slurmd ignores a GPU without any device.
    const count = settings.hasAny('MultipleFiles') ? 1 : listedNames(line, 'File').length;
    if (settings.get('Name')?.toLowerCase() !== 'gpu' || count === 0) continue;
    const resource = settings.hasAny('Type') ? `gpu:${settings.get('Type')}` : 'gpu';
    for (const node of settings.hasAny('NodeName') ? listedNames(line, 'NodeName') : nodes) {
      const ofNode = counts.get(node);
      ofNode?.set(resource, (ofNode.get(resource) ?? 0) + count);
    }
  }
  const withGpus = [...counts].filter(([, ofNode]) => ofNode.size > 0);
  return new Map(withGpus.map(([node, ofNode]) => [node, [...ofNode].map((entry) => entry.join(':')).join(',')]));
}
