// Tests the promises of docs/server/security.md against a real server, with machines in network namespaces.

import { chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { fetchStatus } from '../../../../src/cli/farm-status.ts';
import { tunnelAddress } from '../../../../src/cluster/tunnel.ts';
import { loadFarm } from '../../../../src/config/config.ts';
import { sealFindings } from '../../../../src/features/sealed/findings.ts';
import { homeFindings } from '../../../../src/users/home-findings.ts';
import { hashPassword } from '../../../support/crypt.ts';
import type { Nfs3Client } from '../../../support/nfs3-client.ts';
import { SoftwareTpm } from '../../../support/software-tpm.ts';
import { ip } from '../../support/namespaces.ts';
import { type Machine, SealedFarm, serverAddress } from './sealed-farm.ts';

const nodes = {
  n1: ['52:54:00:00:00:01', '10.11.0.11'],
  n2: ['52:54:00:00:00:02', '10.11.0.12'],
} as const;
const foreignMac = '52:54:00:00:00:99';
const bootRom = 'PXEClient:Arch:00000:UNDI:002001';
const acces = 13;
const hash = hashPassword('secret-ann');
const essay = 'What I did last summer';

function config(sealed: boolean, names: readonly (keyof typeof nodes)[] = ['n1', 'n2'], isAnnLocked = false): string {
  const lines = names.map((name) => `  ${name}: { mac: "${nodes[name][0]}", ip: ${nodes[name][1]}, id: ${name[1]} }\n`);
  return `sealed: ${sealed}
upload: { limit: 1m }
profiles: { default: { shared: [/home] } }
users: { ann: { uid: 1001, password: "${hash}", locked: ${isAnnLocked} }, bob: { uid: 1002 } }
nodes:\n${lines.join('')}`;
}

/** Returns a file's text, or the status that refused it. */
async function read(client: Nfs3Client, mount: string, path: string): Promise<string | number> {
  let { status, handle } = await client.mount(mount);
  for (const name of path.split('/'))
    if (handle !== undefined) ({ status, handle } = await client.lookup(handle, name));
  if (handle === undefined) return status;
  const result = await client.read(handle, 0, 4096);
  return result.data?.toString() ?? result.status;
}

const lab = new SealedFarm();
const statusOf = async (name: string) => (await fetchStatus(lab.directory)).nodes.find((node) => node.name === name);
const root = () => `/debian-13/${lab.version}`;
const readAsAnn = (node: Machine) => read(node.nfs().as({ uid: 1001, gid: 1001 }), '/home', 'ann/essay');
const postAsRoot = (node: Machine, path: string, body: string) =>
  node.curl(`${tunnelAddress}${path}`, '--local-port', '700-900', '--data-binary', body);
const logInAnn = (node: Machine, password = 'secret-ann') =>
  postAsRoot(node, '/password/login', `ann\nconsole\n${password}`);
let n1: Machine;
let n2: Machine;
let tpm: SoftwareTpm;
let otherTpm: SoftwareTpm;

beforeAll(async () => {
  await lab.create(config(false));
  mkdirSync(join(lab.directory, 'shared/home/ann'), { recursive: true, mode: 0o755 });
  writeFileSync(join(lab.directory, 'shared/home/ann/essay'), essay);
  for (const path of ['ann', 'ann/essay']) chownSync(join(lab.directory, 'shared/home', path), 1001, 1001);
  tpm = await SoftwareTpm.start(join(lab.directory, 'tpm'));
  otherTpm = await SoftwareTpm.start(join(lab.directory, 'other-tpm'));
  await lab.serve();
  n1 = lab.plugIn(...nodes.n1);
});

afterAll(async () => {
  await Promise.all([tpm?.stop(), otherTpm?.stop()]);
  await lab.remove();
});

describe('turning the seal on', () => {
  it('waits for a running node, which keeps its root', async () => {
    expect(await read(n1.nfs(serverAddress), root(), 'etc/issue')).toBe('Debian\n');
    lab.configure(config(true));
    await lab.heard('sealed.waiting');
    expect(await lab.farm('status')).toMatch(
      /^the change to `sealed: true` takes effect when no node is running$.*^Not sealed\.$/ms,
    );
    expect(await read(n1.nfs(serverAddress), '/', 'etc/fstab')).toContain(`${serverAddress}:/home`);
  });

  it.each(['SIGTERM', 'SIGKILL'] as const)('goes on waiting after %s and a restart', async (signal) => {
    await lab.stop(signal);
    await lab.serve();
    expect(await read(n1.nfs(serverAddress), '/', 'etc/fstab')).toContain(`${serverAddress}:/home`);
    expect(await lab.farm('status')).toContain('it waits for n1;');
  });

  it('takes effect when that node boots again', async () => {
    await n1.askForAddress(bootRom);
    await lab.heard('sealed.changed');
    expect(await n1.boot()).toBe('registered');
    expect(await read(n1.nfs(), root(), 'etc/fstab')).toContain(`${tunnelAddress}:/home`);
    n2 = lab.plugIn(...nodes.n2);
    expect(await n2.openTunnel(tpm)).toBe('refused: no DHCP request came from the MAC address of n2');
    expect(await n2.boot(tpm)).toBe('registered');
    expect(await lab.farm('status')).toContain('Sealed. Attested by a TPM: n2. No TPM: n1.');
  });
});

describe('outside the tunnel', () => {
  it('the node’s own address gets no NFS, overlay or upload, and its reports are not heard', async () => {
    await expect(n1.nfs(serverAddress).mount('/')).rejects.toThrow('no NFS server answers');
    const status = (path: string, ...options: string[]) =>
      n1.curl(`${serverAddress}${path}`, '--output', '/dev/null', '--write-out', '%{http_code}', ...options);
    expect(await status('/boot/n1/overlay.tar')).toBe('404');
    expect(await status('/stage?stage=failed')).toBe('403');
    expect(await status('/agent/report', '--data', '{}')).toBe('403');
    expect(await status('/upload/log', '--upload-file', '/etc/hostname')).toBe('403');
    expect(await n1.curl(`${tunnelAddress}/stage?stage=root`)).toBe('noted');
  });

  it('a laptop cannot reach the tunnel’s address by a route, or get a tunnel', async () => {
    const laptop = lab.plugIn(foreignMac, '10.11.0.77');
    ip('-n', laptop.space, 'route', 'add', tunnelAddress, 'via', serverAddress);
    const received = () => ip('netns', 'exec', lab.space, 'nstat', '-asz', 'UdpInDatagrams', 'UdpNoPorts').toString();
    await laptop.run('socat', ['-u', 'STDIN', `UDP:${tunnelAddress}:7`], 'ping');
    await expect(laptop.curl(`${tunnelAddress}/status`, '--connect-timeout', '1')).rejects.toThrow(/Timeout|timed out/);
    expect(received()).toMatch(/UdpNoPorts +0 /);
    expect(await laptop.curl(`${serverAddress}/tunnel`, '--data', '1'.repeat(64))).toContain('There is nothing');
    laptop.unplug();
  });
});

describe('root on a node', () => {
  it('reads a user’s home only between her login and logout, and only on that node', async () => {
    expect(await logInAnn(n1, 'guess')).toBe('the password is wrong');
    expect(await readAsAnn(n1)).toBe(acces);
    await logInAnn(n1);
    expect([await readAsAnn(n1), await readAsAnn(n2)]).toEqual([essay, acces]);
    await postAsRoot(n1, '/password/logout', '1001');
    expect(await readAsAnn(n1)).toBe(acces);
  });

  it('finds no hash, and no secret of another node', async () => {
    await logInAnn(n1);
    expect(await read(n1.nfs(), '/', 'etc/userdb/ann.user')).toContain('"uid": 1001');
    expect(await read(n1.nfs(), '/', 'etc/userdb/ann.user-privileged')).not.toBeTypeOf('string');
    expect(await n1.curl(`${tunnelAddress}/boot/n2/overlay.tar`)).toContain('There is nothing');
  });

  it('cannot use another node’s address in its tunnel', async () => {
    ip('-n', n1.space, 'address', 'add', `${nodes.n2[1]}/32`, 'dev', 'lo');
    const asN2 = n1.curl(`${tunnelAddress}/stage?stage=failed`, '--interface', nodes.n2[1], '--connect-timeout', '1');
    await expect(asN2).rejects.toThrow(/Timeout|timed out/);
    ip('-n', n1.space, 'address', 'delete', `${nodes.n2[1]}/32`, 'dev', 'lo');
  });
});

describe('a laptop', () => {
  it('with the address and MAC of a running node gets nothing, and changes nothing', async () => {
    const before = await statusOf('n1');
    const laptop = lab.plugIn(foreignMac, nodes.n1[1]);
    // It tells the server its own MAC for the address, and gives the node's in DHCP.
    ip('-n', laptop.space, 'link', 'set', 'eth0', 'address', nodes.n1[0]);
    await laptop.askForAddress(bootRom);
    await laptop.askForAddress();
    ip('-n', laptop.space, 'link', 'set', 'eth0', 'address', foreignMac);
    ip('-n', lab.space, 'neighbour', 'replace', nodes.n1[1], 'lladdr', foreignMac, 'dev', 'eth1', 'nud', 'permanent');
    await laptop.curl(`${serverAddress}/boot/n1.ipxe`);
    expect(await laptop.openTunnel()).toBe('refused: n1 is running on another machine');
    expect(await statusOf('n1')).toEqual(before);
    ip('-n', lab.space, 'neighbour', 'delete', nodes.n1[1], 'dev', 'eth1');
    laptop.unplug();
    expect(await read(n1.nfs(), '/', 'etc/issue')).toBe('Debian\n');
  });

  it('cannot become a node that has a TPM, with another TPM or none', async () => {
    n2.unplug();
    n2 = lab.plugIn(...nodes.n2);
    expect(await n2.boot()).toMatch(/^refused: this machine has no TPM/);
    expect(await n2.boot(undefined, '?tpm-failed')).toMatch(/^refused: the TPM of this machine does not sign/);
    expect(await n2.boot(otherTpm)).toMatch(/^refused: this machine has another TPM.*farm node enroll n2$/);
    await expect
      .poll(() => lab.farm('status'), { timeout: 50_000 })
      .toContain('n2: the node was refused a tunnel: this machine has another TPM');
  });

  it('gets system files of a node without a TPM that is off, but no user’s, and the log shows it', async () => {
    const varTmp = async (client: Nfs3Client) => {
      const { handle } = await client.mount('/');
      const parent = await client.lookup(handle as Buffer, 'var');
      return (await client.lookup(parent.handle as Buffer, 'tmp')).handle as Buffer;
    };
    await n1.nfs().create(await varTmp(n1.nfs()), 'draft', { uid: 1001, mode: 0o644 });
    n1.unplug();
    lab.events.length = 0;
    n1 = lab.plugIn(...nodes.n1);
    expect(await n1.boot(undefined, '?tpm-failed')).toBe('registered');
    expect(await lab.heard('sealed.boot')).toMatchObject({ node: 'n1', attested: false });
    expect(await read(n1.nfs(), root(), 'etc/issue')).toBe('Debian\n');
    for (const client of [n1.nfs(), n1.nfs().as({ uid: 1001, gid: 1001 })]) {
      expect(await read(client, '/', 'var/tmp/draft')).toBe(acces);
      expect(await read(client, '/home', 'ann/essay')).toBe(acces);
      expect(await read(client, '/home/ann', 'essay')).toBe(acces);
    }
  });
});

describe('the administrator', () => {
  it('is told of a TPM that does not sign, and not to switch it on', async () => {
    expect(await lab.farm('status')).toContain('Attested by a TPM: n2. TPM does not sign: n1.');
    const facts = { missingPackages: [], imagesWithoutTunnel: [], status: await fetchStatus(lab.directory) };
    const findings = sealFindings(loadFarm(lab.directory), facts).filter(({ message }) => message.includes('TPM'));
    expect(findings).toMatchObject([{ message: expect.stringContaining('n1: the TPM does not sign') }]);
  });

  it('accepts a new mainboard with one command', async () => {
    expect(await lab.farm('node', 'enroll', 'n2')).toContain('boot it now');
    expect(await n2.boot(otherTpm)).toBe('registered');
    expect((await statusOf('n2'))?.seal).toEqual({ attested: true, secureBoot: false });
    const handshakes = () => ip('netns', 'exec', lab.space, 'nft', 'list set ip farm_sealed handshakes').toString();
    await expect.poll(handshakes).toContain(nodes.n2[1]);
  });

  it('kills the server, and tunnels and logins go on', async () => {
    await logInAnn(n1);
    await lab.stop('SIGKILL');
    await lab.serve();
    for (const node of [n1, n2]) expect(await read(node.nfs(), root(), 'etc/issue')).toBe('Debian\n');
    expect(await readAsAnn(n1)).toBe(essay);
  });

  it('locks a user, which ends her login', async () => {
    lab.configure(config(true, ['n1', 'n2'], true));
    await expect.poll(() => readAsAnn(n1)).toBe(acces);
  });

  it('removes a node, which ends its tunnel', async () => {
    const peers = () => ip('netns', 'exec', lab.space, 'wg', 'show', interfaceName(), 'allowed-ips').toString();
    expect(peers()).toContain(nodes.n2[1]);
    lab.configure(config(true, ['n1']));
    await expect.poll(peers).not.toContain(nodes.n2[1]);
    expect(peers()).toContain(nodes.n1[1]);
  });

  it('is told of a home that other users can read', async () => {
    const doctor = JSON.stringify(homeFindings(loadFarm(lab.directory)));
    expect(doctor).toContain(
      'every user, and so root on that user\'s node, can look into these home directories: /home/ann"',
    );
  });

  it('flushes the routing rules, and nothing leaves the tunnel until they are back', async () => {
    const onServer = (line: string) => ip('netns', 'exec', lab.space, 'sh', '-c', line).toString();
    const send = `echo secret | socat -u STDIN UDP:${nodes.n1[1]}:9,bind=${tunnelAddress} 2>&1 && echo sent; true`;
    expect(onServer(`ip rule delete table 51900; ${send}; ip rule`)).toMatch(/not permitted|lookup 51900/);
    // A network manager that claims every interface also removes the address.
    onServer(`ip address flush dev ${interfaceName()}`);
    await expect.poll(() => onServer(send), { timeout: 50_000 }).toBe('sent\n');
  });

  it('deletes the interface by mistake, and it comes back', async () => {
    ip('-n', lab.space, 'link', 'delete', interfaceName());
    await lab.heard('sealed.reopened');
    expect(await read(n1.nfs(), '/', 'etc/issue')).toBe('Debian\n');
  });

  it('removes the server’s address, and the log says how to get it back', async () => {
    ip('-n', lab.space, 'address', 'flush', 'dev', 'eth1');
    const command = `ip addr add ${serverAddress}/24 dev eth1`;
    expect(await lab.heard('serve.address-lost')).toMatchObject({ hint: expect.stringContaining(command) });
    ip('netns', 'exec', lab.space, ...command.split(' '));
  });

  it('turns the seal off, which leaves no interface, rule or filter', async () => {
    await n1.curl(`${tunnelAddress}/stage?stage=leaving`);
    await n1.askForAddress(bootRom);
    lab.configure(config(false, ['n1']));
    await lab.heard('sealed.changed');
    expect(await read(n1.nfs(serverAddress), '/home', 'ann/essay')).toBe(essay);
    expect(ip('netns', 'exec', lab.space, 'sh', '-c', 'ip link; ip rule; nft list tables').toString()).not.toMatch(
      /farm|198\.19\./,
    );
  });
});

function interfaceName(): string {
  return /farm-\w+/.exec(ip('-n', lab.space, 'link').toString())?.[0] ?? 'none';
}
