// An esbuild plugin that gives zod/mini a copy of zod's core for itself.
// Both flavours of zod import the same core files, and esbuild never splits a file between chunks. Without this plugin,
// `farm status` and each NFS process would load every validator that the schema of farm.yaml uses, which takes
// 0.4 MB of heap in each.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

/** esbuild takes a path with another suffix for another module. */
const suffix = '?mini';

/** @type {import('esbuild').Plugin} */
export const separateZodMini = {
  name: 'separate zod/mini',
  setup(build) {
    const entry = fileURLToPath(import.meta.resolve('zod/mini'));
    build.onResolve({ filter: /^zod\/mini$/ }, () => ({ path: entry, suffix, sideEffects: false }));
    // Marks each file of the copy, so that what it imports is copied too.
    build.onLoad({ filter: /node_modules\/zod\// }, (file) =>
      file.suffix === suffix ? { contents: readFileSync(file.path), pluginData: suffix } : undefined,
    );
    build.onResolve({ filter: /^\..*\.js$/ }, ({ path, pluginData, resolveDir }) =>
      pluginData === suffix ? { path: join(resolveDir, path), suffix, sideEffects: false } : undefined,
    );
  },
};
