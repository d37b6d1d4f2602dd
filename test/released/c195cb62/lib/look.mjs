// Asks a farm about one part of the fixture, and writes the answers to TOP/said/PART.json. It keeps values and codes,
// never messages.
//   node look.mjs CHECKOUT TOP PART    under isolated.sh, with the fixture in TOP/PART
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ask, parsed, report, request, run, until } from '../../50022bf/lib/room.mjs';
import { call } from '../../75124a71/lib/pc.mjs';
import { keyLines } from '../../lib/json-lines.mjs';
import { Farm, nfs, server } from '../../lib/world.mjs';
import { asKernel, enterSite, put, sh, site } from './site.mjs';

const [checkout, top, part] = process.argv.slice(2);
const textOf = (...path) => readFileSync(join(...path), 'utf8');
const beside = (path) => fileURLToPath(new URL(path, import.meta.url));
const known = JSON.parse(textOf(top, part, 'known.json'));
const farm = new Farm(checkout, `${site}/farm`);
const [yaml, home] = [`${site}/farm/farm.yaml`, `${site}/farm/shared/home`];
const said = {};
const as = (login) => ({ deed: 'as', uid: known.uids[login], gid: known.uids[login] });
const mountHome = { deed: 'mount', path: '/home' };
const keysOnly = (value) => [...new Set(keyLines(value, '').map((line) => line.trim()))];
const list = (...rows) => `Student ID,Surname,Forename,Class,Role\n${rows.join('\n')}\n`;
const withoutSentences = (key, value) => (['notes', 'risks', 'copies'].includes(key) ? [] : value);

/** Runs a command. Keeps its exit status, its error code, and what `pick` takes from its JSON. Returns all output. */
async function command(words, { input, pick = (value) => value, note = '' } = {}) {
  const { status, out, complaint } = await ask(farm, words.split(' '), { input, cwd: site });
  const json = typeof parsed(out) === 'object' ? pick(JSON.parse(out, withoutSentences)) : undefined;
  said[`farm ${words}${note}`] = { status, code: parsed(complaint.trim().split('\n').at(-1)).error?.code, json };
  return `${out}${complaint}`;
}

async function served(...looks) {
  await farm.serve();
  for (const look of looks) await look();
  said['errors in the log'] = JSON.stringify(farm.events.filter(({ level }) => level === 'error'));
  await farm.stop();
}

async function lookAtInterface() {
  execFileSync('cp', ['-r', beside('../samples'), site]);
  sh('mv stopped farm');
  await command('user usage --json', { note: ', without the disk' });
  sh('mount -o loop stopped.ext4 farm/shared');
  await command('image recipe own --from samples/recipe.yaml');
  await command('node import samples/warewulf.conf');
  said['imported from Warewulf'] = textOf(yaml).match(/10\.20\.0\.15\/24|10\.20\.0\.250:\/tank|10\.11\.0\.201/g);

  const networks = { main: { interface: 'farm0', address: '10.11.0.1/24' } };
  put(yaml, JSON.stringify({ name: 'rack', networks, ...JSON.parse(textOf(site, 'samples/farm-yaml.json')) }));
  const overlay = `${farm.directory}/overlays/root/etc`;
  put(`${overlay}/values$$HOST={{node.name}}$$.hbs`, textOf(site, 'samples/values.hbs'));
  put(`${overlay}/each/{{interface.name}}$$HOST={{node.name}}$$.hbs`, '{{interface.kind}}');
  put(`${overlay}/each/{{network.name}}.hbs`, '{{network.server}}');
  put(`${overlay}/fstab`, 'tmpfs /own tmpfs defaults 0 0\n');
  await command('node show n1 --json', { pick: keysOnly });
  await command('render n1 --out n1');
  for (const path of sh('find n1 -depth -name "*[$]"').match(/.+/g))
    renameSync(join(site, path), join(site, path.replace(/\$\$[^/]*$/, '')));
  said['template values'] = textOf(site, 'n1/etc/values').match(/.+/g);
  said['templates for each'] = readdirSync(`${site}/n1/etc/each`);
  said.fstab = textOf(site, 'n1/etc/fstab').match(/^\S+ \/(data|work|own) \S+/gm);
  said['labels of partitions'] = [...new Set(textOf(site, 'n1/usr/bin/farm-disk').match(/farm-(scratch|swap)\b/g))];
}

/** Uses the files that n1 has open, before anything is mounted, and again after new files have taken numbers. */
async function lookAtHandles() {
  const some = (pattern) => Object.fromEntries(Object.entries(known.files).filter(([name]) => pattern.test(name)));
  for (const [name, seen] of Object.entries(await asKernel('use', known.files))) said[`handle of ${name}`] = seen;
  const files = (folder) => [1, 2, 3].map((number) => ({ deed: 'write', path: `${folder}/new${number}`, text: 'new' }));
  nfs('n1', [{ deed: 'mount', path: '/' }, ...files('/root'), mountHome, as('nokafor'), ...files('/nokafor')]);
  said['handles after new files'] = await asKernel('use', some(/later|removed/));
  said['names keep their handles'] = await asKernel('lookUpAgain', some(/^\/(home)?$|dir|open|motd|bin/));
  said['the write is on the disk'] = textOf(home, 'nokafor/open');
}

function lookAtAcls() {
  const names = ['granted', 'denied', 'masked', 'group', 'inherited'];
  const inherited = { deed: 'write', path: '/bhart/team/inherited', text: 'inherited', attributes: { mode: 0o640 } };
  const tries = ['nokafor', 'elund'].flatMap((login) => names.map((name) => ({ login, name })));
  const deeds = tries.flatMap(({ login, name }) => {
    const path = `/bhart/team/${name}`;
    return [as(login), { deed: 'read', path }, { deed: 'set', path, attributes: { size: name.length } }];
  });
  const answers = nfs('n2', [mountHome, as('nokafor'), inherited, ...deeds]).slice(3);
  for (const [index, { login, name }] of tries.entries())
    said[`ACL ${name}, as ${login}`] = { read: answers[3 * index + 1], change: answers[3 * index + 2] };
}

/** elund has 300,000 bytes of 512 KiB, and kiosk 160,000 of 256 KiB. The server may count them in the background. */
async function lookAtQuotas() {
  const write = (path, repeat) => [
    { deed: 'write', path, text: 'x', repeat },
    { deed: 'remove', path },
  ];
  const asUser = (bytes) => nfs('n2', [mountHome, as('elund'), ...write('/elund/more', bytes)])[2];
  said['quota of a user'] = { above: await until(() => asUser(300_000).refused, 3), below: asUser(50_000) };
  const objects = Array.from({ length: 12 }, (_, index) => ({ deed: 'write', path: `/root/${index}` }));
  const sizes = [...write('/root/more', 150_000), ...write('/root/more', 50_000)];
  const answers = nfs('kiosk', [{ deed: 'mount', path: '/' }, ...sizes, ...objects]);
  said['quota of a node'] = { above: answers[1], below: answers[3], first: answers[5], twelfth: answers.at(-1) };
}

async function lookAtServices() {
  said['kept swap'] = await asKernel('swap');
  const entry = { __MONOTONIC_TIMESTAMP: '2000000', PRIORITY: '3', SYSLOG_IDENTIFIER: 'test', MESSAGE: 'later-1' };
  said['POST /journal'] = (await call('n1', '/journal', { body: JSON.stringify(entry) })).status;
  await asKernel('netconsole', { text: 'later-2' });
  said['POST /home'] = (await call('n1', '/home', { body: '20001\n20001\n/home/alice' })).status;
  said['owner of that home'] = statSync(`${home}/alice`).uid;

  const { token } = parsed((await ask(farm, ['page', 'token', '--json'])).out);
  const marks = (text) =>
    String(text)
      .match(/(stored|later)-\d+/g)
      ?.join(' ');
  const messages = async () => marks((await request('/api/v1/nodes/n1/messages', { token })).body.text);
  await until(async () => (await messages())?.includes('later-2'), 5);
  said['GET /nodes/n1/messages'] = await messages();
  const log = await command('log n1 --messages');
  said['log of n1'] = { marks: marks(log), first: /.*stored-1 /.exec(log)?.[0] };

  await report(farm, 'n1', { image: 'school/000000000000' });
  const { trust, nodes } = (await request('/status')).body;
  said.status = { trust, nextImage: nodes[0].nextImage, image: nodes[0].agent?.image };
}

/** Saves farm.yaml with the hashes that an administrator and a pupil have replaced. */
async function lookAtPasswords() {
  let text = textOf(yaml);
  for (const { login, former } of known.hashes)
    text = text.replace(new RegExp(`(?<=^ +${login}:.*password: ")[^"]+`, 'm'), () => former);
  writeFileSync(yaml, text);
  await until(() => textOf(yaml) !== text, 10);
  for (const { login } of known.hashes) {
    const check = async (password) =>
      (await call('n2', '/password/check', { body: `${login}\nconsole\n${password}` })).status;
    said[`passwords of ${login}`] = { former: await check(known.password), changed: await check(known.newPassword) };
  }
}

async function lookAtHandouts() {
  await command('user handouts bhart 8a --find physics --json');
  // Both pupils have filled in the sheet. Only the receipts tell that, and the name under which they got it.
  await command('user hand-out bhart 8a Physics/week1 --hidden --json');
  const login = ['--json', JSON.stringify({ user: 'bhart', password: known.password })];
  const session = await run('curl', ['-si', ...login, `http://${server}:8088/api/v1/session`]);
  const token = /^set-cookie: [^=]+=([^;]+)/im.exec(session.out)?.[1];
  said['GET preview'] = (await request('/api/v1/classes/class-8a/preview?folder=Maths/week1', { token })).body;
}

async function lookAtUndo() {
  const isBack = (path) => until(() => existsSync(join(home, path)), 20);
  await command('user list --json');
  await command('user imports --json');
  await command('user undo --json');
  said['the folder is back'] = await isBack('classes/class-7a/tim.txt');
  await command('user undo-year --json');
  said['the year is back'] = {
    home: await isBack('aruiz/essay.txt'),
    folder: await isBack('classes/class-7a/play.txt'),
  };
  writeFileSync(yaml, 'no_such_key: 1\n', { flag: 'a' });
  said.configRejected = await until(async () => (await request('/status')).body.configRejected, 10);
  farm.events = farm.events.filter((event) => !JSON.stringify(event).includes('no_such_key'));
}

async function lookAtImports() {
  // Only the history knows the erased uid, the gid of the undone class, and whose the archived folder is.
  const input = list('640,Weiss,Tim,7b,', '777,Falk,Ida,5d,', '950,Moss,Carl,7b,Student teacher');
  await command('user import - --match 3=ifalk --role 4=teacher --no-password --yes --json', { input });
  await command('user classes --json');
  await command('user erase --left-before 2200-01-01 --yes --json');
  said['files of the erased'] = sh('find farm/shared -path "*aruiz*"');
}

async function lookAtStopped() {
  sh('mv stopped farm; mount -o loop stopped.ext4 farm/shared');
  await served(lookAtHandles, lookAtAcls, lookAtQuotas, lookAtServices, lookAtPasswords, lookAtHandouts, lookAtUndo);
}

async function lookAtKilled() {
  sh('mv killed farm; mount -o loop killed.ext4 farm/shared');
  await served(lookAtHandles, lookAtQuotas);
  sh('umount -l farm/shared; mv farm killed; mv stopped farm; mount -o loop stopped.ext4 farm/shared');
  await command('standby sync', { note: ', from the older server' });
  sh('umount farm/shared; mv farm stopped; mv killed farm; mount -o loop killed.ext4 farm/shared');
  await command('standby sync');
}

async function lookAtRestored() {
  const from = ['--from', `${site}/backups`, '--password-file', `${site}/stopped/state/backup-password`];
  const { status, out, complaint } = await ask(new Farm(checkout, site), ['restore', ...from, '--to', farm.directory]);
  said.restore = { status, namesWhatIsLeftOut: `${out}${complaint}`.includes('elund/sparse') };
  await served(lookAtHandles, lookAtAcls);
  await lookAtImports();
}

try {
  enterSite(join(top, part), checkout);
  await { interface: lookAtInterface, stopped: lookAtStopped, killed: lookAtKilled, restored: lookAtRestored }[part]();
  said.finished = true;
} catch (error) {
  console.log(`${part}: it cannot go on\n    ${error.message.trim().split('\n').slice(0, 3).join('\n    ')}`);
}
writeFileSync(join(top, 'said', `${part}.json`), JSON.stringify(said));
process.exit();
