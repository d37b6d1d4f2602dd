// Asks a farm about one part of the fixture, and writes the answers to TOP/said/PART.json. It keeps values and codes,
// never messages.
//   node look.mjs CHECKOUT TOP PART    under isolated.sh, with the fixture in TOP/PART
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ask, makeRoom, parsed, read, request, until } from '../../50022bf/lib/room.mjs';
import { keyLines } from '../../lib/json-lines.mjs';
import { takeUpgradeStep } from '../../lib/upgrade-step.mjs';
import { Farm, machines, nfs, on, server } from '../../lib/world.mjs';
import { askTunnel, call, openTunnel, registerBootKey, reportUp, sha256, tunnelServer } from './pc.mjs';

const [checkout, top, part] = process.argv.slice(2);
const own = (...path) => join(top, part, ...path);
const known = JSON.parse(readFileSync(own('known.json'), 'utf8'));
const farm = new Farm(checkout, own(part === 'interface' ? 'school' : part));
const said = {};
const as = (login) => ({ deed: 'as', uid: known.uids[login], gid: known.uids[login] });

/** Runs a command. Keeps its exit status, its error code, and what `pick` takes from its JSON. */
async function command(words, { input, pick = (value) => value, note = '' } = {}) {
  const { status, out, complaint } = await ask(farm, words.split(' '), { input, cwd: own() });
  const value = parsed(out);
  const code = parsed(complaint.trim().split('\n').at(-1)).error?.code;
  said[`farm ${words}${note}`] = { status, code, json: typeof value === 'object' ? pick(value) : undefined };
  return out;
}
const keysOnly = (value) => [...new Set(keyLines(value, '').map((line) => line.trim()))];

async function served(look) {
  await farm.serve();
  await look();
  said['errors in the log'] = JSON.stringify(farm.events.filter(({ level }) => level === 'error'));
  await farm.stop();
}

async function lookAtInterface() {
  const namesake = 'Surname,Forename,Class\nOkafor,Nia,5c\nNew,Pat,5c\n';
  await command('user import - --json', { input: namesake });
  await command('user import - --match 2=new --must-change --json', { input: namesake, pick: keysOnly });
  await command('user import - --columns family=1,given=2 --class 6b --encoding windows-1250 --no-password --json', {
    input: Buffer.from('\x8aimek;Jan\n', 'latin1'),
    pick: ({ notes: _, ...values }) => values,
  });
  await command('user teach bhart 6b --json');

  const base = {
    name: 'sample',
    networks: { main: { interface: 'farm0', address: '10.11.0.1/24', range: '10.11.0.10-10.11.0.99' } },
    profiles: { default: { shared: ['/home'] } },
  };
  const samples = JSON.parse(readFileSync(new URL('../farm-yaml.json', import.meta.url), 'utf8'));
  for (const [name, keys] of Object.entries({ 'an unknown key': { no_such_key: 1 }, ...samples })) {
    writeFileSync(join(farm.directory, 'farm.yaml'), JSON.stringify({ ...base, ...keys }));
    await command('node list --json', { note: `: ${name}` });
  }
  // The two servers are upgraded one at a time, so the secrets that they derive must stay.
  await command('unit --ha --out ha');
  said['ha files'] = readdirSync(own('ha'), { recursive: true }).filter((path) => statSync(own('ha', path)).isFile());
  said['corosync key'] = sha256(readFileSync(own('ha/etc/corosync/authkey')));
  said.drbd = readFileSync(own('ha/etc/drbd.d/farm.res'), 'utf8').match(/(shared-secret|address|device) .*/g);
  const key = () => readFileSync(join(farm.directory, 'state/key'), 'utf8');
  const before = key();
  await command('replace-keys --yes');
  said['the key is replaced'] = key() !== before;
}

/** Returns owner, mode and digest of the files in /home that nodes and teachers made, by path. */
function homeFiles() {
  const home = join(farm.directory, 'shared/home');
  const paths = readdirSync(home, { recursive: true }).filter((path) => /\.txt$|\/key$|class-\w+$/.test(path));
  const about = (path) => {
    const stat = statSync(path);
    const digest = stat.isFile() ? sha256(readFileSync(path)).slice(0, 12) : 'directory';
    return `${stat.uid}:${stat.gid} ${(stat.mode & 0o7777).toString(8)} ${digest}`;
  };
  return Object.fromEntries(paths.sort().map((path) => [`/${path}`, about(join(home, path))]));
}

async function lookAtBoots() {
  // The first new file takes the object number that `known.handles.later` has in another copy of the farm.
  nfs('n1', [
    { deed: 'mount', path: '/' },
    { deed: 'write', path: '/root/other', text: 'another file\n' },
  ]);
  const held = nfs(
    'n1',
    Object.values(known.handles).map((handle) => ({ deed: 'held', handle })),
  );
  said.handles = Object.fromEntries(Object.keys(known.handles).map((name, index) => [name, held[index]]));

  await reportUp('n1', known.bootKey, 20, 'signed');
  await reportUp('n1', sha256('another key'), 30, 'unsigned');
  const status = (await request('/status')).body;
  said['stage of n1'] = status.nodes.find(({ name }) => name === 'n1').detail;
  said.progress = keysOnly({ ...status.progress, booting: [] });

  const image = `/images/school/${readlinkSync(join(farm.directory, 'images/school/current'))}`;
  const menu = async (name) => (await call(name, `/boot/${name}.ipxe`)).body.match(/farm\.pack=\S+|\/initramfs\S*/g);
  said['menu with stored modules'] = await menu('n2');
  await call('kiosk', '/modules?names=e1000');
  said['menu with reported modules'] = await menu('kiosk');
  for (const file of ['initramfs-e1000', 'boot.pack', 'boot.pack.pieces', 'root.squashfs.pieces'])
    said[file] = sha256(on('n2', 'curl', '-sf', `http://${server}:8088${image}/${file}`).out);
  await call('n2', `${image}/boot.pack.peers`);
  said['boot.pack.peers'] = await call('kiosk', `${image}/boot.pack.peers`);
  said['POST /boot-key'] = await registerBootKey('kiosk', sha256('a new boot'));
}

async function lookAsTeacher() {
  const api = async (path, { body, token = 'teacher', pick = (value) => value } = {}) => {
    const method = body === undefined ? 'GET' : 'POST';
    const answer = await request(`/api/v1${path}`, { method, body, token: known.tokens[token], seconds: 120 });
    const json = answer.status === 200 ? pick(answer.body) : answer.body.error?.code;
    said[`${method} ${path} as ${token}`] = { status: answer.status, json };
  };
  await api('/session');
  await api('/session', { token: 'nobody', body: { user: 'bhart', password: known.password } });
  await api('/images');
  await api('/classes');
  await api('/classes', { token: 'teacher with a former password' });
  await api('/classes/class-8a/handouts');
  await api('/classes/class-8a/hand-out', { body: { folder: 'sums' } });
  await api('/classes/class-8a/collect', { body: { folder: 'sums' } });
  await api('/pupils/nokafor/password', { body: {}, pick: keysOnly });
}

async function lookAtPasswords() {
  const record = (login) => parsed(Object.values(read('n2', [`/etc/userdb/${login}.user`]))[0]);
  for (const login of ['elund', 'aruiz', 'ida.brook']) said[`record of ${login}`] = record(login);
  const check = (password) => call('n2', '/password/check', { body: `elund\nconsole\n${password}` });
  said['POST /password/check, wrong'] = (await check('wrong')).status;
  const hash = `$6$${'s'.repeat(16)}$${'h'.repeat(86)}`;
  const ticket = (await check(known.password)).body;
  said['POST /password/change'] = (await call('n2', '/password/change', { body: `elund\n${ticket}\n${hash}` })).status;
  said['the change is no longer due'] = await until(() => record('elund').lastPasswordChangeUSec !== 1, 5);
}

async function lookAtSchool() {
  await command('image verify');
  await command('user list --json');
  await command('user classes --json');
  await served(async () => {
    await lookAtBoots();
    said.templates = read('n1', ['/etc/values', '/etc/windows', '/etc/issue']);
    await lookAtPasswords();
    takeUpgradeStep(farm.directory); // a teacher's new password for a pupil is an edit
    await lookAsTeacher();
    said.homes = homeFiles();
    await command('user undo-year --json');
    const isBack = (path) => existsSync(join(farm.directory, 'shared/home', path));
    await until(() => ['aruiz/essay.txt', 'classes/class-7a/plan.txt', 'classes/class-8a'].every(isBack), 20);
    await command('user classes --json', { note: ', after the undo' });
    await command('user undo-year --json', { note: ', again' });
    said['homes after the undo'] = homeFiles();
  });
}

/** n1 has kept its tunnel, and nokafor her login there. n2 is enrolled with a TPM. */
async function lookAtTunnels() {
  said.answering = await until(() => farm.events.some(({ event }) => event === 'standby.answering'));
  await openTunnel('n1', known.tunnel);
  const inside = (path, body) => call('n1', path, { body, to: tunnelServer });
  const files = (deeds) => nfs('n1', deeds, machines.n1.address, tunnelServer).at(-1);
  const essay = (login) =>
    files([{ deed: 'mount', path: '/home' }, as(login), { deed: 'read', path: `/${login}/essay.txt` }]);
  said['GET /tunnel/key'] = await call('n1', '/tunnel/key');
  said['GET /agent/logins'] = await inside('/agent/logins?id=1');
  if (said['GET /agent/logins'].status === 0) throw new Error('the stored tunnel of n1 is dead');
  said['GET /agent/pair-keys'] = (await inside('/agent/pair-keys')).body.keys;
  const uptime = process.uptime() + 60; // n1 has booted before the take-over, however slowly this check runs
  said['GET /take-over'] = /^\w*/.exec((await call('n1', `/take-over?uptime=${uptime}&agent=${uptime}`)).body)[0];
  said.template = files([
    { deed: 'mount', path: '/' },
    { deed: 'read', path: '/etc/values' },
  ]);
  said['essays by stored logins'] = { nokafor: essay('nokafor'), elund: essay('elund') };
  await inside('/password/login', `elund\nconsole\n${known.password}`);
  await inside('/password/logout', String(known.uids.nokafor));
  said['essays by new logins'] = { nokafor: essay('nokafor'), elund: essay('elund') };
  const { seal, nodes } = (await request('/status')).body;
  said.status = { seal, nodes: nodes.map((node) => ({ name: node.name, seal: node.seal })) };
  said['n2 without its TPM'] = await askTunnel('n2', sha256('one key'));
  said['n2 with its TPM'] = await askTunnel('n2', sha256('another key'), known.tpm);
}

async function lookAtSealed() {
  // The exit status depends on the age of the copy.
  said['standby of the server'] = (await ask(farm, ['standby', 'status'])).out.match(/laptop|\d{4}-\d\d-\d\d/g);
  await served(async () => {
    await lookAtTunnels();
    await command('node enroll n2');
  });
}

async function lookAtStandby() {
  execFileSync('sh', ['-ec', `ip address del ${server}/24 dev farm0; ip address add 10.11.0.3/24 dev farm0`]);
  await command('standby status');
  await command('standby take-over');
  await served(lookAtTunnels);
}

try {
  makeRoom(own());
  await { interface: lookAtInterface, school: lookAtSchool, sealed: lookAtSealed, standby: lookAtStandby }[part]();
  said.finished = true;
} catch (error) {
  console.log(`${part}: it cannot go on\n    ${error.message.trim().split('\n').slice(0, 3).join('\n    ')}`);
}
writeFileSync(join(top, 'said', `${part}.json`), JSON.stringify(said));
process.exit();
