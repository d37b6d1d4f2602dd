// Builds an image from a recipe, boots two nodes of it, and has the tests that each such image must pass.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Lab } from '../../../src/lab/lab.ts';
import { hashPassword } from '../../support/crypt.ts';
import { farm, labOf, makeFarm, onConsole, runImageBuild, top, waitForNodes } from '../../support/farm-under-test.ts';
import { setInFarm } from '../../support/native-queue.ts';
import { sitAt } from '../../support/user-at-console.ts';

export interface TwoNodes {
  readonly directory: () => string;
  readonly on: (node: 'n1' | 'n2', line: string) => Promise<string>;
  readonly lab: () => Lab;
}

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
    runImageBuild(directory, image);
    setInFarm(directory, ['profiles', 'default', 'image'], image);
    setInFarm(directory, ['profiles', 'default', 'shared'], ['/home']);
    setInFarm(directory, ['profiles', 'default', 'openmosix'], { adopt: 'users' });
    setInFarm(directory, ['users'], { ann: { uid: 2001, password: hashPassword(password) } });
    farm(directory, 'add-node', '52:54:00:de:00:01', '52:54:00:de:00:02');
    mkdirSync(join(directory, 'overlays/root/opt'));
    prepare(directory);
    lab = await labOf(directory, { memoryMiB: 1024, masksNothing: true });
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

  it('a user runs a container with other users in it, and Podman has nothing to warn of', async () => {
    const asAnn = (line: string) => on('n2', `runuser -l ann -c '${line}' </dev/null 2>&1`);
    await on('n2', 'tar -C /usr/bin -cf /tmp/box.tar busybox');
    expect(await asAnn('podman info --format {{.Store.GraphRoot}}')).toBe('/tmp/containers-2001');
    expect(await asAnn('podman import -q /tmp/box.tar box >/dev/null; podman run --user=33 box /busybox id -u')).toBe(
      '33',
    );
    expect(await on('n2', 'podman --storage-driver=vfs info --format {{.Store.GraphRoot}} 2>/dev/null')).toBe(
      '/var/lib/containers/storage',
    );
  });

  it("the manual's storage.conf for root leaves users their own directories", async () => {
    const [example = ''] =
      /^ {4}\[storage\]\n( {4}.*\n)+/m.exec(readFileSync(join(top, 'docs/jobs/containers.md'), 'utf8')) ?? [];
    await on('n1', 'mkdir -p /scratch /etc/containers; mount -t tmpfs scratch /scratch');
    await on('n1', `echo ${Buffer.from(example).toString('base64')} | base64 -d >/etc/containers/storage.conf`);
    const info = 'podman info --format {{.Store.GraphRoot}} </dev/null 2>&1';
    expect(await on('n1', info)).toBe('/scratch/containers');
    expect(await on('n1', `runuser -l ann -c '${info}'`)).toBe('/scratch/containers-2001');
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
