// Limits what latency-sensitive commands load (src/cli/README.md#startup): one import can pull in the farm.yaml schema
// and a parser.
import { build } from 'esbuild';
import { expect, it } from 'vitest';
import { top } from '../reference/logged.ts';

const { metafile } = await build({
  absWorkingDir: top,
  entryPoints: ['src/cli/main.ts', 'src/server/nfs-process.ts'],
  bundle: true,
  platform: 'node',
  format: 'esm',
  splitting: true,
  outdir: 'dist',
  write: false,
  metafile: true,
});

/** Returns all files that `entries` import, excluding those that farm's code loads later, by `import()` or `require()`. */
function loadedBy(entries: readonly string[]): readonly string[] {
  const found = new Set(entries);
  for (const file of found) {
    for (const { path, kind, external } of metafile.inputs[file]?.imports ?? [])
      if ((kind === 'import-statement' || (kind === 'require-call' && !file.startsWith('src/'))) && external !== true)
        found.add(path);
  }
  return [...found];
}

/** Names the packages among `files`. zod/mini counts as a package of its own, since it loads much faster than zod. */
function packagesIn(files: readonly string[]): readonly string[] {
  const names = files.flatMap((file) => /^node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(file)?.[1] ?? []);
  const zod = files.some((file) => file.startsWith('node_modules/zod/v4/classic/')) ? 'zod' : 'zod/mini';
  return [...new Set(names)].map((name) => (name === 'zod' ? zod : name)).sort();
}

it.each([
  ['farm --version and farm --help', ['commander'], []],
  ['the Tab key', ['commander'], ['src/cli/help/completion.ts']],
  [
    'farm status, if the server answers,',
    ['commander', 'zod/mini'],
    ['src/cli/nodes/status.ts', 'src/features/sealed/status-text.ts'],
  ],
  [
    'farm node list',
    ['commander', 'diff', 'handlebars', 'lru-cache', 'source-map', 'yaml', 'zod'],
    ['src/cli/nodes/node.ts'],
  ],
  [
    'farm user list',
    ['commander', 'diff', 'handlebars', 'lru-cache', 'source-map', 'yaml', 'zod'],
    ['src/cli/users/user.ts', 'src/features/school/commands/import.ts'],
  ],
])('%s loads only %j', (_, packages, command) => {
  expect(packagesIn(loadedBy(['src/cli/main.ts', ...command]))).toEqual(packages);
});

it('an NFS process loads no package but lru-cache and zod/mini, and no HTTP server, which would take memory in each', () => {
  const files = loadedBy(['src/server/nfs-process.ts', 'src/features/sealed/trust.ts']);
  expect(files).toContain('src/protocols/nfs/server.ts');
  expect(packagesIn(files)).toEqual(['lru-cache', 'zod/mini']);
  expect(files.filter((file) => file.startsWith('src/boot/http/'))).toEqual([]);
});
