// Tests that farm.yaml holds in the root of a node that has written to the same files.
import { readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { loadFarm } from '../../../src/farm/config/config.ts';
import { managedFileFindings } from '../../../src/farm/explain/doctor-managed.ts';
import { PrivateStore } from '../../../src/tree/private/private-store.ts';
import { TreeError } from '../../../src/tree/tree.ts';
import { publicKey, ServedNode } from './served-node.ts';

const keysFile = '/root/.ssh/authorized_keys';
const keys = (...names: readonly string[]) => names.map(publicKey);
const keyLine = (name: string) => `${publicKey(name)}\n`;
const findings = async (node: ServedNode) =>
  (await managedFileFindings(loadFarm(node.directory))).map(({ message }) => message);

type Deed = (node: ServedNode) => Promise<unknown>;
const appendOwn: Deed = (node) => node.append(keysFile, keyLine('own'));
const replaceWithOwn: Deed = async (node) => node.replace(keysFile, `${await node.read(keysFile)}${keyLine('own')}`);

describe("root's keys", () => {
  const deeds: readonly (readonly [string, Deed, readonly string[]])[] = [
    ['appended a key', appendOwn, ['own']],
    ['replaced the file by an edited one', replaceWithOwn, ['own']],
    ['appended the same key again', (node) => node.append(keysFile, `no-pty ${publicKey('leaver')}`), []],
    ['written only that key and its own', (node) => node.replace(keysFile, keys('leaver', 'own').join('\n')), ['own']],
    ['deleted the file', (node) => node.remove(keysFile), []],
    ['deleted the directory', (node) => node.remove('/root/.ssh'), []],
    [
      'made the directory again',
      async (node) => {
        await node.remove('/root/.ssh');
        await node.create('/root/.ssh', { kind: 'directory' });
      },
      [],
    ],
    [
      'made the directory again, with keys',
      async (node) => {
        await node.remove('/root/.ssh');
        await node.create('/root/.ssh', { kind: 'directory' });
        await node.append(keysFile, keyLine('own') + keyLine('leaver'));
      },
      ['own'],
    ],
    ...[keysFile, '/root/.ssh'].map((path): (typeof deeds)[number] => [
      `made ${path} a symlink`,
      async (node) => {
        await node.remove(path);
        await node.create(path, { kind: 'symlink', target: '/elsewhere' });
      },
      [],
    ]),
    ['made the file huge', (node) => node.append(keysFile, '#\n'.repeat(3 << 20)), []],
  ];

  it.each(deeds)('follow farm.yaml on a running node that has %s', async (_what, deed, own) => {
    const node = await ServedNode.start({ keys: ['boss', 'leaver'] });
    await deed(node);
    await node.configure({ keys: ['boss', 'new'] });
    expect(await node.lines(keysFile)).toEqual(keys('boss', 'new', ...own));
    await node.configure({ keys: ['boss'] });
    expect(await node.lines(keysFile)).toEqual(keys('boss', ...own));
    await node.configure({ keys: [] });
    expect((await node.lines(keysFile)) ?? []).toEqual(keys(...own));
    await node.configure({ keys: ['last'] });
    expect(await node.lines(keysFile)).toEqual(keys('last', ...own));
    expect([await findings(node), node.conflicts()]).toEqual([[], []]);
  });

  it('lose a revoked key that the node writes back from its cache', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const node = await ServedNode.start({ keys: ['boss', 'leaver'] });
    const cached = await node.read(keysFile);
    await node.configure({});
    await node.replace(keysFile, cached + keyLine('own'));
    vi.advanceTimersByTime(120_000);
    expect(await node.lines(keysFile)).toEqual(keys('boss', 'own'));
  });

  it("are an ordinary conflict if they are the image's", async () => {
    const node = await ServedNode.start({ keys: [] });
    await node.newImage({ [keysFile.slice(1)]: keyLine('first') });
    await node.boot();
    await appendOwn(node);
    await node.newImage({ [keysFile.slice(1)]: keyLine('second') });
    expect(node.conflicts()).toEqual([keysFile]);
  });

  it("lose a node's own key that came into farm.yaml and left it while the node was off", async () => {
    const node = await ServedNode.start({});
    await appendOwn(node);
    await node.append(`${keysFile}2`, keyLine('own') + keyLine('second'));
    for (const names of [['boss', 'own'], ['boss']]) {
      await node.stop();
      await node.configure({ keys: names });
      node.serve();
    }
    expect([await node.lines(keysFile), await node.lines(`${keysFile}2`)]).toEqual([keys('boss'), keys('second')]);
  });

  it('come back at the next boot, and the file keeps its handle', async () => {
    const node = await ServedNode.start({});
    await node.replace(keysFile, keyLine('own'));
    const id = await node.find(keysFile);
    await node.boot();
    expect([await node.lines(keysFile), await node.find(keysFile)]).toEqual([keys('boss', 'own'), id]);
  });

  it('follow farm.yaml on a node that is above its quota', async () => {
    const node = await ServedNode.start({ keys: ['leaver'] });
    await appendOwn(node);
    await node.configure({ keys: ['boss'], profile: 'quota: { bytes: 1k, objects: 1 }' });
    expect(await node.lines(keysFile)).toEqual(keys('boss', 'own'));
  });

  it('lose a revoked key even if the disk is full, and doctor names the node until it is put right', async () => {
    const node = await ServedNode.start({ keys: ['boss', 'leaver'] });
    await appendOwn(node);
    const copy = vi.spyOn(PrivateStore.prototype, 'copy').mockRejectedValue(new TreeError('NOSPC'));
    onTestFinished(() => copy.mockRestore());
    await node.configure({ keys: ['boss', 'new'] });
    expect(await node.lines(keysFile)).toEqual(keys('boss', 'own'));
    expect(await findings(node)).toEqual([`n1: ${keysFile} could not be made to follow farm.yaml: NOSPC`]);
    copy.mockRestore();
    await node.boot();
    expect([await node.lines(keysFile), await findings(node)]).toEqual([keys('boss', 'new', 'own'), []]);
  });

  it("follow the administrator's own version, which does not revoke a key on other nodes", async () => {
    const node = await ServedNode.start({});
    node.onServer(`overlays/root${keysFile}$$HOST=n2$$`, keyLine('own'));
    node.onServer(`overlays/root${keysFile}`, keyLine('first'));
    await node.configure({});
    await replaceWithOwn(node);
    node.onServer(`overlays/root${keysFile}`, keyLine('second'));
    await node.configure({});
    expect(await node.lines(keysFile)).toEqual(keys('second', 'own'));
  });

  it('are still revoked in an appended file if the record is damaged, which doctor reports', async () => {
    const node = await ServedNode.start({ keys: ['boss', 'leaver'] });
    await appendOwn(node);
    node.onServer('state/given-lines.json', '{');
    await node.configure({});
    expect(await node.lines(keysFile)).toEqual(keys('boss', 'own'));
    expect(await findings(node)).toEqual([expect.stringContaining('given-lines.json is damaged')]);
  });
});

describe('a copy that a released version has stored, with a key that was revoked before the upgrade', () => {
  async function upgraded(deed: Deed): Promise<ServedNode> {
    const node = await ServedNode.start({}, false);
    const template = `overlays/root${keysFile}`;
    node.onServer(template, `# \`ssh_keys\` of farm.yaml.\n${keyLine('boss')}${keyLine('leaver')}`);
    await node.configure({});
    await deed(node);
    await node.stop();
    rmSync(join(node.directory, template));
    await node.newImage({ 'etc/added': '' });
    node.serve();
    await node.boot();
    return node;
  }

  it("keeps the node's key if that was appended", async () => {
    const node = await upgraded(appendOwn);
    expect([await node.lines(keysFile), await findings(node)]).toEqual([keys('boss', 'own'), []]);
  });

  it('otherwise has both keys disabled, until the administrator moves one back', async () => {
    const node = await upgraded(replaceWithOwn);
    expect(await node.lines(keysFile)).toEqual(keys('boss'));
    expect(await node.lines(`${keysFile}.unconfirmed`)).toEqual(keys('leaver', 'own'));
    expect(await findings(node)).toEqual([expect.stringMatching(/^n1: .*authorized_keys.unconfirmed are disabled/)]);
    await appendOwn(node);
    await node.remove(`${keysFile}.unconfirmed`);
    await node.boot();
    expect([await node.lines(keysFile), await findings(node)]).toEqual([keys('boss', 'own'), []]);
  });
});

describe('mounts and hosts', () => {
  const points = async (node: ServedNode) => (await node.lines('/etc/fstab'))?.map((line) => line.split(' ')[1]);

  it.each([
    ['shared: [/home]', ['/home']],
    ['shared: []', []],
  ])("come and go beside the node's own mount, with %s", async (profile, shared) => {
    const node = await ServedNode.start({ profile });
    await node.append('/etc/fstab', 'nas:/test /mnt nfs noauto 0 0');
    for (let round = 0; round < 2; round++) {
      await node.configure({ profile: `${profile}, mounts: { /data: "10.20.0.5:/data" }` });
      expect(await points(node)).toEqual([...shared, '/data', '/mnt']);
      await node.configure({ profile });
      expect(await points(node)).toEqual([...shared, '/mnt']);
    }
    expect(node.conflicts()).toEqual([]);
  });

  it("lose a mount that came after the node had changed the file's mode", async () => {
    const node = await ServedNode.start({ profile: 'shared: [/home]' });
    await (await node.tree()).change((await node.find('/etc/fstab')) ?? 0, { mode: 0o600 });
    await node.configure({ profile: 'shared: [/home], mounts: { /data: "10.20.0.5:/data" }' });
    await node.append('/etc/fstab', 'nas:/test /mnt nfs noauto 0 0\n');
    await node.configure({ profile: 'shared: [/home]' });
    expect(await points(node)).toEqual(['/home', '/mnt']);
  });

  it('leave a line that was moved from the overlay to one node', async () => {
    const node = await ServedNode.start({ profile: 'shared: []' });
    for (const text of ['nas:/a /a nfs ro 0 0\n', '# nothing\n']) {
      node.onServer('overlays/root/etc/fstab', text);
      await node.configure({ profile: 'shared: []' });
    }
    await node.append('/etc/fstab', 'nas:/a /a nfs ro 0 0\n');
    await node.boot();
    expect(await points(node)).toEqual(['/a']);
  });

  it.each(['/etc/hosts', '/etc/ssh/ssh_known_hosts'])(
    'follow added and removed nodes in an edited %s',
    async (path) => {
      const other = (name: string) => ({ otherNodes: `${name}: { id: 2, mac: "52:54:00:12:34:57", ip: 10.11.0.11 }` });
      const node = await ServedNode.start(other('gone'));
      await node.replace(path, `10.0.0.9 mine\n${await node.read(path)}`);
      await node.configure(other('added'));
      expect((await node.read(path))?.match(/\b(gone|added|mine)\b(?!\.)/g)?.join(' ')).toMatch(/^(added )+mine$/);
    },
  );
});

describe('users', () => {
  const ann = (more = '') => ({
    more: `users: { ann: { uid: 1001, ssh_keys: ["${publicKey('ann')}"], ${more} }, bob: { uid: 1002 } }`,
  });
  const [record, annsKeys] = ['/etc/userdb/ann.user', '/etc/ssh/authorized_keys.d/ann'];

  it('are locked, whatever the node has made of their files, and those are kept', async () => {
    const node = await ServedNode.start(ann());
    await node.replace(record, '{"userName":"ann","uid":1001}');
    await node.append(annsKeys, keyLine('own'));
    await node.append('/etc/userdb/ann:sudo.membership', '{}');
    await node.remove('/etc/userdb/bob.user');
    await node.append('/etc/farm/users', 'eve\n');
    await node.configure(ann('locked: true'));
    expect(await node.read(record)).toContain('"locked": true');
    expect(await node.read('/etc/userdb/bob.user')).toContain('"bob"');
    expect(await node.read('/etc/farm/users')).toBe('ann\nbob\n');
    expect([await node.read(annsKeys), await node.read('/etc/userdb/ann:sudo.membership')]).toEqual([
      undefined,
      undefined,
    ]);
    const [time] = await node.names('/.farm-discarded');
    expect(await node.read(`/.farm-discarded/${time}${annsKeys}`)).toContain(publicKey('own'));
  });

  it.each(['users: { bob: { uid: 1002 } }', ''])("leave with %j, and a local account's files stay", async (more) => {
    const node = await ServedNode.start(ann());
    await node.replace(record, '{"userName":"ann","uid":1001}');
    await node.replace(annsKeys, keyLine('ann'));
    const local = ['/etc/userdb/local.user', '/etc/ssh/authorized_keys.d/local'];
    for (const path of local) await node.append(path, 'local');
    await node.stop();
    await node.configure({ more });
    node.serve();
    const texts = [];
    for (const path of [record, annsKeys, ...local]) texts.push(await node.read(path));
    expect(texts).toEqual([undefined, undefined, 'local', 'local']);
  });

  it.each(['/etc/userdb', '/etc/ssh'])('return to a node that has made %s again', async (path) => {
    const node = await ServedNode.start(ann());
    await node.remove(path);
    await node.create(path, { kind: 'directory' });
    await node.boot();
    expect(await node.read(record)).toContain('"ann"');
    expect(await node.lines(annsKeys)).toEqual(keys('ann'));
    expect(await node.read('/etc/ssh/sshd_config.d/farm.conf')).toContain('AuthorizedKeysFile');
    node.events.length = 0;
    await node.boot();
    await node.configure(ann('locked: true'));
    expect(await node.read(annsKeys)).toBeUndefined();
    expect(node.events).toEqual(['config.loaded']);
  });

  it("can log in through a node's common-auth that is older than the first of them", async () => {
    const node = await ServedNode.start({});
    await node.append('/etc/pam.d/common-auth', 'auth optional pam_cap.so\n');
    await node.configure(ann());
    await node.boot();
    expect(await node.read('/etc/pam.d/common-auth')).toBe(
      'auth include farm-auth\nauth required pam_unix.so\nauth optional pam_cap.so\n',
    );
  });

  it('are reported if a local account hides them', async () => {
    const node = await ServedNode.start({});
    await node.append('/etc/passwd', 'ann:x:1000:1000::/home/ann:/bin/sh\n');
    await node.configure(ann());
    await node.tree();
    expect(await findings(node)).toEqual([expect.stringMatching(/^n1: .*\/etc\/passwd has an account ann/)]);
  });
});

it('nothing is written for a node that has left these files alone, or has only added to them', async () => {
  const node = await ServedNode.start({ more: 'users: { ann: { uid: 1001 } }' });
  await appendOwn(node);
  const at = join(node.directory, 'state/private/n1');
  const stored = () => [readdirSync(at, { recursive: true }).sort(), readFileSync(join(at, 'journal'), 'utf8')];
  const before = stored();
  await node.configure({ more: 'users: { bob: { uid: 1002 } }', profile: 'mounts: { /data: "10.20.0.5:/data" }' });
  await node.boot();
  expect(stored()).toEqual(before);
});

it.each(['/etc/subuid', '/etc/subgid'])(
  "gives the farm's present users their lines in a node's own %s",
  async (file) => {
    const node = await ServedNode.start({});
    await node.newImage({ [file.slice(1)]: '' });
    await node.boot();
    await node.replace(file, 'local:100000:65536\n');
    await node.configure({ more: 'users: { ann: { uid: 1000 } }' });
    expect(await node.read(file)).toBe('ann:2147483648:65536\nlocal:100000:65536\n');
    // useradd sorts the lines, and renames a new file.
    await node.replace(file, 'local:100000:65536\nother:165536:65536\nann:2147483648:65536\n');
    await node.configure({ more: 'users: { bob: { uid: 1001 } }' });
    expect(await node.read(file)).toBe('bob:2147549184:65536\nlocal:100000:65536\nother:165536:65536\n');
  },
);
