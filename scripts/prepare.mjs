// npm's `prepare`: compiles the program, also in a fresh clone, such as the one that `npm install -g git+URL` makes.
// For that command npm runs this twice: in an `npm install` that is meant to give the clone its build tools, and before
// it packs the clone. The first one inherits --global, so it installs no tools, and links the clone to where the
// package is to be unpacked: docs/decisions/packaging.md.
import { existsSync, lstatSync, mkdirSync, realpathSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { npmPackages, top } from './ready.mjs';

const { env } = process;
const isGlobal = env['npm_config_global'] === 'true' || env['npm_config_location'] === 'global';
const isNpmsClone = /\/_cacache\/tmp\/git-clone[^/]*\/$/.test(top);
const isFirstRun = env['_PACOTE_NO_PREPARE_'] !== undefined;

if (!(isGlobal && isNpmsClone && isFirstRun)) {
  if (isGlobal && isNpmsClone) removeLink();
  if (!existsSync(join(top, 'node_modules', 'esbuild'))) installTools();
  await import('./build.mjs');
}

/**
 * Puts the empty directory back that npm had made for the package: through the link it would unpack into the clone,
 * which it then removes.
 */
function removeLink() {
  const place = join(env['npm_config_global_prefix'] ?? '', 'lib', 'node_modules', 'farm');
  if (
    lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink() !== true ||
    realpathSync(place) !== realpathSync(top)
  )
    return;
  unlinkSync(place);
  mkdirSync(place);
}

/** Installs the packages of package-lock.json here, wherever the npm that runs this installs. */
function installTools() {
  Object.assign(env, {
    npm_config_global: 'false',
    npm_config_location: 'project',
    npm_config_prefix: top,
    npm_config_include: 'dev',
  });
  npmPackages();
}
