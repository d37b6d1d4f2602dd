// Tests that the watcher of a trial outlives switch_root, with busybox as PID 1 of new namespaces. A script stands in for
// trial-watch, which would reset this machine.
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { imagesSource } from '../../../../src/image/recipe.ts';
import { temporaryDirectory } from '../../../vfs/fixtures.ts';

/** Makes a tmpfs the root, as the kernel does with an initramfs. */
const kernel = /* sh */ `set -e
mount -t tmpfs tmpfs "$1/root"
cd "$1/root"
mkdir bin dev newroot proc run sys tmp
cp -r ../etc ../init .
cp /bin/busybox bin
chroot . /bin/busybox --install -s /bin
mount --move . /
exec chroot . /bin/sh /init`;

const startTrial = /^start_trial\(\) \{$.*?^\}$/ms.exec(
  readFileSync(join(imagesSource, 'initramfs/init.d/trial.sh'), 'utf8'),
)?.[0];

const init = /* sh */ `set -e
mount -t proc proc /proc
for directory in dev run sys newroot; do mount -t tmpfs tmpfs /$directory; done
mknod /dev/null c 1 3
mkfifo /run/question /run/answer
mkdir /run/farm
export trial=small/0123456789ab,120
say() { echo "$1"; }
${startTrial}
start_trial
cp -a /bin /newroot
for directory in dev proc sys run; do mkdir /newroot/$directory && mount --move /$directory /newroot/$directory; done
exec switch_root /newroot /bin/sh -c 'echo asked >/run/question; timeout 20 cat /run/answer'`;

const watcher = /* sh */ `read -r question </run/question
echo "$question $* $(cd /etc && echo *) $(ls -d /proc/1)" >/run/answer`;

it("the watcher has its programs, /proc and the node's /run after switch_root", () => {
  const top = temporaryDirectory();
  for (const directory of ['root', 'etc']) mkdirSync(join(top, directory));
  for (const name of ['trial-start', 'report-stage'])
    cpSync(join(imagesSource, 'initramfs', name), join(top, 'etc', name));
  writeFileSync(join(top, 'etc/trial-watch'), watcher);
  writeFileSync(join(top, 'init'), init);
  const namespaces = ['--mount', '--propagation', 'private', '--pid', '--fork', '--kill-child'];
  const output = execFileSync('unshare', [...namespaces, 'busybox', 'sh', '-c', kernel, 'sh', top], {
    encoding: 'utf8',
    timeout: 30_000,
  });
  expect(output).toBe('asked small/0123456789ab 120 report-stage trial-watch /proc/1\n');
});
