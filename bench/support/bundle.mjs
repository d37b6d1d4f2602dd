// Bundles a TypeScript benchmark and its imports from src/, because Node.js cannot import the text files that they embed.
import { cpSync, existsSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../../scripts/ready.mjs';
import { requireBanner } from '../../scripts/require-banner.mjs';

/**
 * Bundles `bench/ENTRY.ts` into .farm/bench/ and returns the path. src/cli/package.ts expects the package root two
 * directories up. With `whole`, npm packages are bundled too, so the result runs anywhere.
 * @param {string} entry
 */
export async function bundle(entry, { whole = false } = {}) {
  const outfile = join(top, '.farm', 'bench', `${entry.replaceAll(/^[./]+|\//g, '-').replace(/^-/, '')}.mjs`);
  // A fresh clone has no esbuild yet when this file is loaded.
  const { build } = await import('esbuild');
  const source = join(top, 'bench', `${entry}.ts`);
  const options = /** @type {const} */ ({
    absWorkingDir: top,
    outfile,
    bundle: true,
    packages: whole ? 'bundle' : 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    banner: requireBanner,
    logLevel: 'error',
  });
  const { metafile } = await build({ ...options, entryPoints: [source], metafile: true });
  // Only a program that reads farm.yaml gets the features, which would add to the memory of the others.
  if (Object.values(metafile.outputs).some(({ inputs }) => inputs['src/config/features.ts']?.bytesInOutput)) {
    const contents = `import './test/support/features.ts'; export * from ${JSON.stringify(source)};`;
    await build({ ...options, stdin: { contents, resolveDir: top } });
  }
  // The bundles look for the native module there, as those in dist/ do.
  const native = join(top, '.farm', 'native');
  if (!existsSync(native) && existsSync(join(top, 'dist/native')))
    cpSync(join(top, 'dist/native'), native, { recursive: true });
  return outfile;
}
