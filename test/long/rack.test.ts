// Types docs/getting-started/cluster.md into a lab whose nodes have two NICs and two disks. nfs-ganesha and slapd play
// the site's servers, on a second address of farm's own machine.
import { execFile, execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { findLab, type Lab } from '../../src/lab/lab.ts';
import { documented } from '../support/batch-jobs.ts';
import { buildImageOnce } from '../support/build-once.ts';
import { setCable } from '../support/cables.ts';
import { documentedCommands } from '../support/documented.ts';
import { sharedImages, top } from '../support/farm-under-test.ts';
import { installOnHost } from '../support/host-packages.ts';

const page = 'getting-started/cluster.md';
const directory = join(top, '.farm', 'rack-test');
const fixtures = join(import.meta.dirname, 'rack');
const path = `${join(top, 'bin')}:${join(directory, 'batch/bin')}:${process.env['PATH']}`;
const patiently = { timeout: 550_000, interval: 5000 };
const otherDisk = randomBytes(8 * 1024 ** 2);
let lab: Lab;

function put(name: string, content: string | Buffer, mode = 0o644): void {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), content, { mode });
}

const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
const type = (line: string) =>
  promisify(execFile)('sh', ['-ec', line], { cwd: directory, env: { ...process.env, PATH: path } });
const onServer = async (line: string, ...args: string[]): Promise<string> =>
  String(await lab.exec('env', ['-C', directory, `PATH=${path}`, 'sh', '-ec', line, 'sh', ...args])).trim();
const on = async (node: string, line: string): Promise<string> =>
  (await onServer(`farm ssh ${node} -- "$1"`, line)).replaceAll(`${node}: `, '');
const idleNodes = () => onServer('sinfo -h -p all -t idle -o %N:%t');

/** Does step 3, and adds the site's directory and a driver. */
function configureAndBuild(command: string): void {
  const keys = documented('batch: slurm', page).replace(/by-path\/[^,]+/, 'by-id/virtio-lab1');
  put('farm.yaml', stringify({ ...parse(read('farm.yaml')), ...parse(keys), sssd: true }));
  put('overlays/root/etc/sssd/sssd.conf', readFileSync(join(fixtures, 'sssd.conf')), 0o600);
  put('overlays/root/etc/containers/storage.conf', documented('[storage]', 'jobs/containers.md'));
  put('overlays/root/etc/modules-load.d/site.conf', 'acpi_call\n');
  put('compute.yaml', read('compute.yaml').replace('[', '[acpi-call-dkms, '));
  rmSync(join(directory, 'images'), { recursive: true });
  mkdirSync(sharedImages, { recursive: true });
  symlinkSync(sharedImages, join(directory, 'images'));
  const options = { cwd: directory, env: { ...process.env, PATH: path }, timeout: 1_800_000 };
  buildImageOnce(join(sharedImages, 'compute'), () => execFileSync('sh', ['-ec', command], options));
}

beforeAll(async () => {
  await installOnHost('busybox-static', 'libnss-systemd', 'nfs-ganesha', 'nfs-ganesha-vfs', 'slapd');
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  for (const { command, output } of documentedCommands(readFileSync(join(top, 'docs', page), 'utf8'))) {
    if (command.startsWith('cat ')) put(command.slice(4), `${output}\n`);
    else if (command.startsWith('farm image build')) configureAndBuild(command);
    else if (command.startsWith('farm user add')) await type(`${command} --make-password`);
    // The lab stands in for step 6, and a test below rolls a version out.
    else if (!/^farm (unit|doctor|status|rollout)/.test(command)) await type(command.replace('/srv/rack', directory));
  }
  put('.lab/n1.disk2', otherDisk);
  put('site/data/hello', 'from the file server\n');
  await type('farm lab up --nics 2 --disks 2 --memory 1024');
  lab = findLab(join(directory, '.lab')) ?? expect.unreachable('the lab is not running');
  await onServer(`cd site; sh ${fixtures}/site-servers.sh`);
}, 3_600_000);

afterAll(() => lab?.down());

test('the nodes boot with no failed unit, and join the queue', async () => {
  await expect.poll(idleNodes, patiently).toBe('n[1-2]:idle');
  expect(await on('n1', 'systemctl --failed --no-legend')).toBe('');
});

test('they have the mount, the scratch disk and the driver', async () => {
  const line =
    'cat /data/hello; findmnt -no FSTYPE /scratch; grep -c ^/dev/vd /proc/swaps; grep -o ^acpi_call /proc/modules';
  expect(await on('n1', line)).toBe('from the file server\next4\n1\nacpi_call');
});

test("a user's ping and MPI job use the VLAN, on a bond that has lost a cable", async () => {
  await setCable(lab, 'n1', 0, 'out');
  try {
    expect(await on('n1', 'cat /sys/class/net/boot/bonding/active_slave')).toBe('eth1');
    expect(await on('n1', 'runuser -u ann -- ping -c 1 -w 60 n2-mpi')).toContain('(10.42.0.2)');
    put('shared/home/ann/sum.c', readFileSync(join(top, 'test/support/mpi-sum.c')));
    const job = documented('n1$ mpicc', page).replaceAll('n1$ ', '');
    expect(await on('n1', `runuser -l ann -c '${job}'`)).toBe('2 ranks: 500000500000');
  } finally {
    await setCable(lab, 'n1', 0, 'in');
  }
});

test('a user from LDAP has a home and runs a job', async () => {
  await expect
    .poll(() => on('n1', "su - carol -c 'pwd; srun -Q -N2 id -un'"), { ...patiently, timeout: 240_000 })
    .toBe('/home/carol\ncarol\ncarol');
});

test('a container runs', async () => {
  put('site/data/box.tar', execFileSync('tar', ['-C', '/bin', '-c', 'busybox'], { maxBuffer: 2 ** 26 }));
  const line = 'podman import -q /data/box.tar box > /dev/null; podman run --network=host box /busybox echo inside';
  expect(await on('n2', line)).toBe('inside');
});

test('a user runs a container, in which there are other users', async () => {
  const run = 'podman run --user=33 box /busybox id -u';
  expect(await on('n2', `runuser -l ann -c 'podman import -q /data/box.tar box > /dev/null && ${run}'`)).toBe('33');
});

test('the inventory has the nodes under their tags', () => {
  expect(read('inventory.ini')).toBe(
    '[nodes]\nn1 ansible_host=10.11.0.11\n[gpu]\nn1\n[nodes]\nn2 ansible_host=10.11.0.12\n',
  );
});

test('a new image rolls through the cluster without killing a job', async () => {
  const mark = randomBytes(8).toString('hex');
  const job = 'until ls | grep -qx enough; do sleep 5; done; echo finished';
  await on('n1', `echo kept > /scratch/file; runuser -l ann -c 'sbatch --no-requeue -w n1 -o out --wrap "${job}"'`);
  await expect.poll(() => onServer('squeue -h -o %T'), patiently).toBe('RUNNING');
  await type(`farm image exec compute --stage -- sh -c 'echo ${mark} > /etc/mark'`);
  await onServer('farm rollout start compute --detach');
  // The server is asked, since a login would make n2 count as in use.
  await expect.poll(() => onServer('farm rollout status compute'), patiently).toContain('n2: passed');
  expect(await on('n2', 'cat /etc/mark')).toBe(mark);
  expect(await onServer('farm status')).toContain('n1: waiting (a Slurm job runs there');
  put('shared/home/ann/enough', '');
  await expect.poll(() => onServer('farm rollout status compute'), patiently).toContain('is done');
  await expect.poll(idleNodes, patiently).toBe('n[1-2]:idle');
  expect(read('shared/home/ann/out')).toBe('finished\n');
  expect(await on('n1', 'cat /etc/mark /scratch/file')).toBe(`${mark}\nkept`);
}, 2_400_000);

test("a panic's text is on the server", async () => {
  await on('n2', 'systemctl restart systemd-networkd');
  await on('n2', "systemd-run -q --on-active=5 --timer-property=AccuracySec=1 sh -c 'echo c > /proc/sysrq-trigger'");
  await expect
    .poll(() => onServer('farm log --messages n2'), { ...patiently, timeout: 120_000 })
    .toContain('Kernel panic - not syncing: sysrq');
});

test('the disk that farm.yaml does not name is untouched', () => {
  expect(readFileSync(join(directory, '.lab/n1.disk2')).equals(otherDisk)).toBe(true);
});
