// Biome plugin that enforces the layering of src/: a file imports only from its own directory and lower layers.
// @ts-expect-error Biome itself provides this module, when it loads a plugin.
import { ast, defineRule, registerDiagnostic } from '@biomejs/runtime/plugin';

/**
 * Directories, lowest layer first. Those on one line may not import each other. A listed file counts as its own
 * directory.
 */
const levels = [
  ['helpers'],
  ['base'],
  ['base/network', 'tree/tags', 'cluster/map', 'lab'],
  ['tree', 'protocols/rpc', 'protocols/dhcp', 'protocols/ndp', 'protocols/ntp', 'protocols/tftp', 'cluster'],
  ['tree/private', 'overlay', 'protocols/rpc/portmap', 'protocols/dhcp/leases', 'cluster/balancing'],
  ['tree/disk', 'tree/updates', 'protocols/nfs', 'boot', 'image/formats'],
  ['protocols/nfs/operations', 'image'],
  ['protocols/nfs/v2', 'protocols/nfs/v3', 'image/root', 'image/apt'],
  ['protocols/nfs/mount.ts', 'image/boot', 'image/oci'],
  ['image/fitting'],
  ['protocols/nfs/server.ts', 'image/making'],
  ['protocols/nlm', 'cluster/messages'],
  ['cluster/link', 'cluster/formats', 'cluster/member-reports.ts', 'power'],
  ['agent/sealed'],
  ['agent/mfs'],
  ['agent/hpc', 'agent/settings'],
  ['agent/machine', 'agent/membership'],
  ['agent/jobs/node'],
  ['agent/jobs/proc'],
  ['agent/jobs/mosrun', 'agent/jobs/notices'],
  ['agent/jobs/adoption', 'agent/jobs/self-contained/job'],
  ['agent/jobs/self-contained/locks', 'agent/jobs/self-contained/streams'],
  ['agent/jobs/self-contained/criu'],
  ['agent/jobs/self-contained/home', 'agent/jobs/self-contained/migration'],
  ['agent/jobs/self-contained/checkpoints'],
  ['agent/jobs/balancing', 'agent/jobs/ordinary-checkpoints'],
  ['agent', 'farm/config'],
  ['farm/edit', 'farm/disks'],
  ['farm/managed'],
  ['farm/published', 'farm/import'],
  ['farm/machines'],
  ['farm/images'],
  ['farm/roots', 'farm/explain'],
  ['farm/users', 'farm/conflicts'],
  ['farm'],
  ['page', 'report'],
  ['page/api', 'page/browser'],
  ['page/page.ts'],
  ['server'],
  ['cli/help/command-list.ts'],
  ['feature.ts'],
  ['cli'],
  ['cli/nodes', 'cli/users', 'cli/images', 'cli/files', 'cli/server', 'cli/lab', 'cli/help'],
  ['cli/core-commands.ts'],
  ['cli/commands.ts'],
  ['features'],
  ['features/index.ts'],
  // Only the entry points know the list of features. They pass it down.
  ['cli/main.ts', 'farm/worker.ts', 'server/nfs-process.ts'],
];

/** A feature imports no other, except those that it needs. @type {Record<string, string[]>} */
const neededFeatures = { slurm: ['sssd'], standby: ['backup'], ha: ['standby', 'backup'] };

const levelOf = new Map(
  levels.flatMap((layers, level) => layers.map((layer) => /** @type {const} */ ([layer, level]))),
);

export const layers = defineRule({
  query: ast('JS_MODULE_SOURCE'),
  run(node, { filePath }) {
    const [, file] = /(?:^|.*\/)src\/(.+)$/.exec(filePath) ?? [];
    const specifier = node.text.replace(/^\s*['"]|['"]\s*$/g, '');
    if (file === undefined || !specifier.startsWith('.')) return;
    // package.json is outside src/ and imports nothing.
    if (specifier.endsWith('/package.json')) return;
    const target = resolved(file, specifier);
    const [here, there] = [layerOf(file), layerOf(target)];
    const featureError = here === 'features/index.ts' ? undefined : featureImportError(file, target);
    if (featureError !== undefined) {
      registerDiagnostic(node, 'error', featureError);
      return;
    }
    if (there.startsWith('agent') && !here.startsWith('agent')) {
      registerDiagnostic(node, 'error', 'Only src/agent may import src/agent. Move shared code to src/cluster.');
      return;
    }
    if (there === 'agent/jobs/adoption' && here.startsWith('agent/jobs/self-contained')) {
      registerDiagnostic(node, 'error', 'Self-contained jobs may not import adoption. Join the two in a higher layer.');
      return;
    }
    if (here === there || Number(levelOf.get(there)) < Number(levelOf.get(here))) return;
    const message = `src/${there} is not a layer below src/${here}: scripts/layers.mjs has the order. Reverse the import, or pass in a callback.`;
    registerDiagnostic(node, 'error', message);
  },
});

/** Returns why `file` may not import `target`, if that belongs to a feature. */
function featureImportError(file, target) {
  const [own, other] = [file, target].map((path) => /^features\/([^/]+)\//.exec(path)?.[1]);
  if (other === undefined || other === own) return undefined;
  if (own === undefined)
    return `The core imports no feature, and this file is in ${other}. Use a hook of src/feature.ts, or move the code.`;
  if (neededFeatures[own]?.includes(other)) return undefined;
  return `The feature ${own} does not need ${other}: scripts/layers.mjs lists which feature needs which.`;
}

/** Returns the longest entry containing `path`. Every top-level directory of src/ has one. */
function layerOf(path) {
  let layer = path;
  while (!levelOf.has(layer)) {
    if (!layer.includes('/')) throw new Error(`scripts/layers.mjs does not say where src/${layer} belongs`);
    layer = layer.slice(0, layer.lastIndexOf('/'));
  }
  return layer;
}

/** Resolves the `specifier` of an import in `file` to a path below src/. */
function resolved(file, specifier) {
  const parts = file.split('/').slice(0, -1);
  for (const part of specifier.split('/')) {
    if (part === '..') parts.pop();
    else if (part !== '.') parts.push(part);
  }
  return parts.join('/');
}
