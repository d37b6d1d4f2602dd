// Observes both farms of the fixture: one whose server ended in order, and one whose server was killed.
//   node run.mjs CHECKOUT TOP OUT
// check.sh starts this program in namespaces of its own; TOP has the unpacked fixture.
import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { env, makeWorld } from './world.mjs';

const [checkout, top, out] = process.argv.slice(2);
const timed = (what) =>
  process.env.FARM_TIMES === undefined || console.error(`run ${(performance.now() / 1000).toFixed(1)} s ${what}`);
makeWorld();
timed('world');
const sh = (command, ...args) =>
  execFileSync('bash', ['-ec', command, 'bash', ...args], { stdio: ['ignore', 'inherit', 'inherit'] });
const observe = (directory, to, ...more) => {
  const { status } = spawnSync(
    process.execPath,
    [
      fileURLToPath(new URL('observe.mjs', import.meta.url)),
      checkout,
      join(top, directory),
      join(out, to),
      join(top, 'handles.json'),
      ...more,
    ],
    { env: { ...process.env, ...env }, stdio: 'inherit' },
  );
  if (status !== 0) process.exitCode = 1;
};
// The farm after a crash is the same farm directory with the state that SIGKILL left.
sh(
  'cp -a --sparse=always "$1/farm" "$1/after-crash" && rm -r "$1/after-crash/state" && cp -a --sparse=always "$1/killed" "$1/after-crash/state"',
  top,
);
// A shared path lies on a disk image, because file handles hold its inode numbers.
sh(
  'rm -r "$1/farm/shared/srv/data" && mkdir "$1/farm/shared/srv/data" && mount -o loop "$1/srv-data.ext4" "$1/farm/shared/srv/data"',
  top,
);
timed('copied');
observe('farm', 'stopped');
timed('first');
observe('after-crash', 'killed', 'killed');
timed('second');
sh('umount -l "$1/farm/shared/srv/data"', top); // lazily, because a server that did not end may still use the disk
timed('end');
