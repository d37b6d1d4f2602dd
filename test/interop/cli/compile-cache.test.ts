// Tests where the command keeps its compiled code. Whoever can write there can run code as the user.
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, globSync, mkdirSync, mkdtempDisposableSync, readdirSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { command } from '../../support/farm-under-test.ts';

/** Runs `farm --version` twice with `top` as /var/cache. Returns what Node.js says about the cache the second time. */
function startTwice(top: string, uid: number, mountOptions = 'rw'): string {
  for (const name of ['home', 'tmp']) mkdirSync(join(top, name));
  const script = /* sh */ `mount --bind -o "$1" "$2" /var/cache; shift 2; umask 0
    "$@" --version; NODE_DEBUG_NATIVE=COMPILE_CACHE "$@" --version 2>&1`;
  const farm = ['unshare', `--map-user=${uid}`, process.execPath, command];
  const env = { PATH: process.env['PATH'], HOME: join(top, 'home'), TMPDIR: join(top, 'tmp') };
  return execFileSync('unshare', ['--mount', 'sh', '-ec', script, 'sh', mountOptions, top, ...farm], {
    env,
    encoding: 'utf8',
  });
}

const cachesIn = (top: string): readonly string[] => globSync(['farm', 'home/.cache/*', 'tmp/*'], { cwd: top });

it.each([
  [0, 'farm'],
  [1000, 'home/.cache/farm'],
])('uid %i starts from a cache that nobody else can write, whatever its umask', (uid, cache) => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'farm-cache-'));
  expect(startTwice(top.path, uid)).toMatch(/programs\.cjs was accepted/);
  expect(cachesIn(top.path)).toEqual([cache]);
  expect(statSync(join(top.path, cache)).mode & 0o777).toBe(0o700);
});

it('starts where it cannot make the cache', () => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'farm-cache-'));
  expect(startTwice(top.path, 0, 'ro').match(/^\d+\.\d+\.\d+$/gm)).toHaveLength(2);
  expect(cachesIn(top.path)).toEqual([]);
});

it.each([
  { who: 'a service with capabilities', home: '.', owner: 0, options: ['--keep-caps'] },
  { who: 'a user without a home', home: 'missing', owner: 0, options: [] },
  { who: "a user whose HOME is somebody else's, as /tmp is", home: '.', owner: 2001, options: [] },
])('$who gets no cache', ({ home, owner, options }) => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'farm-cache-'));
  chmodSync(top.path, 0o777);
  // In the namespace, uid 1000 owns what root owns here.
  chownSync(top.path, owner, 0);
  const env = { PATH: process.env['PATH'], HOME: join(top.path, home) };
  const args = ['--map-user=1000', ...options, process.execPath, command, '--version'];
  expect(execFileSync('unshare', args, { env, encoding: 'utf8' })).toMatch(/^\d+\.\d+\.\d+$/m);
  expect(readdirSync(top.path)).toEqual([]);
});
