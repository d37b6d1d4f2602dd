// Bundles a TypeScript program of bench/ with what it uses of src/, because Node.js 20 cannot run TypeScript.
import { join } from 'node:path';
import { build } from 'esbuild';
import { top } from '../scripts/ready.mjs';

/** Packages of CommonJS call `require`, which a bundle of ES modules does not have. */
const banner = {
  js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);",
};

/**
 * Bundles `bench/ENTRY.ts` into a file in .farm/bench/, and returns the path of that file. src/cli/package.ts finds the
 * package's own files two folders above. With `whole` the bundle contains the npm packages too, so that it runs
 * anywhere.
 * @param {string} entry
 */
export async function bundle(entry, { whole = false } = {}) {
  const outfile = join(top, '.farm', 'bench', `${entry.replaceAll(/^[./]+|\//g, '-').replace(/^-/, '')}.mjs`);
  await build({
    entryPoints: [join(top, 'bench', `${entry}.ts`)],
    outfile,
    bundle: true,
    packages: whole ? 'bundle' : 'external',
    platform: 'node',
    format: 'esm',
    target: 'node18', // nodes of Debian 12 have it
    banner,
    logLevel: 'error',
  });
  return outfile;
}
