// Tests how glibc resolves farm.yaml users through nss-systemd, with the rendered overlay mounted over /etc in a
// private namespace.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';

const top = fileURLToPath(new URL('../../..', import.meta.url));
const command = join(top, 'bin', 'farm');
const directory = mkdtempSync(join(tmpdir(), 'farm-accounts-'));
afterAll(() => rmSync(directory, { recursive: true }));

const hash = execFileSync('openssl', ['passwd', '-6', '-salt', 'farmfarm', 'correct horse'], {
  encoding: 'utf8',
}).trim();

const key = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAILCojYQ1Q7Q/NsHpIgSQdie6qdYoC34T0AWi2AHODrWM';

beforeAll(() => {
  execFileSync(command, [
    'init',
    directory,
    '--no-sealed',
    '--name',
    'lab',
    '--interface',
    'eth1',
    '--address',
    '10.11.0.1/24',
  ]);
  const file = join(directory, 'farm.yaml');
  const accounts = `users:
  zannx: { uid: 31001, full_name: Ann Example, groups: [zstudents, video], password: '${hash}' }
  zbobx: { uid: 31002, group: zstudents, shell: /bin/sh }
  zida.hbs: { uid: 31003, groups: [video], ssh_keys: ['${key}'] }
  zlocked: { uid: 31004, locked: true, password: '${hash}', ssh_keys: ['${key}'] }
  zpast: { uid: 31005, expires: 2020-01-01 }
  zlater: { uid: 31006, expires: 2100-01-01 }
groups: { zstudents: { gid: 32000 } }
`;
  writeFileSync(
    file,
    readFileSync(file, 'utf8').replace(
      /^nodes:.*$/m,
      `${accounts}nodes:\n  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 }`,
    ),
  );
  execFileSync(command, ['-C', directory, 'render', '--out', join(directory, 'out')]);
});

/** Returns the output of `script` with the rendered userdb in /etc and nss-systemd consulted after files. */
function runWithUserdb(script: string): string {
  const setup = /* sh */ `set -e
mount --make-rprivate /
mount -t tmpfs none /mnt
mkdir -p /mnt/up/userdb /mnt/work
for file in "$1"/etc/userdb/*; do
  name=\${file##*/}
  cp -P "$file" "/mnt/up/userdb/\${name%\\$\\$CLIENT\\$\\$}"
done
printf 'passwd: files systemd\\ngroup: files systemd\\nshadow: files systemd\\n' > /mnt/up/nsswitch.conf
mount -t overlay none -o lowerdir=/etc,upperdir=/mnt/up,workdir=/mnt/work /etc
mount -t tmpfs none /run
`;
  const { stdout, stderr } = spawnSync(
    'unshare',
    ['-m', 'sh', '-c', `${setup}${script}`, 'sh', join(directory, 'out')],
    { encoding: 'utf8', timeout: 30_000 },
  );
  expect(stderr).toBe('');
  return stdout;
}

it('resolves users and groups by name and id', () => {
  expect(
    runWithUserdb('getent passwd zannx 31002; getent group zannx 32000'),
  ).toBe(`zannx:x:31001:31001:Ann Example:/home/zannx:/bin/bash
zbobx:x:31002:32000:zbobx:/home/zbobx:/bin/sh
zannx:x:31001:
zstudents:x:32000:zannx
`);
});

it('lists a user in both farm and image groups', () => {
  expect(runWithUserdb('id -Gn zannx; id -gn zbobx')).toBe('zannx video zstudents\nzstudents\n');
});

it('has the password where set, and allows no login without one', () => {
  expect(runWithUserdb('getent shadow zannx')).toContain(`zannx:${hash}:`);
  expect(runWithUserdb('getent shadow zbobx || echo none')).toMatch(/^(none|zbobx:[!*]+.*)\n$/);
});

it("resolves a login with a dot, and withholds a locked account's keys from nodes", () => {
  expect(runWithUserdb('id -Gn zida.hbs; id -un 31003')).toBe('zida.hbs video\nzida.hbs\n');
  expect(readdirSync(join(directory, 'out/etc/ssh/authorized_keys.d'))).toEqual(['zida.hbs$$CLIENT$$']);
});

it('gives PAM the account expiry date, and none for an account without a password', () => {
  expect(runWithUserdb('getent shadow zlocked zpast zlater zida.hbs | cut -d: -f1,8')).toBe(
    'zlocked:1\nzpast:18262\nzlater:47482\nzida.hbs:\n',
  );
  expect(runWithUserdb('getent shadow zlocked')).not.toContain(hash);
});

it('shows the password only to root', () => {
  expect(runWithUserdb('setpriv --reuid 65534 --clear-groups getent shadow zannx || echo no').includes(hash)).toBe(
    false,
  );
});
