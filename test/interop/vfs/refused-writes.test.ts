// Tests node commands on unwritable storage: a clear error, exit status 2, an unchanged farm.yaml and no leftover
// files.
import { execFileSync, spawnSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const command = join(fileURLToPath(new URL('../../..', import.meta.url)), 'bin', 'farm');
const scratch = mkdtempSync(join(tmpdir(), 'farm-refused-'));
const directory = join(scratch, 'lab');
afterAll(() => rmSync(scratch, { recursive: true }));
beforeAll(() => {
  chmodSync(scratch, 0o755);
  execFileSync(command, ['init', directory, '--no-sealed', '--interface', 'eth1', '--address', '10.11.0.1/24']);
  execFileSync(command, ['-C', directory, 'add-node', '52:54:00:00:00:01', '52:54:00:00:00:02']);
  mkdirSync(join(directory, 'state/private/n1'), { recursive: true });
});

const orders: readonly (readonly string[])[] = [
  ['add-node', '52:54:00:00:00:03'],
  ['node', 'set', 'n1', 'profile=default'],
  ['node', 'rename', 'n1', 'm1'],
  ['node', 'remove', 'n2'],
  ['private', 'wipe', 'n1', '--yes'],
  ['render', '--out', join(directory, 'out')],
  ['init', join(directory, 'second'), '--interface', 'eth2', '--address', '10.12.0.1/24'],
];

/** All names below the farm and the text of farm.yaml. */
function farmSnapshot(): readonly string[] {
  return [
    ...readdirSync(directory, { recursive: true, encoding: 'utf8' })
      .filter((name) => !name.includes('ssh-host-keys'))
      .sort(),
    readFileSync(join(directory, 'farm.yaml'), 'utf8'),
  ];
}

/** Runs farm with arguments `words` under the wrapper `as`, after running `setup` in a private mount namespace. */
function refused(setup: string, as: readonly string[], words: readonly string[]): string {
  const before = farmSnapshot();
  const given = [
    '-m',
    'sh',
    '-c',
    `mount --make-rprivate / && ${setup} && exec "$@"`,
    'sh',
    ...as,
    command,
    '-C',
    directory,
    ...words,
  ];
  const { stderr, stdout, status } = spawnSync('unshare', given, { encoding: 'utf8', timeout: 30_000 });
  expect({ status, stdout }).toEqual({ status: 2, stdout: '' });
  expect(farmSnapshot()).toEqual(before);
  expect(stderr).not.toMatch(/^ +at /m);
  expect(stderr.length).toBeLessThan(400);
  return stderr.trim();
}

describe.each(orders.map((words) => [words.join(' ').replaceAll(directory, 'LAB'), words] as const))(
  'farm %s',
  (_text, words) => {
    it('is refused in a read-only farm directory', () => {
      expect(
        refused(`mount --bind ${directory} ${directory} && mount -o remount,bind,ro ${directory}`, [], words),
      ).toMatch(/^farm: .*read-only/is);
    });

    it('is refused to a user who does not own the farm', () => {
      expect(refused('true', ['setpriv', '--reuid=65534', '--regid=65534', '--clear-groups'], words)).toMatch(
        /^farm: .*(permission|not allowed|may not|EACCES)/ims,
      );
    });
  },
);

const hundred = [
  'add-node',
  ...Array.from({ length: 100 }, (_, index) => `52:54:00:00:01:${index.toString(16).padStart(2, '0')}`),
];

it.each([
  ['full', 0, hundred],
  // Only half of the text fits.
  ['nearly full', 4096, hundred],
  ['full', 0, ['node', 'set', 'all', 'kernel_args=[quiet]']],
] as const)('a %s disk (%i bytes left) leaves farm.yaml unchanged and no temporary file', (_how, left, words) => {
  const script = `mount --make-rprivate / && mount -t tmpfs -o size=256k none /mnt && cp -a "$1"/. /mnt && shift
ls -A /mnt > /dev/shm/$$.before; cp /mnt/farm.yaml /dev/shm/$$.yaml
cat /dev/zero > /mnt/fill 2> /dev/null; truncate -s -${left} /mnt/fill
"$@"
echo "status $?"
rm /mnt/fill; ls -A /mnt | cmp - /dev/shm/$$.before && cmp /mnt/farm.yaml /dev/shm/$$.yaml && echo same
rm /dev/shm/$$.*`;
  const { stdout, stderr } = spawnSync(
    'unshare',
    ['-m', 'sh', '-c', script, 'sh', directory, command, '-C', '/mnt', ...words],
    {
      encoding: 'utf8',
      timeout: 30_000,
    },
  );
  expect(stdout).toBe('status 2\nsame\n');
  expect(stderr).toMatch(/^farm: .*no space left on device.*'\/mnt\/farm\.yaml[\s\S]*the disk is full: df -h\n$/i);
});
