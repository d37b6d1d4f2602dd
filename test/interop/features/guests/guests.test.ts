// Runs the scripts of guest logins with the real PAM, nftables and kernel, in namespaces. pamtester stands for LightDM,
// which test/long/guests.test.ts uses. The node's only neighbor has all other addresses, and answers on every port used here.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import { quoted } from '../../../../src/base/shell.ts';
import { guestLoginIds } from '../../../../src/cluster/user-ids.ts';
import { checkout } from '../../../support/checkout.ts';
import { featureFiles } from '../../../support/feature-files.ts';
import { ip, makeSpaces, removeNamespaces } from '../../support/namespaces.ts';

const nodeSpace = `guests-node-${process.pid}`;
const worldSpace = `guests-world-${process.pid}`;
const account = '/usr/lib/farm/guest-login/account';

/** The farm's network is not a private one, so that only farm.yaml can tell it from the internet (RFC 5737). */
const addresses = {
  server: '192.0.2.1',
  otherNode: '192.0.2.12',
  nodeBehindRelay: '203.0.113.12',
  intranet: '172.16.0.5',
  internet: '198.51.100.53',
};
const ports = [22, 53, 80, 2049, 8080];

const config = `name: lab
sealed: false
networks:
  main: { interface: eth1, address: 192.0.2.1/24 }
  annex: { via: main, address: 203.0.113.0/24, router: 203.0.113.1 }
users: { ann: { uid: 1500, home: /var/homes/ann } }
profiles: { default: { guest: auto } }
nodes: { n1: { id: 1, mac: "52:54:00:12:34:56", ip: 192.0.2.11 } }
`;

/** The image's part of both PAM services. Its last line runs the test's program as the session's user. */
const imageService = `auth required pam_permit.so
account required pam_permit.so
session required pam_exec.so seteuid stdout type=open_session /usr/local/bin/test-session
`;
const testSession = /* sh */ `#!/bin/sh
cd / && exec /usr/bin/setpriv --reuid "$PAM_USER" --regid "$(id -g "$PAM_USER")" --clear-groups --reset-env /bin/sh -c "$LINE" 2>&1
`;

let scratch: string;
let world: ChildProcess;
let node: ChildProcess;

function put(path: string, text: string, mode = 0o644): void {
  const file = join(scratch, 'overlay', path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text, { mode });
}

async function boot(): Promise<void> {
  const script = fileURLToPath(new URL('node.sh', import.meta.url));
  const unshare = ['unshare', '--mount', '--pid', '--ipc', '--fork', '--kill-child', 'sh', script, scratch];
  node = spawn('nsenter', [`--net=/run/netns/${nodeSpace}`, ...unshare], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(node.stdout!, 'data');
}

async function pullPlug(): Promise<void> {
  node.stdin?.end();
  await once(node, 'exit');
  ip('netns', 'exec', nodeSpace, 'nft', 'flush', 'ruleset');
}

function attempt(line: string): { readonly status: number | null; readonly output: string } {
  const init = readFileSync(`/proc/${node.pid}/task/${node.pid}/children`, 'utf8').trim();
  const { status, stdout } = spawnSync(
    'nsenter',
    ['-t', init, '-m', '-p', '-n', '-i', 'sh', '-ec', `exec 2>&1; ${line}`],
    {
      encoding: 'utf8',
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
    },
  );
  return { status, output: stdout.trim() };
}

function asRoot(line: string): string {
  const { status, output } = attempt(line);
  if (status !== 0) throw new Error(`status ${status} of ${line}\n${output}`);
  return output;
}

const login = (user: string, line: string, service = 'lightdm-autologin'): string =>
  `pamtester -E ${quoted(`LINE=${line}`)} ${service} ${user} open_session`;

function inSession(user: string, line: string, service?: string): string {
  return asRoot(login(user, line, service)).replace(/\n?pamtester: .*$/, '');
}

/** Returns those of `targets` (address/port) to which the user can connect. */
function reached(user: string, targets: readonly string[]): readonly string[] {
  const tries = targets.map((target) => `if bash -c ': </dev/tcp/${target}' 2>/dev/null; then echo ${target}; fi`);
  return inSession(user, tries.join('; ')).split('\n').filter(Boolean);
}

beforeAll(async () => {
  makeSpaces([nodeSpace, worldSpace]);
  ip('-n', nodeSpace, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', worldSpace);
  for (const [space, host] of [
    [nodeSpace, 11],
    [worldSpace, 1],
  ] as const) {
    ip('-n', space, 'address', 'add', `192.0.2.${host}/24`, 'dev', 'eth0');
    ip('-n', space, 'address', 'add', `2001:db8::${host}/64`, 'dev', 'eth0', 'nodad');
    ip('-n', space, 'link', 'set', 'eth0', 'up');
  }
  for (const address of Object.values(addresses)) ip('-n', worldSpace, 'address', 'add', `${address}/32`, 'dev', 'lo');
  ip('-n', nodeSpace, 'route', 'add', 'default', 'via', addresses.server);
  const listen = `Promise.all(${JSON.stringify(ports)}.map((port) => new Promise((done) =>
    require('net').createServer((socket) => socket.destroy()).listen(port, done)))).then(() => console.log('ready'))`;
  world = spawn('ip', ['netns', 'exec', worldSpace, process.execPath, '-e', listen]);
  await once(world.stdout!, 'data');
});

afterAll(() => {
  world?.kill();
  removeNamespaces([nodeSpace, worldSpace]);
});

beforeEach(async () => {
  // overlayfs refuses an upper directory inside its lower one.
  scratch = mkdtempSync('/dev/shm/farm-guests-');
  for (const { path, text, mode, isPrepended } of featureFiles('guests', config, 'n1'))
    put(path, isPrepended ? text + imageService : text, mode);
  for (const path of ['usr/lib/farm/choose-text', 'usr/lib/farm/session-root.sh'])
    put(path, readFileSync(join(checkout, 'templates/root', path), 'utf8'), 0o755);
  put('usr/local/bin/test-session', testSession, 0o755);
  put('etc/resolv.conf', `nameserver ${addresses.server}\n`);
  put('etc/nsswitch.conf', 'passwd: files systemd\ngroup: files systemd\nhosts: files\n');
  put('etc/userdb/ann.user', '{ "userName": "ann", "uid": 1500, "gid": 1500, "homeDirectory": "/var/homes/ann" }');
  await boot();
});

afterEach(async () => {
  await pullPlug();
  rmSync(scratch, { recursive: true });
});

it('gives each guest a new uid that counts as automatic, and leaves /etc alone', () => {
  const first = asRoot(`${account} add`);
  const uid = Number(inSession(first, 'id -u'));
  expect(uid).toBeGreaterThanOrEqual(guestLoginIds.first);
  expect(uid).toBeLessThanOrEqual(guestLoginIds.last);
  expect(asRoot('ls /run/farm/automatic-sessions')).toBe(String(uid));
  asRoot(`${account} remove ${first}`);
  expect(asRoot('ls /run/farm/automatic-sessions')).toBe('');
  expect(Number(inSession(asRoot(`${account} add`), 'id -u'))).not.toBe(uid);
  expect(asRoot('find /etc -newer /dev/shm')).toBe('');
});

it('goes round its range of uids, and skips those of other users and groups', () => {
  const { first, last } = guestLoginIds;
  asRoot(`mkdir /run/farm-guest-logins; echo ${last - 1} >/run/farm-guest-logins/last-uid`);
  expect(asRoot(`id -u $(${account} add)`)).toBe(String(last));
  asRoot(`echo ldap:x:${first}:100::/:/bin/sh >>/etc/passwd; echo staff2:x:${first + 1}: >>/etc/group`);
  expect(asRoot(`id -u $(${account} add)`)).toBe(String(first + 2));
});

it('skips the uid of a running program, which the logout would kill, even if no account has it', () => {
  const { first } = guestLoginIds;
  asRoot(`mkdir /run/farm-guest-logins; echo ${first} >/run/farm-guest-logins/last-uid`);
  asRoot(`setpriv --reuid ${first + 1} sh -c 'sleep 600 >/dev/null 2>&1 &'`);
  asRoot(`${account} remove $(${account} add)`);
  expect(asRoot(`pgrep -c -r R,S,D -U ${first + 1} || true`)).toBe('1');
});

it.each(['lightdm-autologin', 'systemd-user'])("shows a guest nobody's files in a session of %s", (service) => {
  const files = [
    '/home/bob',
    '/var/homes/ann',
    '/mfs/2',
    '/hpc',
    '/opt/data',
    '/media/nas',
    '/run/munge',
    '/tmp',
    '/dev/shm',
  ];
  asRoot('mkdir -p /opt/data; mount -t tmpfs -o mode=755 shared /opt/data');
  for (const path of files) asRoot(`mkdir -p ${path}; echo ${path} >${path}/readable`);
  const read = `cat ${files.map((path) => `${path}/readable`).join(' ')} 2>/dev/null; true`;
  expect(inSession('ann', read, service).split('\n')).toEqual(files);
  expect(inSession(asRoot(`${account} add`), read, service)).toBe('');
});

it('shows a guest its USB stick, but no other mount that comes after the login', () => {
  const guest = asRoot(`mkdir -p /opt/data; ${account} add`);
  const pid = inSession(guest, 'sleep 600 >/dev/null 2>&1 & echo $!');
  const paths = ['/opt/data', '/late', `/media/${guest}/stick`];
  for (const path of paths) asRoot(`mkdir -p ${path}; mount -t tmpfs late ${path}; echo ${path} >${path}/file`);
  expect(asRoot(`nsenter -t ${pid} -m cat ${paths.join('/file ')}/file 2>/dev/null || true`)).toBe(paths[2]);
  asRoot(`${account} remove ${guest}`);
  expect(attempt(`ls /media/${guest}`).status).not.toBe(0);
});

it("shares a guest's files among its sessions, within a limit, and keeps them out of the root", () => {
  asRoot('mkdir -m 1777 /var/open-to-all');
  const guest = asRoot(`${account} add`);
  inSession(guest, 'echo one >~/file; echo two >/tmp/file');
  expect(inSession(guest, 'cat ~/file /tmp/file', 'systemd-user')).toBe('one\ntwo');
  expect(inSession(guest, 'touch /var/open-to-all/file || true')).toContain('Read-only file system');
  asRoot(`mount -o remount,size=1m /run/farm-guest-logins/${guest}`);
  for (const place of ['~', '/tmp', '/var/tmp', '/dev/shm', '/run/lock'])
    expect(inSession(guest, `head -c 2M /dev/zero >${place}/big; rm ${place}/big`)).toContain('No space left');
});

/** Leaves files and a process, and what LightDM and logind would store. */
function useAsGuest(): string {
  const guest = asRoot(`${account} add`);
  inSession(guest, 'for place in ~ /tmp /var/tmp /dev/shm /run/lock; do echo mine >$place/diary; done');
  inSession(guest, 'trap "" TERM HUP; setsid sleep 600 >/dev/null 2>&1 &');
  asRoot(`mkdir -p /var/lib/lightdm-data/${guest} /var/lib/systemd/linger; touch /var/lib/systemd/linger/${guest}`);
  return guest;
}

function tracesOf(guest: string): string {
  const files = `find /run /media /var/lib/farm /var/lib/lightdm-data /var/lib/systemd /dev/shm -name '${guest}*' -o -name diary`;
  return asRoot(
    `${files}; pgrep -x -r S sleep || true; { nft list tables; cat /proc/mounts; } | grep ${guest} || true`,
  );
}

it.each([
  ['a logout', async (guest: string) => void asRoot(`${account} remove ${guest}`)],
  ['a crash of LightDM', async () => undefined],
  ['a pulled plug', () => pullPlug().then(boot)],
])('leaves the next guest nothing of the last after %s', async (_, end) => {
  const guest = useAsGuest();
  expect(tracesOf(guest)).toContain('diary');
  await end(guest);
  const next = asRoot(`${account} add`);
  expect(tracesOf(guest)).toBe('');
  expect(inSession(next, 'find ~ /tmp /var/tmp /dev/shm /run/lock -name diary')).toBe('');
});

it("removes a guest's System V IPC objects, and nobody else's", () => {
  const guest = asRoot(`${account} add`);
  for (const user of [guest, 'ann']) inSession(user, 'ipcmk -p 0666 -M 4096 -Q -S 1');
  asRoot(`${account} remove ${guest}`);
  expect(asRoot("ipcs | awk '/^0x/ { print $3 }'")).toBe('1500\n1500\n1500');
});

it('removes no account or directory that it has not made', () => {
  asRoot('mkdir -p /var/lib/lightdm-data/guest-0123abcd');
  for (const name of ['guest-0123abcd', 'ann', '..']) expect(attempt(`${account} remove ${name}`).status).toBe(1);
  asRoot(`${account} add; test -d /var/lib/lightdm-data/guest-0123abcd`);
});

it('lets a guest reach the internet and its name server, and nothing near', () => {
  const targets = [...Object.values(addresses), '2001:db8::1'].flatMap((host) =>
    ports.map((port) => `${host}/${port}`),
  );
  const guest = asRoot(`${account} add`);
  expect(reached('ann', targets)).toEqual(targets);
  const onInternet = [22, 53, 80, 8080].map((port) => `${addresses.internet}/${port}`);
  expect(reached(guest, targets)).toEqual([`${addresses.server}/53`, ...onInternet]);
});

it("opens the ports that the administrator names, except those of farm's files", () => {
  const { server, intranet } = addresses;
  asRoot(`echo ${intranet} catalog >>/etc/hosts`);
  asRoot(
    `printf '# ours\\ncatalog 80\\n${server} 8080 # proxy\\n${server} 80\\n${server} 2049\\n' >/etc/farm/guest-allowed`,
  );
  const targets = [server, intranet].flatMap((host) => [80, 2049, 8080].map((port) => `${host}/${port}`));
  expect(reached(asRoot(`${account} add`), targets)).toEqual([`${server}/8080`, `${intranet}/80`]);
});

it.each([
  ['rm /usr/sbin/nft', 'the image has no nft'],
  ['ln -sf /bin/false /usr/sbin/nft', 'its firewall could not be loaded'],
  ['echo catalog >/etc/farm/guest-allowed', 'must be a host and a port'],
  ['sed -i /farm/d /etc/pam.d/systemd-user', '/etc/pam.d/systemd-user lacks the line'],
  ['sed -i s/systemd// /etc/nsswitch.conf', 'it needs libnss-systemd'],
  ['rm /etc/farm/guest-login', 'neither guest nor kiosk'],
])('refuses a guest after: %s', (damage, message) => {
  asRoot(damage);
  expect(attempt(`${account} add`)).toEqual({ status: 1, output: expect.stringContaining(message) });
  expect(asRoot("find /run /media /var/lib -maxdepth 3 -name 'guest-????????*'")).toBe('');
});

it('opens no session for a guest whose root cannot be made, and still one for a user', () => {
  const guest = asRoot(`${account} add`);
  asRoot('rm /etc/security/namespace.d/farm-guest-login.conf');
  const { status, output } = attempt(login(guest, 'echo inside'));
  expect(status).not.toBe(0);
  expect(output).not.toContain('inside');
  expect(inSession('ann', 'echo inside')).toBe('inside');
});
