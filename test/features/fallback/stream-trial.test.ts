// Tests which failures of a streamed root the initramfs blames on the version, and so reports to the trial.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { imagesSource } from '../../../src/image/recipe.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

const hasBusybox = ['/bin/busybox', '/usr/bin/busybox'].some((path) => existsSync(path));

it.runIf(hasBusybox).each([
  ['the kernel has no driver nbd: No such file or directory', true],
  ['cannot make an NBD device: Invalid argument', true],
  ['cannot get /images/a/0123456789ab/root.squashfs from the server: Connection refused', false],
])('the error "%s" fails a trial: %s', (error, fails) => {
  const top = temporaryDirectory();
  mkdirSync(join(top, 'trial'));
  writeFileSync(join(top, 'farm-pack'), `#!/bin/sh\necho '${error}' >&2\nexit 1\n`, { mode: 0o755 });
  const functions = ['trial.sh', 'stream-root.sh']
    .map((name) => readFileSync(join(imagesSource, 'initramfs/init.d', name), 'utf8'))
    .join('')
    .replace(/\/run\/farm|\/bin(?=\/farm-pack)/g, top);
  const downloads = 'say() { :; }; fetch() { :; }; check_signature() { :; }';
  execFileSync('busybox', ['sh', '-c', `${functions}\n${downloads}\n! attach_stream`]);
  expect(existsSync(join(top, 'trial/failure'))).toBe(fails);
});
