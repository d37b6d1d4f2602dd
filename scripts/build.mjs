// Bundles farm's programs into dist/. Run by `npm run build` and, through `prepare`, by `npm install`. Types are not
// checked, which takes twenty times as long and is left to `npm run types`.
// --if-changed does nothing if the build is newer than its sources.
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { compileC, librariesNotice } from './compile-c.mjs';
import { addKoffi, koffiArchitectures } from './koffi.mjs';
import { noticesOf } from './licences.mjs';
import { flag, readOptions } from './options.mjs';
import { isBuilt, outputOf, requireNode, top } from './ready.mjs';
import { requireBanner } from './require-banner.mjs';

const { values } = readOptions(import.meta.url, { metafile: flag, 'if-changed': flag });

// An older Node.js could not run the new build, so it keeps the one that it has.
requireNode();
waitForOtherBuilds();
// The build that this one has waited for may have done the work, and its caller now reads dist/.
if (values['if-changed'] && isBuilt()) process.exit(0);

// Importing esbuild only now lets --help work in a fresh clone.
const { build } = await import('esbuild');
// This comes first, so that a mistake in a feature leaves the last build as it is.
const { outlines, schemas } = outputOf('scripts/outlines.ts');
// biome-ignore lint/plugin/recursiveDeletion: only the build writes to dist/
rmSync(join(top, 'dist'), { recursive: true, force: true });

const common = /** @type {const} */ ({
  bundle: true,
  platform: 'node',
  format: 'esm',
  target: 'node26',
  logLevel: 'warning',
});
await build({
  ...common,
  entryPoints: [join(top, 'src/agent/main.ts')],
  outfile: join(top, 'dist/agent/farm-agent.mjs'),
});
// The tools are kept small, because every call of one loads them.
await build({
  ...common,
  minify: true,
  entryPoints: [join(top, 'src/agent/tools/main.ts')],
  outfile: join(top, 'dist/agent/farm-tools.mjs'),
});
// The files thread starts while a user waits, so it loads neither the ES module loader nor modules that it rarely needs.
const rareModules = ['child_process', 'net', 'readline', 'v8'].map((name) => `node:${name}`);
await build({
  ...common,
  format: 'cjs',
  minify: true,
  define: { 'import.meta.url': 'bundleUrl' },
  banner: {
    js: `const requireNow = require;
require = (name) => ${JSON.stringify(rareModules)}.includes(name)
  ? new Proxy({}, { get: (_, key) => requireNow(name)[key] })
  : requireNow(name);
const bundleUrl = require('node:url').pathToFileURL(__filename).href;`,
  },
  entryPoints: [join(top, 'src/agent/mfs/thread-main.ts')],
  outfile: join(top, 'dist/agent/farm-mfs.cjs'),
});
await build({
  ...common,
  format: 'cjs',
  target: 'node18',
  entryPoints: [join(top, 'src/migrations/files-relay.ts')],
  outfile: join(top, 'dist/agent/farm-files.cjs'),
});
copyFileSync(join(top, 'src/agent/tools/mosrun'), join(top, 'dist/agent/mosrun'));
const missing = compileC('deputy', join(top, 'dist/agent/farm-deputy'));
if (missing !== undefined) console.warn(`farm: without farm-deputy, only self-contained jobs migrate: ${missing}`);
const noLibrary = compileC('criu', join(top, 'dist/agent/farm-criu.so'), ['-O2', '-shared', '-fPIC', '-s']);
if (noLibrary !== undefined)
  console.warn(`farm: without farm-criu.so, CRIU 4.1 cannot save IP sockets on Linux 6.16 and later: ${noLibrary}`);
mkdirSync(join(top, 'dist/initramfs'));
const noPack = compileC('pack', join(top, 'dist/initramfs/farm-pack'));
if (noPack !== undefined) console.warn(`farm: without farm-pack, every node boots from the server alone: ${noPack}`);
// The server needs koffi for its own architecture, and the nodes for theirs.
addKoffi(
  join(top, 'dist/native'),
  koffiArchitectures().filter((name) => name === process.arch || name === 'x64'),
);
if (!koffiArchitectures().includes(process.arch))
  console.warn(`farm: koffi is not built for ${process.arch}, so this machine cannot serve shared paths`);

// Web UI assets, targeting browsers a few years old.
const page = await build({
  bundle: true,
  format: 'esm',
  target: ['chrome111', 'firefox115', 'safari16.4'],
  minify: true,
  logLevel: 'warning',
  metafile: true,
  absWorkingDir: join(top, 'src/web/browser'),
  outdir: join(top, 'dist/page/files'),
  loader: { '.html': 'copy', '.svg': 'copy' },
  entryPoints: [
    { in: 'main.tsx', out: 'page' },
    { in: 'page.css', out: 'page' },
    { in: 'index.html', out: 'index' },
    { in: 'icon.svg', out: 'icon' },
  ],
});

// bin/farm compares this with package.json. It is written before the program, which must never be without it.
mkdirSync(join(top, 'dist/cli'));
writeFileSync(join(top, 'dist/cli/version'), JSON.parse(readFileSync(join(top, 'package.json'), 'utf8')).version);
// The server's bundles stay one directory below dist/, because src/cli/package.ts locates the package root from there.
const server = /** @type {const} */ ({
  ...common,
  absWorkingDir: top,
  outdir: join(top, 'dist'),
  metafile: true,
  // Each process keeps its source in memory. Names stay, and lines are short, for stack traces.
  minifyWhitespace: true,
  lineLimit: 120,
});
// The command and the workers share one CommonJS file: src/cli/README.md#startup.
const programs = await build({
  ...server,
  entryPoints: { 'farm/programs': 'src/cli/programs.ts' },
  outExtension: { '.js': '.cjs' },
  format: 'cjs',
  define: { 'import.meta.url': 'bundleUrl' },
  banner: { js: "'use strict'; const bundleUrl = require('node:url').pathToFileURL(__filename).href;" },
  supported: {
    // V8 checks a literal with the flag v even in code that never runs, which takes 25 ms for one of string-width.
    'regexp-set-notation': false,
    // String.raw would show the escapes of `asAscii`.
    'template-literal': false,
  },
  write: false,
});
mkdirSync(join(top, 'dist/farm'));
for (const { path, text } of programs.outputFiles) writeFileSync(path, asAscii(text));
const others = await build({
  ...server,
  entryPoints: {
    'cli/main': 'src/cli/launcher.ts',
    'farm/worker': 'src/cli/launcher.ts',
    'server/nfs-process': 'src/server/nfs-process.ts',
    'lab/supervisor': 'src/lab/supervisor.ts',
    'lab/guest-relay': 'src/lab/guest-relay.ts',
  },
  banner: requireBanner,
  plugins: [
    {
      // Through the list of features, each NFS process would have all of farm in its memory.
      name: 'of the features, bundle only the trust policies',
      setup: (bundle) =>
        bundle.onResolve({ filter: /^\./ }, ({ kind, importer, path }) => {
          const isPart = kind === 'dynamic-import' && /\/src\/features\/[^/]+\/index\.ts$/.test(importer);
          return isPart && path !== './trust.ts' ? { path, external: true } : undefined;
        }),
    },
  ],
});
writeFileSync(join(top, 'dist/cli/outlines.json'), JSON.stringify(outlines));
const { reportWords } = await import('./report-words.ts');
writeFileSync(join(top, 'dist/cli/report-words.json'), JSON.stringify(reportWords()));

mkdirSync(join(top, 'dist/schemas'));
for (const { file, schema, gaps } of schemas) {
  writeFileSync(join(top, 'dist/schemas', file), JSON.stringify(schema));
  for (const gap of gaps) console.warn(`farm: ${gap}`);
}

const copied = [programs, others, page]
  .flatMap(({ metafile }) => Object.values(metafile.outputs))
  .flatMap(({ inputs }) =>
    Object.entries(inputs).flatMap(([file, { bytesInOutput }]) => (bytesInOutput > 0 ? [file] : [])),
  );
writeFileSync(join(top, 'dist/licences.txt'), noticesOf([...copied, 'node_modules/koffi/']) + librariesNotice);
if (values.metafile) writeFileSync(join(top, 'dist/meta.json'), JSON.stringify(programs.metafile));

/** Escapes the letters that esbuild leaves in regular expressions. One of them would double the file's size in V8. */
function asAscii(/** @type {string} */ code) {
  return code.replace(/[\u0080-\uffff]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}

/** Locks scripts/ (flock(2)) until this process ends. dist/ cannot carry the lock, since each build replaces it. */
function waitForOtherBuilds() {
  const lock = openSync(join(top, 'scripts'), 'r');
  const flock = (/** @type {string[]} */ ...options) =>
    spawnSync('flock', [...options, '3'], { stdio: ['ignore', 'ignore', 'inherit', lock] });
  let result = flock('--nonblock');
  if (result.status === 1) {
    console.warn('farm: waiting for another build in this directory');
    result = flock();
  }
  const { status, signal, error } = result;
  if (status !== 0)
    console.warn(`farm: flock failed (${error?.message ?? signal ?? status}), so start no other build meanwhile`);
}
