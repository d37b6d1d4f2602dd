// Biome plugin that enforces the layering of src/: a file imports only from its own part and lower ones.
// @ts-expect-error Biome itself provides this module, when it loads a plugin.
import { ast, defineRule, registerDiagnostic } from '@biomejs/runtime/plugin';

/** The parts of src/, lowest first. Biome's rule `noImportCycles` keeps order inside a part. */
const order = [
  'base',
  'deputy',
  'vfs',
  'templating',
  'protocols',
  'cluster',
  'power',
  'lab',
  'boot',
  'image',
  'agent',
  'config',
  'overlays',
  'image-store',
  'nodes',
  'doctor',
  'roots',
  'conflicts',
  'users',
  'host',
  'web',
  'report',
  'migrations',
  'server',
  'cli',
  'features',
];

/** These programs read the list of features, and pass it down. */
const entryPoints = ['cli/main.ts', 'host/workers/worker.ts', 'server/nfs-process.ts'];

/** A feature imports no other, except those that it needs. @type {Record<string, string[]>} */
const neededFeatures = {
  offline: ['school'],
  exams: ['offline', 'school'],
  sealed: ['sssd'],
  slurm: ['sssd'],
  standby: ['backup'],
  ha: ['standby', 'backup'],
};

export const layers = defineRule({
  query: ast('JS_MODULE_SOURCE'),
  run(node, { filePath }) {
    // Biome's interpreter is slow at regular expressions, and this runs for every import.
    const file = `/${filePath}`.split('/src/').at(-1);
    const specifier = node.text.trim().slice(1, -1);
    if (!specifier.startsWith('.')) return;
    // package.json is outside src/ and imports nothing.
    if (specifier.endsWith('/package.json')) return;
    const error = importError(file, resolved(file, specifier));
    if (error !== undefined) registerDiagnostic(node, 'error', error);
  },
});

/** Returns why `file` may not import `target`. Both paths are relative to src/. */
function importError(file, target) {
  if (file === 'features/index.ts') return undefined;
  // The entry point of the browser's program passes down what features add to it.
  if (file === 'web/browser/main.tsx' && /^features\/[^/]+\/browser\/index\.tsx$/.test(target)) return undefined;
  if (target === 'features/index.ts')
    return entryPoints.includes(file)
      ? undefined
      : 'Only the entry points read the list of features. They pass it down.';
  return featureImportError(file, target) ?? jobKindImportError(file, target) ?? orderError(file, target);
}

/** Returns why `file` may not import `target`, if that is in a higher part, or in the agent. */
function orderError(file, target) {
  const here = partOf(file);
  const there = partOf(target);
  if (there === 'agent' && here !== 'agent')
    return 'Only src/agent may import src/agent. Move shared code to src/cluster.';
  if (order.indexOf(there) <= order.indexOf(here)) return undefined;
  return `src/${there} is not a layer below src/${here}: scripts/layers.mjs has the order. Reverse the import, or pass in a callback.`;
}

/** Returns why `file` may not import `target`, if that would tie the agent or adoption to self-contained jobs. */
function jobKindImportError(file, target) {
  const kind = 'agent/jobs/self-contained/';
  if (file === 'agent/jobs/kinds.ts' && target === `${kind}kind.ts`) return undefined;
  if (!file.startsWith(kind) && target.startsWith(kind))
    return 'Only src/agent/jobs/kinds.ts imports self-contained jobs, so that the agent compiles without them. Use a hook of src/agent/jobs/job-kind.ts, or move the code.';
  // The checkpoint of an ordinary job is made from adopted processes, and restored as a self-contained job.
  const mayUseAdoption = !file.startsWith(kind) || file.startsWith(`${kind}ordinary-checkpoints/`);
  if (mayUseAdoption || !target.startsWith('agent/jobs/adoption/')) return undefined;
  return 'Self-contained jobs import nothing of adoption. Join the two through src/agent/jobs/job-kind.ts.';
}

/** Returns why `file` may not import `target`, if that belongs to a feature. */
function featureImportError(file, target) {
  const [own, other] = [file, target].map((path) => (path.startsWith('features/') ? path.split('/')[1] : undefined));
  if (other === undefined || other === own) return undefined;
  if (own === undefined)
    return `The core imports no feature, and this file is in ${other}. Use a hook of src/feature.ts, or move the code.`;
  if (neededFeatures[own]?.includes(other)) return undefined;
  return `The feature ${own} does not need ${other}: scripts/layers.mjs lists which feature needs which.`;
}

/**
 * Returns the layer of `path`. The interface of features names the CLI's types, and the commands about conflicts use
 * its helpers, so both count as `cli`.
 */
function partOf(path) {
  const part = path === 'feature.ts' || path.startsWith('conflicts/commands/') ? 'cli' : path.split('/')[0];
  if (!order.includes(part)) throw new Error(`scripts/layers.mjs does not say where src/${part} belongs`);
  return part;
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
