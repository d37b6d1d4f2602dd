// Lets a script use farm's TypeScript by bundling it in memory, since Node.js cannot import the text files that it embeds.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { top } from './ready.mjs';

/** CommonJS packages call `require`, which an ES module bundle lacks. */
export const requireBanner = {
  js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);",
};

/**
 * Imports a TypeScript module, given its path from the top of the checkout.
 * @param {string} path
 */
export async function importSource(path) {
  // A fresh clone has no esbuild yet when this file is loaded.
  const { build } = await import('esbuild');
  // src/cli/package.ts looks for the package root two directories above its bundle.
  const url = JSON.stringify(pathToFileURL(join(top, 'dist/cli/main.js')));
  const { outputFiles } = await build({
    entryPoints: [join(top, path)],
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    banner: { js: `import.meta.url = ${url}; ${requireBanner.js}` },
    // Stack traces would otherwise quote the whole data URL.
    footer: { js: `//# sourceURL=${path}` },
    write: false,
    logLevel: 'warning',
  });
  const code = Buffer.concat(outputFiles.map(({ contents }) => contents));
  return import(`data:text/javascript;base64,${code.toString('base64')}`);
}
