// Asks a farm about one part of the fixture, and writes the answers to TOP/said/PART.json. It keeps values and codes,
// never messages, and only what the manual of 306e3e85 documents. It does not speak as an agent.
//   node look.mjs CHECKOUT TOP PART    under isolated.sh, with the fixture in TOP/PART
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ask, parsed, request, until } from '../../50022bf/lib/room.mjs';
import { enterSite, put, sh, site } from '../../c195cb62/lib/site.mjs';
import { addMachine, Farm, nfs } from '../../lib/world.mjs';
import { addMachines, boot, currentVersion, failTrial, menuVersion, nodesOf } from './nodes.mjs';

const [checkout, top, part] = process.argv.slice(2);
const textOf = (...path) => readFileSync(join(...path), 'utf8');
const known = JSON.parse(textOf(top, part, 'known.json'));
const farm = new Farm(checkout, `${site}/farm`);
const yaml = `${site}/farm/farm.yaml`;
const edit = (before, after, path = yaml) => writeFileSync(path, textOf(path).replace(before, after));
const said = {};

/** Gives versions their names of known.json, such as `lab 2`, and the directories of kept files the name TIME. */
function plain(text) {
  let result = text.replace(/(?<=\.farm-discarded\/)\d[^/"]+/g, 'TIME');
  for (const [name, version] of Object.entries(known.versions))
    result = result.replaceAll(version, name).replaceAll(version.split('/')[1], name);
  return result;
}
const withoutSentences = (key, value) =>
  ['message', 'reason', 'cancelReason', 'obstacle'].includes(key) ? undefined : value;
const versionsIn = (value) =>
  [...new Set(plain(JSON.stringify(value)).match(/\b(lab|hall|shop|desk) \d\b/g))].sort().join();

/** Runs a command. Keeps its exit status, its error code, and what `pick` takes from its JSON. Returns its output. */
async function command(words, { pick = (value) => value, note = '', of = farm } = {}) {
  const { status, out, complaint } = await ask(of, words.split(' '), { cwd: site });
  const json = typeof parsed(out) === 'object' ? pick(JSON.parse(plain(out), withoutSentences)) : undefined;
  said[plain(`farm ${words}${note}`)] = { status, code: parsed(complaint.trim().split('\n').at(-1)).error?.code, json };
  return out;
}

async function served(...looks) {
  await farm.serve();
  for (const look of looks) await look();
  const errors = farm.events.filter(({ level, event }) => level === 'error' && event !== 'trial.fell-back');
  said['errors in the log'] = JSON.stringify(errors);
  await farm.stop();
}

// --- Samples of what 306e3e85 added to the interface. interface.mjs has the lists.

async function lookAtCommands() {
  // The first line of users' files names these.
  said.schemas = ['farm', 'recipe'].filter((name) => existsSync(join(checkout, `dist/schemas/${name}.json`)));

  await command('docs reference/farm.yaml');
  await command('man --section 5 --out man');
  said['man pages'] = readdirSync(`${site}/man`);
  await command('unit --rebuild --out units');
  said['units of the rebuild'] = readdirSync(`${site}/units`);
  await command('power off n1 --if-idle --json');
}

async function lookAtSettings() {
  execFileSync('cp', ['-r', fileURLToPath(new URL('../samples', import.meta.url)), site]);
  await command('image recipe own --from samples/recipe.yaml');
  put(yaml, JSON.stringify({ name: 'lab', ...JSON.parse(textOf(site, 'samples/farm-yaml.json')) }));
  put(`${site}/farm/overlays/root/etc/values$$HOST={{node.name}}$$.hbs`, textOf(site, 'samples/values.hbs'));
  await command('render n1 --out n1');
  said['template values'] = sh('cat n1/etc/values*').match(/.+/g);

  const school = new Farm(checkout, site);
  await command('init school --interface farm0 --address 10.11.0.1/24 --dhcp proxy --image classroom', { of: school });
  school.directory = `${site}/school`;
  said['a new classroom'] = textOf(school.directory, 'farm.yaml')
    .replace(/#.*/g, '')
    .match(/dhcp: proxy|forget: true|adopt: off/g);
  const lists = ['dnsmasq.leases --only 10.11.0.0/24 --exclude print*', 'windows.csv', 'openwrt.conf', 'pfsense.xml'];
  for (const list of lists) await command(`node import samples/${list}`, { of: school });
  said.reservations = (await command('node export --format dnsmasq --network main', { of: school }))
    .match(/^dhcp-host.*/gm)
    .join(' ');
  await command('node export --format kea room1', { of: school });
}

// --- Private trees.

/** Of /etc/passwd and of dpkg's status, only these names are kept. */
const namesIn = (text) => text.match(/^(root|db|local|later)(?=:)|(?<=^Package: ).*/gm);

/** Keeps owner, mode and text of these paths, and of their copies that were set aside. Returns the node's listing. */
function lookAtFiles(node, note, paths) {
  const [, all] = nfs(node, [{ deed: 'mount', path: '/' }, { deed: 'list' }]);
  const copies = Object.keys(all).filter((each) =>
    paths.some((path) => plain(each) === `/.farm-discarded/TIME${path}`),
  );
  const there = [...paths, ...copies].filter((path) => path in all);
  const [, ...texts] = nfs(node, [{ deed: 'mount', path: '/' }, ...there.map((path) => ({ deed: 'read', path }))]);
  const about = (path) => {
    const text = String(texts[there.indexOf(path)]).trim();
    return `${all[path].owner} ${all[path].mode} ${namesIn(text) ?? text}`;
  };
  said[`${node} ${note}`] = {
    ...Object.fromEntries(paths.map((path) => [path, path in all ? about(path) : 'missing'])),
    kept: copies.map((path) => `${plain(path)} ${about(path)}`),
  };
  return all;
}

const inOpt = (names) => names.split(' ').map((name) => `/opt/${name}`);
const ofPackages = ['/etc/passwd', '/var/lib/dpkg/status', '/usr/bin/tool', '/opt/own'];
const textOn = (node, path) =>
  String(
    nfs(node, [
      { deed: 'mount', path: '/' },
      { deed: 'read', path },
    ])[1],
  );

/** More answers than expected pass, so `count` tells of one conflict too many. A revert may wait under any path. */
function conflicts(nodes, note) {
  const lineOf = (name, { path, node, image }) =>
    node === 'waiting' ? `${name} waiting` : `${name} ${path} ${node} ${image}`;
  const linesOf = (all) => [...new Set(all.flatMap((each) => each.nodes.map((name) => lineOf(name, each))))];
  return command(`private conflicts ${nodes} --json`, {
    note,
    pick: (all) => ({ count: linesOf(all).length, lines: linesOf(all) }),
  });
}

async function lookAtDoneReverts() {
  const paths = inOpt('edited added removed mode earlier earlier-mode');
  const all = lookAtFiles('n1', 'as stored', paths);
  const earlier = Object.keys(all).filter((path) => /^\/\.farm-discarded\/earlier-revert-.*\.json$/.test(path));
  said['list of the earlier revert'] = earlier.map((path) => textOn('n1', path).includes('earlier-mode'));
  // A running node has this time in its cache, and Python and rsync compare it.
  said['mtime of a file of the overlay'] = all['/opt/of-overlay']?.mtime;
  await command('private undo n1 --json');
  lookAtFiles('n1', 'after undo', paths);
}

function lookAtCorrections() {
  const all = lookAtFiles('kiosk', 'as stored', ['/etc/passwd']);
  const keptAs = (name) =>
    Object.keys(all).filter((path) => path.startsWith('/.farm-discarded/') && path.endsWith(name));
  const hostsIn = (path) =>
    textOn('kiosk', path)
      .replace(/#.*/g, '')
      .match(/(?<=\s)(n2|gone|own-host)$/gm)
      ?.sort()
      .join();
  said['hosts of kiosk'] = { now: hostsIn('/etc/hosts'), kept: keptAs('/etc/hosts').map(hostsIn) };
  said['corrected-by-farm'] = keptAs('/corrected-by-farm').map((path) => textOn('kiosk', path).includes('/etc/hosts'));
  const keysIn = (path) => textOn('kiosk', path).match(/(?<= )(kept|revoked|own)$/gm) ?? [];
  const [ofFarm, ofNode] = ['/etc/ssh/farm_authorized_keys', '/root/.ssh/authorized_keys'].map(keysIn);
  said['keys of root'] = { ofFarm: ofFarm.join(), all: [...new Set([...ofFarm, ...ofNode])].join() };
}

/** All nodes boot the staged version, which has another /etc/passwd and /opt/same. */
async function lookAtBoots() {
  lookAtFiles('n2', 'while its revert waits', ofPackages);
  await command('private revert n6 /opt/same --dry-run --json');
  await command(`image use ${known.versions['lab 3']}`);
  await until(() => nfs('n2', [{ deed: 'mount', path: `/${known.versions['lab 3']}` }])[0] === 'done');
  for (const node of nodesOf.lab.slice(2)) boot(node);
  lookAtFiles('n2', 'after the boot that reverts', ofPackages);
  said['n2 has the accounts of the booted version'] = /^web:/m.test(textOn('n2', '/etc/passwd'));
  lookAtFiles('n4', 'after the boot that undoes', ['/etc/passwd']);
  lookAtFiles('n5', 'after a boot with a lapsed revert', ['/etc/passwd']);
  lookAtFiles('kiosk', 'after the update', ['/etc/passwd']);
  lookAtFiles('n6', 'after the update', inOpt('elsewhere/file moved/file of-dropped same'));
  await conflicts('n6,n7', ', after the update');
  await command('private undo n2 --json');
  boot('n2');
  lookAtFiles('n2', 'after undo and a boot', ofPackages);
}

async function lookAtTrees() {
  addMachines(nodesOf.lab);
  await conflicts('all', '');
  await served(lookAtDoneReverts, lookAtCorrections, lookAtBoots);
}

// --- Versions, roll-outs, trials and hours.

async function menus(note, nodes) {
  const versions = await Promise.all(nodes.map(async (node) => [node, plain(String(await menuVersion(node)))]));
  said[`menus ${note}`] = Object.fromEntries(versions);
}

/** No node runs here, so a server may finish the roll-out of hall at any time. Either way hall1 keeps its version. */
async function lookAtRollouts() {
  await menus('as stored', ['hall1', 'shop1', 'desk1', 'desk2', 'n1']);
  said['a node that has not passed boots the current version'] = await until(
    async () => (await menuVersion('hall2')) === currentVersion('hall'),
    5,
  );
  const { version, rollouts, problems } = (await request('/status')).body;
  said.status = {
    version: typeof version,
    rollouts: rollouts?.filter(({ image }) => image === 'shop').map(({ state }) => state),
  };
  said['versions that the problems name'] = [...new Set(problems.map(versionsIn))].filter((names) =>
    /desk|shop/.test(names),
  );
  await command('rollout watch shop --json');
  await command('rollout cancel shop');
  await command('rollout start shop --detach --json', { pick: ({ version: staged, state }) => ({ staged, state }) });
}

async function lookAtTrials() {
  said['answer to the initramfs'] = await failTrial('desk2', 'no shell');
  await menus('after a second failure', ['desk2']);
  await command(`image use ${known.versions['desk 3']}`);
  await until(async () => (await menuVersion('desk1')) === known.versions['desk 3'], 10);
  await menus('after the version was chosen again', ['desk1']);
}

async function lookAtHours() {
  const woken = () => farm.events.filter(({ event }) => event === 'hours.waking').map(({ nodes }) => nodes);
  await until(() => woken().length > 0, 20);
  said['woken in the stored opening'] = [...new Set(woken())].join();
}

function lookAtLastWrites() {
  const saved = (mount, path, uid) =>
    nfs('n1', [
      { deed: 'mount', path: mount },
      { deed: 'as', uid, gid: uid },
      { deed: 'read', path },
    ])[2];
  said['open file of n1'] = nfs('n1', [{ deed: 'held', handle: known.handle }])[0];
  said['saved before the kill'] = {
    '/scratch': saved('/scratch', '/last', 0),
    '/home': saved('/home', '/ann/last', 1500),
  };
}

async function lookAtCancel() {
  await command('private undo n2 --json');
  boot('n2');
  lookAtFiles('n2', 'after a boot with a cancelled revert', ofPackages);
}

/** Another DHCP server has given the address of one node in each network to a stranger, and a new one to `far1`. */
async function lookAtAddresses() {
  /** Returns a function that tries a mount. A PC tries again, so the server may refuse it while it reloads farm.yaml. */
  function mounts(name, card, number, address) {
    addMachine(name, { card, mac: `52:54:00:11:07:${number}`, address });
    return () => {
      try {
        return nfs(name, [{ deed: 'mount', path: '/home' }], address, address.replace(/\d+$/, '1'))[0] === 'done';
      } catch {
        return false; // the server may refuse by closing the connection
      }
    };
  }
  said['a stranger is served'] = {
    'with check_mac: false': await until(mounts('stranger2', 'farm2', 92, '10.14.0.10'), 10),
    'by default': mounts('stranger1', 'farm1', 91, '10.13.0.10')(),
  };
  said['a node with a new address is served'] = await until(mounts('far1', 'farm1', 11, '10.13.0.77'), 10);
  said['farm.yaml has that address'] = textOf(yaml).includes('10.13.0.77');
}

async function lookAtManual() {
  for (const path of ['/manual/', '/manual/no-such-page.html']) said[`GET ${path}`] = (await request(path)).status;
}

async function lookAtRoom() {
  addMachines(['hall1', 'hall2', 'shop1', 'desk1', 'desk2']);
  await command('rollout status --json');
  await command('image gc --keep 0');
  // Files of this version are hard links of those of the others.
  await command(`image remove ${known.versions['desk 2']} --force`);
  await command('image list --json', { pick: (all) => all.map(({ version }) => version) });
  await command('image verify');
  await command('boot n1 memtest --json');

  // The stored opening becomes today's, in a time zone in which it is noon.
  const offset = new Date().getUTCHours() - 12;
  edit('hours_time_zone: UTC', `hours_time_zone: Etc/GMT${offset < 0 ? '' : '+'}${offset}`);
  const hours = `${site}/farm/state/hours.json`;
  if (existsSync(hours)) edit(known.day, new Date(Date.now() - offset * 3_600_000).toISOString().slice(0, 10), hours);

  // Only a node that has shut down stays off, and shop1 was still running when the fixture's server was killed.
  const shutDown = { mac: '52:54:00:11:06:21', stage: 'leaving', at: Date.now() };
  appendFileSync(`${site}/farm/state/observed`, `${JSON.stringify(shutDown)}\n`);

  await command('report desk1 --out report.txt --timeout 1');
  said['stored boot events'] = textOf(site, 'report.txt').includes('http.done');

  edit(
    /^networks:.*\n/m,
    `$&  second: { interface: farm1, address: 10.13.0.1/24, dhcp: "off" }
  third: { interface: farm2, address: 10.14.0.1/24, dhcp: proxy, check_mac: false }\n`,
  );
  edit(
    /^nodes:.*\n/m,
    `$&  far1: { id: 91, mac: "52:54:00:11:07:11", ip: 10.13.0.10 }
  far2: { id: 92, mac: "52:54:00:11:07:12", ip: 10.14.0.10 }\n`,
  );
  await served(
    lookAtRollouts,
    lookAtHours,
    lookAtLastWrites,
    lookAtTrials,
    lookAtCancel,
    lookAtManual,
    lookAtAddresses,
  );
}

async function lookAtSamples() {
  // With a recipe, only the stored record tells that the last weekly rebuild has failed for lack of one.
  put(`${site}/farm/shop.yaml`, 'from: minimal\n');
  const findings = parsed((await ask(farm, ['doctor', '--json'])).out);
  said.doctor = findings
    .filter(({ check }) => ['async', 'rebuild'].includes(check))
    .map(({ check, state, says }) => `${check} ${state} ${/scratch|recipe/.exec(says)}`);
  await lookAtCommands();
  await lookAtSettings();
}

try {
  enterSite(join(top, part), checkout);
  await { samples: lookAtSamples, trees: lookAtTrees, room: lookAtRoom }[part]();
  said.finished = true;
} catch (error) {
  console.log(`${part}: it cannot go on\n    ${error.message.trim().split('\n').slice(0, 3).join('\n    ')}`);
}
writeFileSync(join(top, 'said', `${part}.json`), JSON.stringify(said));
process.exit();
