// npm run manual: builds the manual as a site with a search, in manual/. farm serve shows that directory at /manual/.
// A broken link or anchor fails the build, and so does a page that docs/index.md does not list.
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { buildManual } from './manual/build.mjs';
import { readOptions } from './options.mjs';
import { debianPackages, manualPackages, npmPackages, top } from './ready.mjs';

readOptions(import.meta.url, {});
debianPackages(manualPackages);
npmPackages();

const site = join(top, 'manual');

/** @param {string} name */
function removeWork(name) {
  // biome-ignore lint/plugin/recursiveDeletion: only this script gives that name, and only it writes to manual/
  rmSync(join(top, name), { recursive: true });
}

// A run that was interrupted has left its directory, which is named after its pid.
for (const name of readdirSync(top)) {
  const [, pid] = /^\.manual-build-(\d+)$/.exec(name) ?? [];
  if (pid !== undefined && (Number(pid) === process.pid || !existsSync(`/proc/${pid}`))) removeWork(name);
}

// A running server goes on showing the last site until the new one is whole. That is built beside the last, since
// .farm/ may be on another disk, from which it could not be renamed.
const work = `.manual-build-${process.pid}`;
mkdirSync(join(top, work));
try {
  if (buildManual(join(top, work, 'new'))) {
    if (existsSync(site)) renameSync(site, join(top, work, 'old'));
    renameSync(join(top, work, 'new'), site);
    console.log(join(site, 'index.html'));
  } else {
    console.error(`mkdocs has failed for the reason above, so ${site} is as it was`);
    process.exitCode = 1;
  }
} finally {
  removeWork(work);
}
