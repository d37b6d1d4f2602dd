// Upgrades a running farm from 0.5.0, built from git, by the steps of docs/server/upgrading.md.
// n1 and n2 have their roots on the server, and n3 has its root in RAM. Needs root.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { hashPassword } from '../support/crypt.ts';
import { run } from '../support/released-package.ts';
import { forgetCaches, OpenFiles } from './upgrade/open-files.ts';
import { ReleasedLab } from './upgrade/released-lab.ts';

const previous = '0.5.0';
const current = manifest.version;
const lab = new ReleasedLab('4bc30d9d', ['n1', 'n2', 'n3']);
const files = new OpenFiles(lab);
const { doctor, farm, farmJson, on, onServer, reboot, restartAgent, versionsInCluster } = lab;
const patiently = { timeout: 300_000, interval: 2000 };

/** Besides farm's own key, `ssh_keys` has that of `leaver`, who is revoked later. n2 adds that of `local` itself. */
type Key = 'leaver' | 'local';
const publicKey = (name: Key): string => readFileSync(join(lab.directory, `${name}.pub`), 'utf8').trim();

const login = /* sh */ `ssh -F none -i "$1" -o IdentitiesOnly=yes -o BatchMode=yes -o StrictHostKeyChecking=no \\
  -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR "root@$2" echo accepted 2>&1 || true`;

/** Tries a key on n2, and returns what ssh says. */
const loginWith = (key: Key): Promise<string> => onServer(login, key, '10.11.0.12');

const asUser = (name: string, line: string): string =>
  `(cd /; echo secret-${name} | setpriv --reuid nobody --regid nogroup --clear-groups su - ${name} -c '${line}')`;

/** Returns the number of keys in root's authorized_keys. */
const keysAtHome = (node: string): Promise<string> =>
  on(node, `${forgetCaches}; grep -c AAAA /root/.ssh/authorized_keys || true`);

function expectFarmSshToWork(): void {
  expect(farm('ssh', '--fold', 'all', '--', 'echo', 'accepted')).toBe('n[1-3]: accepted\n');
}

describe(`an upgrade from ${previous}`, { timeout: 1_800_000 }, () => {
  /** These concern the machine that runs the test, or the lab. */
  let oldWarnings: readonly string[];

  async function findings(): Promise<{ readonly upgrade: readonly string[]; readonly others: readonly string[] }> {
    const all = await doctor();
    const isNew = ({ state, says }: (typeof all)[number]) => state !== 'ok' && !oldWarnings.includes(says);
    return {
      upgrade: all.filter(({ check }) => check === 'upgrade').map(({ state, says }) => `${state} ${says}`),
      others: all.filter((each) => each.check !== 'upgrade' && isNew(each)).map(({ says }) => says),
    };
  }

  beforeAll(
    () =>
      lab.start((config) => {
        for (const name of ['leaver', 'local'])
          run(lab.directory, 'ssh-keygen', '-qt', 'ed25519', '-N', '', '-f', name);
        config.addIn(['ssh_keys'], publicKey('leaver'));
        config.set('users', { ann: { uid: 1001, password: hashPassword('secret-ann') } });
        config.setIn(['nodes', 'n3', 'root'], 'ram');
      }),
    1_800_000,
  );
  afterAll(() => lab.down());

  it("begins with open files, a moved program, a user at work, and a node's own key", async () => {
    expect(await versionsInCluster()).toEqual([previous, previous, previous]);
    await files.open();
    await on('n2', `echo '${publicKey('local')}' >>/root/.ssh/authorized_keys`);
    await on('n3', 'until [ -e /home/writer.pl ]; do sleep 1; done');
    await on('n3', `${asUser('ann', 'nomig perl /home/writer.pl count')} >/run/said 2>&1 & P=$!`);
    await files.expectToWork('old');
    // This also starts each sshd, which then keeps the settings of the old version.
    expectFarmSshToWork();
    expect([await loginWith('leaver'), await loginWith('local')]).toEqual(['accepted', 'accepted']);
    oldWarnings = (await doctor()).filter(({ state }) => state !== 'ok').map(({ says }) => says);
  });

  it('needs only a restart of the server, as the new doctor says beside the old server', async () => {
    lab.installCurrent();
    expect(await findings()).toEqual({
      upgrade: [`warn farm ${current} is installed, but the running server is older`],
      others: [],
    });
    expect(farmJson('status').nodes).toMatchObject(Array(3).fill({ stage: 'up' }));
  });

  it('keeps files, the lock, the moved program and all logins under the new server', async () => {
    await lab.restartServer('SIGTERM');
    await files.expectToWork('server');
    expect(await versionsInCluster(Date.now())).toEqual([previous, previous, previous]);
    expectFarmSshToWork();
    expect([await loginWith('leaver'), await loginWith('local')]).toEqual(['accepted', 'accepted']);
    expect(await on('n1', `${asUser('ann', 'id -un')} 2>/dev/null`)).toBe('ann');
    expect(await findings()).toEqual({
      upgrade: [
        `ok n[1-3]: the agent changes to ${current} at the next boot`,
        expect.stringMatching(/^ok the image debian-13 boots as it is/),
      ],
      // The old version did not record which lines it gave n2, so the new one keeps a copy and says so.
      others: [expect.stringMatching(/^n2: farm has corrected the node's changes to \/root\/\.ssh\/authorized_keys/)],
    });
  });

  it('revokes a key on a node whose sshd is older than the upgrade', async () => {
    await on('n2', `${forgetCaches}; rm /.farm-discarded/*/corrected-by-farm`); // as doctor has asked
    lab.editConfig((config) => config.deleteIn(['ssh_keys', 1]));
    await expect.poll(() => keysAtHome('n2'), patiently).toBe('2');
    expect(await loginWith('leaver')).toContain('Permission denied');
    expect(await loginWith('local')).toBe('accepted');
  });

  it('moves programs in both directions between a new agent and an old one', async () => {
    await restartAgent('n1');
    expect(await versionsInCluster(Date.now())).toEqual([current, previous, previous]);
    await files.expectToWork('agent');
    expect(await on('n1', 'migrate $P home && cat /hpc/jobs/$P/where && migrate $P 2')).toBe('0');
    expect(await on('n2', 'migrate $P 1 && cat /hpc/jobs/$P/where')).toBe('1');
    await files.expectToWork('moved');
  });

  it('ends the writers with every line written once', async () => {
    await files.endWriters();
    const check = 'seq $(wc -l </home/ann/count) | cmp - /home/ann/count && test -s /home/ann/count && echo whole';
    expect(await on('n3', `touch /tmp/enough; wait $P; echo $?; ${forgetCaches}; ${check}`)).toBe('0\nwhole');
  });

  it("boots the old image without a trial, and keeps the keys in root's home for the node that runs on", async () => {
    await Promise.all([reboot('n2'), reboot('n3')]);
    expect(await versionsInCluster()).toEqual([current, current, current]);
    await files.expectKept('n2');
    expect(await on('n2', 'cat /proc/cmdline')).not.toMatch(/trial|panic=/);
    expect(await keysAtHome('n1')).toBe('1');
    expectFarmSshToWork();
  });

  it('lets the root in RAM follow farm.yaml', async () => {
    lab.editConfig((config) => config.setIn(['users', 'bob'], { uid: 1002 }));
    await expect.poll(() => on('n3', 'id -u bob || true'), patiently).toBe('1002');
  });

  it("boots a changed version of the old image on the last node, and the keys' move ends by itself", async () => {
    farm('image', 'exec', 'debian-13', '--', 'touch', '/opt/changed');
    await reboot('n1');
    await files.expectKept('n1');
    expect(await on('n1', 'ls /opt')).toBe('changed');
    await expect.poll(async () => [await keysAtHome('n1'), await keysAtHome('n2')], patiently).toEqual(['0', '1']);
    expectFarmSshToWork();
    expect(await loginWith('local')).toBe('accepted');
    expect(await loginWith('leaver')).toContain('Permission denied');
  });

  it('leaves doctor nothing to warn of', async () => {
    await versionsInCluster();
    const { upgrade, others } = await findings();
    expect([...others, ...upgrade.filter((line) => !line.startsWith('ok the image'))]).toEqual([]);
  });
});
