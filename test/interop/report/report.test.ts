// Plants names and secrets in a farm, lets real clients talk to its server, and reads what farm report writes.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { mac } from '../../../src/base/addresses.ts';
import { composeDiscover } from '../../../src/protocols/dhcp/discover.ts';
import { encodePacket } from '../../../src/protocols/dhcp/packet.ts';
import { readBootEvents } from '../../../src/report/boot-events.ts';
import { command } from '../../support/farm-under-test.ts';
import { fakeProgram } from '../../support/on-path.ts';
import { ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const server = `fr${process.pid % 10_000}s`;
const pc = `fr${process.pid % 10_000}p`;
const scratch = mkdtempSync(join(tmpdir(), 'farm-report-'));
const directory = join(scratch, 'teacher-zumwalt', 'farm');
const configPath = join(directory, 'farm.yaml');

const hash = `$6$saltsalt$${'Qx7'.repeat(28)}Qx`;
const sshKey = 'AAAAC3NzaC1lZDI1NTE5AAAAINf3PhNIV8/va45q6LQmTuoMT56niz51+EeOfUgrJz6O';

const config = `# Ask Mrs Quimby; the switch's password is commentsecret
name: hillcrest
domain: hillcrest.example
auto_shim: false
local_boot: firmware
vars: { wifi: varsecret }
printer: ipp://printhost.example/printers/staffroom
backup: { to: "rest:https://keeper:urlsecret@backup.example/repo" }
node_logs: true
ssh_keys: [ssh-ed25519 ${sshKey} quimby@laptop]
options: { 252: "http://proxyuser:optionsecret@10.11.0.1/wpad.dat" }
users:
  annika: { uid: 1001, full_name: Annika Lindqvist, password: "${hash}", class: 7zebra, born: 2014-03-09 }
  storm: { uid: 1002, full_name: Storm Driver, school_id: S998877 }
groups:
  class-7zebra: { gid: 70000, class: 7zebra }
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
profiles:
  default: { shared: [/home], kernel_args: [nomodeset, iscsi.password=argsecret, pin=4711] }
  room-7zebra:
    tags: [zebratag]
    mounts: { /data/annika: { from: //nas/lindqvist, type: cifs, options: [password=mountsecret] } }
    power: { ipmi: { address: 10.9.0.1, user: bmcuser, password_file: bmcsecret } }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11, uuid: 4c4c4544-0035-3010-8054-b4c04f4e4431 }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12, loader: pxelinux }
  bertram-desk: { id: 3, mac: "52:54:00:00:00:03", ip: 10.11.0.13, profile: room-7zebra }
  n4: { id: 4, mac: "52:54:00:00:00:04", ip: 10.11.0.14 }
`;

/** Besides those of farm.yaml: a former user, an LDAP user, strangers' host names and serial numbers. */
const planted =
  `quimby commentsecret hillcrest varsecret printhost staffroom keeper urlsecret optionsecret proxyuser annika lindqvist
  saltsalt Qx7 zebra 2014-03-09 storm S998877 argsecret =4711 mountsecret bmcuser bmcsecret bertram 4c4c4544 b4c04f4e4431
  zumwalt formerfred ldapolga petrova thesis cecilia dagobert SN55443322 ${sshKey}`.split(/\s+/);

const kernelLog = `<6>[    1.000000] usb 1-1: Product: Cecilia's phone
<4>[    2.000000] e1000e 0000:00:19.0 eth0: Detected Hardware Unit Hang
<3>[    3.000000] r8169 0000:02:00.0: firmware: failed to load rtl_nic/rtl8168h-2.fw (-2)
<3>[    4.000000] Out of memory: Killed process 812 (thesis-ldapolga) total-vm:1024kB
<4>[    5.000000] NFS: cannot write /home/ldapolga/Olga Petrova thesis.odt
<4>[    6.000000] usb 1-1: SerialNumber: SN55443322
<4>[    7.000000] \x1b[2JStorm Driver was here`;

const dmesg = fakeProgram('dmesg', `console.log(${JSON.stringify(kernelLog)});`);
/** n2 runs the command on this machine. The third node prints its model, and hangs. */
const ssh = fakeProgram(
  'ssh',
  `const [address, ...words] = args.slice(args.indexOf('--') + 1);
if (address === '10.11.0.12') {
  console.log('pci 0000:00:19.0 020000 8086 1502 1028 047e e1000e\\nusb 1-1:1.0 03 046d c077 usbhid');
  require('node:child_process').execSync(words.join(' '), { stdio: 'inherit' });
} else {
  console.log('product_name OptiPlex 790\\nbios_version A22\\nproduct_serial SN55443322');
  setInterval(() => {}, 1000);
}`,
);

function inside(space: string, ...words: readonly string[]) {
  return spawnSync('ip', ['netns', 'exec', space, ...words], { cwd: scratch, encoding: 'utf8', timeout: 60_000 });
}

function farmReport(...words: readonly string[]) {
  return inside(server, command, '-C', directory, 'report', ...words);
}

/** Returns the text of a new report, in which nothing planted may be. */
function reportText(...words: readonly string[]): string {
  const { status, stdout, stderr } = farmReport(...words);
  expect([status, stderr]).toEqual([0, '']);
  expect(stdout).toContain('Read it before you send it');
  const text = readFileSync(/^Wrote (.*)\. Nothing was sent/.exec(stdout)![1]!, 'utf8');
  const masterKey = readFileSync(join(directory, 'state', 'key'), 'utf8').trim();
  expect([...planted, masterKey].filter((word) => text.toLowerCase().includes(word.toLowerCase()))).toEqual([]);
  expect(text).toMatch(/^[ -~\n]+$/);
  return text;
}

function section(text: string, title: string): string {
  return text.split(/^== /m).find((part) => part.startsWith(title)) ?? '';
}

/** Broadcasts a ROM's DISCOVER that has a host name and a UUID. */
function sendDiscover(nic: string, firmware: 'bios' | 'efi-x64'): void {
  const packet = composeDiscover({ mac: mac(nic) }, firmware, 'rom');
  const options = new Map(packet.options)
    .set(12, Buffer.from('dagobert-pc'))
    .set(97, Buffer.from(`00${'4c4c454400353010'.repeat(2)}`, 'hex'));
  const program = `const socket = require('node:dgram').createSocket('udp4');
socket.bind(68, () => socket.send(Buffer.from(process.argv[1], 'hex'), 67, '10.11.0.1', () => socket.close()));`;
  inside(pc, process.execPath, '-e', program, encodePacket({ ...packet, options }).toString('hex'));
}

beforeAll(async () => {
  makeSpaces([server, pc]);
  ip('-n', server, 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', pc);
  ip('-n', server, 'addr', 'add', '10.11.0.1/24', 'dev', 'eth1');
  ip('-n', server, 'link', 'set', 'eth1', 'up');
  ip('-n', pc, 'link', 'set', 'eth0', 'address', '52:54:00:00:00:77', 'up');
  for (const last of [11, 12, 13]) ip('-n', pc, 'addr', 'add', `10.11.0.${last}/32`, 'dev', 'eth0');
  ip('-n', pc, 'route', 'add', '10.11.0.0/24', 'dev', 'eth0');
  mkdirSync(directory, { recursive: true });
  const init = ['init', directory, '--no-sealed', '--name', 'lab', '--interface', 'eth1', '--address', '10.11.0.1/24'];
  execFileSync('ip', ['netns', 'exec', server, command, ...init], { stdio: 'pipe' });
  writeFileSync(configPath, config);
  mkdirSync(join(directory, 'shared', 'home', 'formerfred'), { recursive: true });
  writeFileSync(join(directory, 'overlays', 'root', 'ldapolga.hbs'), '{{#if petrova}}');

  const serving = spawn('ip', ['netns', 'exec', server, command, '-C', directory, 'serve', '--only', 'dhcp,http']);
  let log = '';
  serving.stdout.on('data', (chunk: Buffer) => {
    log += chunk.toString();
  });
  await vi.waitUntil(() => log.includes('serve.ready'), 30_000);
  sendDiscover('52:54:00:00:00:01', 'bios');
  sendDiscover('52:54:00:00:00:99', 'efi-x64');
  inside(pc, 'udhcpc', ...'-i eth0 -f -n -q -t 1 -T 1 -s /bin/true -x hostname:cecilias-phone -V dagobert'.split(' '));
  const get = (from: string, path: string) => inside(pc, 'curl', '--interface', from, `http://10.11.0.1/${path}`);
  get('10.11.0.12', 'home/ldapolga/thesis.odt');
  get('10.11.0.12', 'stage?stage=failed&detail=cannot%20mount%20/home/formerfred%20of%20Olga%20Petrova');
  for (const from of ['10.11.0.12', '10.11.0.13']) get(from, 'stage?stage=up');
  const nodesUp = () => readBootEvents(directory).events.filter(({ fields }) => fields['stage'] === 'up').length;
  await vi.waitUntil(() => nodesUp() === 2, 30_000);
  serving.kill('SIGKILL');
  await once(serving, 'exit');
}, 60_000);

afterAll(() => {
  removeNamespaces([server, pc]);
  ssh.remove();
  dmesg.remove();
  rmSync(scratch, { recursive: true });
});

it('has the useful facts and none of the planted ones, after the server was killed', { timeout: 60_000 }, () => {
  const text = reportText('n[1-2,4]');
  expect(section(text, 'Versions')).toContain(`Node.js: ${process.versions.node}`);
  expect(section(text, 'Missing')).toContain('farm serve is not running');
  expect(section(text, 'Doctor')).toContain('BAD   image debian-13: the image is not built, so its nodes have nothing');
  for (const line of ['node_logs: true', 'address: 10.11.0.1/24', 'loader: pxelinux', 'nomodeset', 'users: (2 left'])
    expect(section(text, 'farm.yaml')).toContain(line);
  expect(section(text, 'Node n1')).toMatch(
    /stage: dhcp[\s\S]*\(60\): PXEClient:Arch:00000[\s\S]*dhcp\.offer asked=DISC/,
  );
  expect(section(text, 'Node n2')).toContain('stage=failed detail="cannot mount /home/*** of ***"');
  for (const fact of [
    'PCI 0000:00:19.0 8086:1502 subsystem 1028:047e class 020000 driver e1000e',
    'USB 1-1:1.0 046d:c077 class 03 driver usbhid',
    'e1000e 0000:00:19.0 eth0: Detected Hardware Unit Hang',
    'firmware: failed to load rtl_nic/rtl8168h-2.fw (-2)',
    'Out of memory: Killed process 812',
  ])
    expect(section(text, 'Node n2')).toContain(fact);
  expect(section(text, 'Node n4')).toContain('never seen');
  expect(text).not.toContain('Node node#3');
  const strangers = section(text, 'Machines that are no node');
  expect(strangers).toMatch(/52:54:00:00:00:99:[\s\S]*PXEClient:Arch:00007[\s\S]*reason=unknown-machine/);
  expect(strangers).toContain('52:54:00:00:00:77: an operating system');
});

it('keeps what a node has printed before it hung, and says what is missing', { timeout: 60_000 }, () => {
  const text = reportText('bertram-desk', '--timeout', '3');
  expect(section(text, 'Node node#3')).toMatch(/model: OptiPlex 790\nfirmware: A22/);
  expect(section(text, 'Missing')).toContain("node#3's remaining facts: it did not finish in time");
});

it.each([
  ['a misplaced user', config.replace('  storm:', 'storm:').replace('loader: pxelinux', `loader: "${hash}"`)],
  ['a syntax error', config.replace('full_name: Annika', 'full_name: [Annika').replace('    tags:', '   tags:')],
])('works with %s in farm.yaml', { timeout: 60_000 }, (_, broken) => {
  writeFileSync(configPath, broken);
  onTestFinished(() => writeFileSync(configPath, config));
  const text = reportText('n1', '--timeout', '1');
  expect(section(text, 'Missing')).toMatch(/a valid farm\.yaml: FARM\/farm\.yaml:\d+:\d+/);
  expect(section(text, 'farm.yaml')).toContain('auto_shim: false');
  expect(section(text, 'Node n1')).toMatch(/stage: dhcp[\s\S]*PXEClient:Arch:00000/);
});

it('overwrites no file', { timeout: 60_000 }, () => {
  const own = join(scratch, 'own');
  mkdirSync(own);
  writeFileSync(join(own, 'farm-report.txt'), 'mine');
  symlinkSync('nowhere', join(own, 'farm-report-2.txt'));
  const refusal = farmReport('--out', join(own, 'farm-report.txt'));
  expect([refusal.status, refusal.stderr]).toEqual([2, expect.stringContaining('exists already')]);
  inside(server, 'env', '-C', own, command, '-C', directory, 'report', 'n4', '--timeout', '1');
  expect(readFileSync(join(own, 'farm-report.txt'), 'utf8')).toBe('mine');
  expect(statSync(join(own, 'farm-report-3.txt')).mode & 0o777).toBe(0o600);
});
