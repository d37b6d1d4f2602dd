// Tests the program that makes users' stores for Podman, and the NFS version with which the real mount.nfs begins.
import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';

const templates = fileURLToPath(new URL('../../../templates/root', import.meta.url));

/** Runs a script with an /etc, /run and /mnt of its own, and without a network. */
function onNode(script: string): string {
  const setup = /* sh */ `
    mount -t tmpfs tmpfs /run
    mkdir /run/upper /run/work
    mount -t overlay -o lowerdir=/etc,upperdir=/run/upper,workdir=/run/work overlay /etc
    mount -t tmpfs -o mode=1777 tmpfs /mnt
    ip link set lo up
    templates=$0
    export templates`;
  const args = ['--mount', '--net', 'sh', '-ec', `${setup}\n${script}`, templates];
  return execFileSync('unshare', args, { encoding: 'utf8' }).trim();
}

function storesAfter(before: string, call = '"$stores" 1001'): string {
  return onNode(`
    mkdir -p /etc/containers /etc/userdb
    echo 'rootless_storage_path = "/mnt/farm-containers/$UID"' >/etc/containers/storage.conf
    stores=$templates/usr/lib/farm/container-stores
    by() { uid=$1; shift; setpriv --reuid "$uid" --regid "$uid" --clear-groups "$@"; }
    ${before}
    ${call}
    ! by 1002 mkdir /mnt/farm-containers/1003 2>/dev/null || echo 'others can make stores'
    stat -c '%n %u %a' "$(realpath /mnt/farm-containers/1001)"`);
}

it.each([
  ['on an empty disk', ''],
  ["although another user has made the stores' directory", 'by 1002 mkdir -p /mnt/farm-containers/1001'],
  ['although another user has made a link there', 'by 1002 ln -s /run /mnt/farm-containers'],
  ['although another user has made one beside that directory', 'by 1002 mkdir /mnt/containers-1001'],
  [
    'after another user has taken the place of the one beside that directory',
    'by 1001 mkdir /mnt/containers-1001; "$stores" 1001; rmdir /mnt/containers-1001; by 1002 mkdir /mnt/containers-1001',
  ],
])('a user gets a store of her own %s', (_, before) => {
  expect(storesAfter(before)).toBe('/mnt/farm-containers/1001 1001 700');
});

it.each([
  ['at the boot', 'touch /etc/userdb/ann.user /etc/userdb/1001.user; "$stores" --all'],
  ["before Slurm's job", 'SLURM_JOB_UID=1001 "$stores"'],
])('a store is made %s', (_, call) => {
  expect(storesAfter('', call)).toBe('/mnt/farm-containers/1001 1001 700');
});

it('a user keeps the store that she has beside that directory', () => {
  expect(storesAfter('by 1001 mkdir -m 0700 /mnt/containers-1001')).toBe('/mnt/containers-1001 1001 700');
});

it('a user keeps the store that Podman has made for her before root could', () => {
  const before = `by 1001 sh -c 'umask 077; mkdir -p /mnt/farm-containers/1001/volumes'`;
  expect(storesAfter(before, '"$stores" 1002; ls /mnt/farm-containers/1001')).toBe(
    'volumes\n/mnt/farm-containers/1001 1001 700',
  );
});

it.each([
  ['rw', '4.1'],
  ['vers=4', '4.1'],
  ['vers=4.2', '4.2'],
])('a mount with the option %s begins with NFS %s', (option, version) => {
  const tried = onNode(`
    cp -r "$templates/etc/nfsmount.conf.d" /etc/
    mount.nfs 127.0.0.1:/data /mnt -f -v -o ${option}`);
  expect(/trying text-based options '(.*)'/.exec(tried)?.[1]?.replace(',minorversion=', '.')).toContain(
    `vers=${version}`,
  );
});
