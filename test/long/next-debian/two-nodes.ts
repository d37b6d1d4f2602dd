// Builds an image from a recipe, boots two nodes of it, and has the tests that each such image must pass.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { mac } from '../../../src/base/addresses.ts';
import type { Lab } from '../../../src/lab/lab.ts';
import { buildImageOnce } from '../../support/build-once.ts';
import { hashPassword } from '../../support/crypt.ts';
import {
  farm,
  labOf,
  makeFarm,
  onConsole,
  runImageBuild,
  sharedImages,
  top,
  waitForNodes,
} from '../../support/farm-under-test.ts';
import { setInFarm } from '../../support/native-queue.ts';
import { sitAt } from '../../support/user-at-console.ts';

export interface TwoNodes {
  readonly directory: () => string;
  readonly on: (node: 'n1' | 'n2', line: string) => Promise<string>;
  readonly lab: () => Lab;
}

const machines = [1, 2].map((id) => ({
  name: `n${id}`,
  mac: mac(`52:54:00:de:00:0${id}`),
  otherMacs: [mac(`52:54:00:de:01:0${id}`)],
  memoryMiB: 1024,
  firmware: 'bios' as const,
}));
const password = 'first word';
const slowly = { timeout: 240_000, interval: 2000 };

/** `prepare` changes the farm before its nodes boot. */
export function twoNodesOf(image: string, recipe: string, prepare: (directory: string) => void = () => {}): TwoNodes {
  let directory: string;
  let lab: Lab;
  const on = (node: string, line: string): Promise<string> => onConsole(lab, node, line, 240);
  beforeAll(async () => {
    directory = makeFarm(`${image}-test`);
    writeFileSync(join(directory, `${image}.yaml`), recipe);
    // These suites change from day to day, so an earlier run's image does not count.
    rmSync(join(sharedImages, image), { recursive: true, force: true });
    buildImageOnce(join(sharedImages, image), () => runImageBuild(directory, image));
    setInFarm(directory, ['profiles', 'default', 'image'], image);
    setInFarm(directory, ['profiles', 'default', 'shared'], ['/home']);
    setInFarm(directory, ['profiles', 'default', 'openmosix'], { adopt: 'users' });
    setInFarm(directory, ['users'], { ann: { uid: 2001, password: hashPassword(password) } });
    setInFarm(directory, ['profiles', 'default', 'interfaces'], {
      store: { nic: 'enp0s3', range: '10.78.0.11-10.78.0.99/24' },
    });
    farm(directory, 'add-node', ...machines.map((machine) => machine.mac));
    mkdirSync(join(directory, 'overlays/root/opt'));
    prepare(directory);
    lab = await labOf(directory, { machines, masksNothing: true });
    await waitForNodes(directory, ['n1', 'n2'], ({ stage, agent }) => stage === 'up' && agent !== undefined, 600);
    for (const node of ['n1', 'n2']) await on(node, 'export SYSTEMD_PAGER=cat SYSTEMD_COLORS=0');
    await on('n1', 'until mosctl isup 2 | grep -q yes; do sleep 1; done');
  }, 2_700_000);
  afterAll(() => lab?.down());
  return { directory: () => directory, on, lab: () => lab };
}

export function nodesWork({ directory, on, lab }: TwoNodes): void {
  it('no unit fails, also after the deferred ones have started', async () => {
    await on('n1', 'systemctl start farm-later.target; systemctl is-system-running --wait; true');
    expect(await on('n1', 'systemctl --failed --no-legend --plain')).toBe('');
  });

  it('the second NIC has its address', async () => {
    expect(await on('n1', 'ip -c=never -4 -brief address show eth1')).toMatch(/^eth1 +UP +10.78.0.11\/24$/);
  });

  it('a user logs in with her password, and goes on to the other node by ssh', async () => {
    const ann = sitAt(lab(), 'n1');
    try {
      ann.type('exec login ann');
      await ann.sees(/Password: $/);
      ann.type(password);
      await ann.sees(/ann@n1/);
      ann.type('ssh -o BatchMode=yes n2 \'echo "$(id -un) on $(hostname) in $PWD"\'; exit');
      await ann.sees(/ann on n2 in \/home\/ann/);
    } finally {
      ann.leave();
    }
  });

  /** Without a session bus, Podman warns about cgroups. No warning may be about its storage. */
  const podman = async (node: 'n1' | 'n2', user: string, args: string): Promise<string> => {
    const output = await on(node, `runuser -l ${user} -s /bin/sh -c 'podman ${args}' </dev/null 2>/run/warnings`);
    expect(await on(node, 'cat /run/warnings')).not.toMatch(/storage|graphroot/);
    return output;
  };
  const graphRoot = 'info --format {{.Store.GraphRoot}}';

  it('a user runs a container with other users in it, from her own store', async () => {
    await on('n2', 'tar -C /usr/bin -cf /tmp/box.tar busybox');
    await podman('n2', 'ann', 'import -q /tmp/box.tar box');
    expect(await podman('n2', 'ann', 'run --user=33 box /busybox id -u')).toBe('33');
    expect(await on('n2', 'ls -d /tmp/farm-containers/2001/*-images')).toContain('/2001/');
  });

  it("the manual's storage.conf for root leaves users their own directories", async () => {
    const [example = ''] =
      /^ {4}\[storage\]\n( {4}.*\n)+/m.exec(readFileSync(join(top, 'docs/jobs/containers.md'), 'utf8')) ?? [];
    await on('n1', 'mkdir -p /scratch /etc/containers; mount -t tmpfs scratch /scratch');
    await on('n1', `echo ${Buffer.from(example).toString('base64')} | base64 -d >/etc/containers/storage.conf`);
    await on('n1', 'systemctl start farm-containers');
    expect(await podman('n1', 'root', graphRoot)).toBe('/scratch/containers');
    expect(await podman('n1', 'ann', graphRoot)).toBe('/scratch/farm-containers/2001');
  });

  const counter = 'select undef, undef, undef, 0.2 until print(++$n, "\\n") && -e "/run/enough"; exit 7';
  const withSocket = `perl -e '$| = 1; socket S, 2, 2, 0 or die; ${counter}'`;
  const start = (launcher: string) =>
    on(
      'n1',
      `rm -f /run/enough /run/count; ${launcher} ${withSocket} >/run/count & P=$!; until [ -s /run/count ]; do sleep 1; done`,
    );
  const finish = () =>
    on('n1', 'touch /run/enough; wait $P; echo status $?; seq $(wc -l </run/count) | cmp - /run/count');

  it.each([
    ['an ordinary process', 'mosrun -L'],
    ['a self-contained job', 'mosrun --self-contained -L'],
  ])('%s with an IP socket migrates there and back, and gets a checkpoint', async (_, launcher) => {
    await start(launcher);
    for (const [to, at] of [
      ['2', '2'],
      ['home', '0'],
    ]) {
      await on('n1', `migrate $P ${to} 2>&1`);
      await expect.poll(() => on('n1', 'cat /hpc/jobs/$P/where'), slowly).toBe(at);
    }
    const [, id = ''] = /^(1-\d+-\d+) /m.exec(farm(directory(), 'job', 'list')) ?? [];
    expect(farm(directory(), 'job', 'checkpoint', id)).toMatch(/checkpoint 1, \d/);
    expect(await finish()).toMatch(/status 7$/);
  });
}
