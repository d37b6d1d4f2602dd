// Tests how a running root in RAM follows farm.yaml. The root is the real overlay.tar of a real server, unpacked by
// busybox over a copy of the image, in an open farm and in a sealed one.
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fetchStatus } from '../../../../src/cli/farm-status.ts';
import { decryptMessage, encryptMessage } from '../../../../src/cluster/messages/server/overlay.ts';
import { tunnelAddress } from '../../../../src/cluster/tunnel.ts';
import { hashPassword } from '../../../support/crypt.ts';
import { makeImage } from '../../../support/made-image.ts';
import { type Machine, SealedFarm, serverAddress } from '../../features/sealed/sealed-farm.ts';
import { bundle, ServiceProcess } from '../../support/namespaces.ts';

const sshKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl ann@home';
const ann = 'ann: { uid: 1001 }';
const hash = hashPassword('secret-bea');
const bea = `bea: { uid: 1002, password: "${hash}" }`;

describe.each([false, true])('a root in RAM, with sealed: %s', (isSealed) => {
  const lab = new SealedFarm();
  const root = join(lab.directory, 'node-root');
  const image = join(lab.directory, 'node-image');
  const server = isSealed ? tunnelAddress : serverAddress;
  let machine: Machine;
  let agent: ServiceProcess;

  const config = (users: string, keys = `"${sshKey}"`): string =>
    `sealed: ${isSealed}\nssh_keys: [${keys}]\nusers: { ${users} }\nnodes:\n  n1: { mac: "52:54:00:00:00:01", ip: 10.11.0.11, id: 1, root: ram }\n`;
  const onNode = (path: string): string => readFileSync(join(root, path), 'utf8');
  const problems = async () =>
    ((await fetchStatus(lab.directory)).problems ?? []).map(({ reason }) => reason).join('\n');
  const startAgent = () =>
    new ServiceProcess(machine.space, join(lab.directory, 'follower.mjs'), [server, root, image]);

  function writeOverlay(path: string, text: string): void {
    mkdirSync(dirname(join(lab.directory, 'overlays/root', path)), { recursive: true });
    writeFileSync(join(lab.directory, 'overlays/root', path), text);
  }

  /** Lets the agent ask the server until `read` gives the awaited result. */
  function afterUpdates<Value>(read: () => Value) {
    return expect.poll(
      async () => {
        agent.lines.length = 0;
        agent.child.stdin?.write('update\n');
        await agent.heard('updated');
        return read();
      },
      { timeout: 50_000, interval: 300 },
    );
  }

  beforeAll(async () => {
    await lab.create(config(ann));
    for (const path of ['etc/issue', 'etc/motd', 'etc/old.d/old']) writeOverlay(path, 'first\n');
    await bundle(new URL('follower-program.ts', import.meta.url), join(lab.directory, 'follower.mjs'));
    await lab.serve();
    machine = lab.plugIn('52:54:00:00:00:01', '10.11.0.11');
    await (isSealed ? machine.boot() : machine.askForAddress());
    const archive = join(lab.directory, 'overlay.tar.gz');
    await machine.curl(`${server}/boot/n1/overlay.tar.gz`, '--fail', '--user-agent', 'Wget', '--output', archive);
    for (const copy of [root, image])
      cpSync(join(lab.directory, 'images/debian-13', lab.version, 'root'), copy, { recursive: true });
    execFileSync('busybox', ['tar', '-x', '-z', '-p', '-f', archive, '-C', root]);
    agent = startAgent();
  });

  afterAll(async () => {
    await agent?.end();
    await lab.remove();
  });

  it('gets a new account, whose hash only root can read, and no file that has not changed', async () => {
    const inode = statSync(join(root, 'etc/motd')).ino;
    lab.configure(config(`${ann}, ${bea}`));
    await afterUpdates(() => existsSync(join(root, 'etc/userdb/1002.user'))).toBe(true);
    // A sealed farm gives its nodes no hashes.
    const secrets = isSealed ? [] : ['etc/userdb/bea.user-privileged'];
    for (const path of secrets) expect(onNode(path)).toContain(hash);
    for (const path of [...secrets, 'etc/farm/overlay.json']) expect(statSync(join(root, path)).mode & 0o007).toBe(0);
    expect(statSync(join(root, 'etc/motd')).ino).toBe(inode);
    expect(await problems()).toBe('');
  });

  it("removes what has left the overlay, also after a restart of the agent, and shows the image's file again", async () => {
    await agent.end();
    lab.configure(config(ann));
    for (const path of ['etc/issue', 'etc/old.d'])
      rmSync(join(lab.directory, 'overlays/root', path), { recursive: true });
    agent = startAgent();
    const left = () => ['etc/userdb/bea.user', 'etc/old.d'].filter((path) => existsSync(join(root, path)));
    await afterUpdates(() => [left(), onNode('etc/issue')]).toEqual([[], 'Debian\n']);
  });

  it('keeps a file that the node has changed, and says so', async () => {
    appendFileSync(join(root, 'etc/motd'), 'of the node\n');
    writeOverlay('etc/motd', 'second\n');
    await afterUpdates(problems).toContain("n1: the node's own changes hide the farm's new version of /etc/motd");
    expect(onNode('etc/motd')).toBe('first\nof the node\n');
  });

  it('revokes a key even if the node has changed its file, saves that version, and says so', async () => {
    const path = 'etc/ssh/farm_authorized_keys';
    expect(onNode(path)).toContain(sshKey);
    appendFileSync(join(root, path), '# of the node\n');
    lab.configure(config(ann, ''));
    await afterUpdates(problems).toContain(`farm has replaced the node's own /${path}`);
    expect(existsSync(join(root, path)) ? onNode(path) : '').not.toContain(sshKey);
    expect(onNode(`var/lib/farm/replaced/${path}`)).toContain('# of the node');
  });

  it('says which file a full root cannot take, and takes it once there is room', async () => {
    const limitFiles = (bytes: string) => execFileSync('prlimit', [`--pid=${agent.child.pid}`, `--fsize=${bytes}:`]);
    limitFiles('0');
    writeOverlay('etc/waiting', 'new\n');
    await afterUpdates(problems).toContain("n1: the root in RAM cannot take the farm's new version of /etc/waiting");
    limitFiles('unlimited');
    await afterUpdates(problems).not.toContain('cannot take');
    expect(onNode('etc/waiting')).toBe('new\n');
  });

  it('writes neither through a symlink nor into a mount', async () => {
    const elsewhere = join(lab.directory, 'elsewhere');
    for (const directory of [elsewhere, join(root, 'srv')]) mkdirSync(directory, { recursive: true });
    symlinkSync(elsewhere, join(root, 'etc/linked'));
    // The agent has a mount namespace of its own, which ends with it.
    const inAgent = ['--mount', '--target', String(agent.child.pid)];
    execFileSync('nsenter', [...inAgent, 'mount', '--bind', elsewhere, join(root, 'srv')]);
    for (const path of ['srv/file', 'etc/linked/file']) writeOverlay(path, 'new\n');
    await afterUpdates(problems).toContain('/etc/linked/file');
    expect(readdirSync(elsewhere)).toEqual([]);
  });

  it('answers only a request with the key, and only so that it fits this request', async () => {
    const key = Buffer.from(onNode('etc/farm/key').trim());
    const request = { version: `debian-13/${lab.version}`, digest: '0'.repeat(64), notes: { kept: [], replaced: [] } };
    const post = (body: string, to = server) => machine.curl(`${to}/agent/overlay`, '--data-binary', body);
    expect(await post(encryptMessage(Buffer.from('x'.repeat(64)), request))).toContain(
      'not encrypted with the key of n1',
    );
    const body = encryptMessage(key, request);
    const reply = await post(body);
    expect(decryptMessage(key, reply, body)).toContain('etc/farm/key');
    expect(decryptMessage(key, reply, encryptMessage(key, request))).toBeUndefined();
    const outsideTunnel = decryptMessage(key, await post(body, serverAddress), body);
    expect(outsideTunnel === undefined).toBe(isSealed);
  });

  it('leaves a large file for the next boot, and says so', async () => {
    writeOverlay('opt/large', 'x'.repeat(9 << 20));
    // Together, these two need more than one request.
    const files = { 'opt/half': 'a'.repeat(5 << 20), 'opt/other-half': 'b'.repeat(5 << 20), 'opt/small': 'small\n' };
    for (const [path, text] of Object.entries(files)) writeOverlay(path, text);
    const hasArrived = ([path, text]: [string, string]) => existsSync(join(root, path)) && onNode(path) === text;
    await afterUpdates(() => Object.entries(files).every(hasArrived)).toBe(true);
    await afterUpdates(problems).toContain('n1: a running root in RAM fetches no file above 8 MiB, such as /opt/large');
    expect(existsSync(join(root, 'opt/large'))).toBe(false);
  });

  it('follows accounts while the overlay is too large for a root in RAM, and says so', async () => {
    writeOverlay('opt/large', 'x'.repeat(65 << 20));
    await afterUpdates(problems).toContain('n1: the overlays are too large for a root in RAM');
    lab.configure(config('cy: { uid: 1003 }'));
    await afterUpdates(() => existsSync(join(root, 'etc/userdb/ann.user'))).toBe(false);
    expect(onNode('opt/small')).toBe('small\n');
    rmSync(join(lab.directory, 'overlays/root/opt'), { recursive: true });
    lab.configure(config(ann));
    await afterUpdates(() => ['opt/small', 'etc/userdb/ann.user'].map((path) => existsSync(join(root, path)))).toEqual([
      false,
      true,
    ]);
    await afterUpdates(problems).not.toContain('large');
  });

  it('follows accounts, and nothing that may depend on the image, once its version is deleted', async () => {
    const files = { 'etc/passwd': 'root:x:0:0::/root:/bin/sh\n', 'etc/issue': 'newer\n' };
    // The server reads the image's file to render this one, as it does for PAM.
    writeOverlay('etc/issue.hbs', '{{!-- prepend --}}\nOurs\n');
    await afterUpdates(() => onNode('etc/issue')).toBe('Ours\nDebian\n');
    await makeImage(join(lab.directory, 'images'), { name: 'debian-13', files });
    rmSync(join(lab.directory, 'images/debian-13', lab.version), { recursive: true });
    writeOverlay('etc/later', 'later\n');
    lab.configure(config(bea));
    await afterUpdates(() => existsSync(join(root, 'etc/userdb/bea.user'))).toBe(true);
    expect(['etc/userdb/ann.user', 'etc/later', 'etc/hostname'].filter((path) => existsSync(join(root, path)))).toEqual(
      ['etc/hostname'],
    );
  });
});
