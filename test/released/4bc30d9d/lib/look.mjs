// Asks a farm about one part of the fixture, and writes the answers to TOP/said/PART.json. It keeps values and codes,
// never messages.
//   node look.mjs CHECKOUT TOP PART    under isolated.sh, with the fixture in TOP/PART
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ask, parsed, read, report, request, until } from '../../50022bf/lib/room.mjs';
import { call } from '../../75124a71/lib/pc.mjs';
import { enterSite, put, sh, site } from '../../c195cb62/lib/site.mjs';
import { Farm, nfs, on, server } from '../../lib/world.mjs';
import { boot, currentVersion, lock } from './nodes.mjs';

const [checkout, top, part] = process.argv.slice(2);
const textOf = (...path) => readFileSync(join(...path), 'utf8');
const sample = (name) => readFileSync(new URL(`../samples/${name}`, import.meta.url), 'utf8');
const known = JSON.parse(textOf(top, part, 'known.json'));
const farm = new Farm(checkout, `${site}/farm`);
const yaml = `${site}/farm/farm.yaml`;
const edit = (before, after) => writeFileSync(yaml, textOf(yaml).replace(before, after));
const said = {};
const undated = (text) => text.replace(/(?<=\.farm-discarded\/)[^/"]+/g, 'TIME');
const withoutSentences = (key, value) => (['notes', 'copies', 'error'].includes(key) ? undefined : value);

/** Runs a command. Keeps its exit status, its error code, and what `pick` takes from its JSON. */
async function command(words, { pick = (value) => value, note = '', input } = {}) {
  const { status, out, complaint } = await ask(farm, words.split(' '), { input, cwd: site });
  const json = typeof parsed(out) === 'object' ? pick(JSON.parse(undated(out), withoutSentences)) : undefined;
  said[`farm ${words}${note}`] = { status, code: parsed(complaint.trim().split('\n').at(-1)).error?.code, json };
}

/** More answers than expected pass, so `count` tells of one conflict too many. */
const conflicts = (note) => command('private conflicts --json', { note, pick: (all) => ({ count: all.length, all }) });

let filesBefore = {};

/** Keeps owner, mode and text of the files in /opt, and of those that were set aside, that differ from the last look. */
function lookAtFiles(node, note, pattern = /\/opt\/|discarded.*\/users/) {
  const [, all] = nfs(node, [{ deed: 'mount', path: '/' }, { deed: 'list' }]);
  const paths = Object.keys(all).filter((path) => pattern.test(path));
  const texts = read(
    node,
    paths.filter((path) => all[path].kind === 'file'),
  );
  const about = (path) => `${all[path].owner} ${all[path].mode} ${texts[path] ?? ''}`.trim();
  const files = Object.fromEntries(paths.map((path) => [undated(path), about(path)]));
  const changed = Object.entries(files).filter(([path, now]) => now !== filesBefore[path]);
  said[`${node} ${note}`] = { files: paths.length, changed: changed.length, ...Object.fromEntries(changed) };
  filesBefore = files;
}

async function served(...looks) {
  await farm.serve();
  for (const look of looks) await look();
  // No unit of nfsd is installed here.
  const errors = farm.events.filter(({ level, event }) => level === 'error' && event !== 'nfsd.failed');
  said['errors in the log'] = JSON.stringify(errors);
  await farm.stop();
}

async function lookAtInterface() {
  // Installed units call it, but the help does not list it.
  said['farm nfsd'] = farm.ask('nfsd', '--help').out.startsWith('Usage: farm nfsd');

  const networks = { main: { interface: 'farm0', address: '10.11.0.1/24' } };
  put(yaml, JSON.stringify({ name: 'lab', networks, ...JSON.parse(sample('farm-yaml.json')) }));
  const values = ({ values: all }) => all.filter(({ key }) => /^(forget|local_boot)/.test(key));
  await command('node show all --json', { pick: (nodes) => nodes.map(values) });
  await command('render n1 --out n1');
  said['template values'] = sh('cat n1/etc/values*').match(/.+/g);

  const plain = 'name: lab\ntrusted_nodes: all\nnetworks:\n  main: { interface: farm0, address: 10.11.0.1/24 }\n';
  put(yaml, plain.replaceAll('\n', '\r').replaceAll(' ', '\u00a0'));
  await command('node list --json', { note: ', with CR and no-break spaces' });
}

async function lookAtStoredTrees() {
  lookAtFiles('n1', 'as stored');
  const many = Array.from({ length: 40 }, (_, index) => `/many/${index}`);
  said['files before the zeros'] = Object.values(read('n1', many)).join();
  said.status = (await request('/status')).body.conflicts;
  const keysIn = (node, name) =>
    String(Object.values(read(node, [`/root/.ssh/${name}`])))
      .match(/ (revoked|own|unconfirmed)$/gm)
      ?.join('');
  said['keys of n1'] = {
    enabled: keysIn('n1', 'authorized_keys') ?? '',
    disabled: keysIn('n1', 'authorized_keys.unconfirmed'),
  };
  said['keys of n2'] = keysIn('n2', 'authorized_keys');
}

/** The next version changes what only the records of the trees can tell from the nodes' changes. */
async function lookAtUpdate() {
  farm.do('image', 'use', `lab/${known.nextVersion}`);
  await until(() => nfs('n1', [{ deed: 'mount', path: `/lab/${known.nextVersion}` }])[0] === 'done');
  lookAtFiles('n1', 'after the update');
  await conflicts(', after the update');
  await command('private keep n1 /opt/later --json');
  await command('private revert all -x n2 --conflicts --json');
  lookAtFiles('n1', 'after revert');
  boot('kiosk');
  lookAtFiles('kiosk', 'after a boot', /\/opt\/(before|forgotten|kept)/);
}

async function lookAtTrees() {
  await conflicts('');
  await command('private conflicts n2 /opt --diff --json', { pick: ([{ diff }]) => diff.match(/^[-+]of .*/gm) });
  edit(', /opt/kept-so-far', '');
  await served(lookAtStoredTrees, lookAtUpdate);
}

function lookAtLocks() {
  const write = (node, login, uid) =>
    nfs(node, [
      { deed: 'mount', path: '/home' },
      { deed: 'as', uid, gid: uid },
      { deed: 'write', path: `/${login}/${node}`, text: 'x' },
    ])[2];
  said.locks = { new: lock('kiosk', '1500', '/ann/locked'), reclaimed: lock('n2', '1500', '/ann/locked', 'reclaim') };
  said.fence = {
    'ann on n1': write('n1', 'ann', 1500),
    'bob on n1': write('n1', 'bob', 1501),
    'ann on n2': write('n2', 'ann', 1500),
  };
}

async function lookAtBoot() {
  const get = (path) => on('n1', 'curl', '-s', `http://${server}:8088${path}`).out;
  const menu = () => String(get('/boot/n1.ipxe'));
  const initramfs = () => get(/^initrd .*?(\/images\/\S+)/m.exec(menu())?.[1]);
  said['kernel arguments of the image'] = menu().match(/psi=1|farm\.skip_modprobe_d|e1000\.debug=\d/g);
  const whole = initramfs();
  await call('n1', '/modules?names=e1000');
  const partial = initramfs();
  said['partial initramfs'] = { isOther: !partial.equals(whole), isXz: partial.includes('7zXZ') };
  said['GET boot.pack.advice'] = /^(load|skip)$/.test(
    (await call('n1', `/images/lab/${currentVersion()}/boot.pack.advice`)).body,
  );
}

async function lookAtServices() {
  const files = read('n1', ['/etc/subuid', '/etc/subgid', '/etc/values', '/etc/fstab']);
  for (const path of ['/etc/subuid', '/etc/subgid', '/etc/values']) said[path] = String(files[path]).match(/.+/g);
  said['mount of nfsd'] = String(files['/etc/fstab']).match(/\S+ \/srv\/fast nfs|vers=4\.2|port=2050/g);
  said["farm's own server leaves it"] = nfs('n1', [{ deed: 'mount', path: '/srv/fast' }])[0] !== 'done';

  const lackingDevices = [{ kind: 'network', id: '10ec:8127', driver: 'r8169', firmware: 'rtl_nic/rtl8127a-1.fw' }];
  await report(farm, 'laptop', { id: 4, seen: [], missingMounts: ['/home'], lackingDevices, lacksCriu: true });
  const { nodes, problems = [] } = (await request('/status')).body;
  const { agent = {} } = nodes.find(({ name }) => name === 'laptop');
  said.report = {
    missingMounts: agent.missingMounts,
    lackingDevices: agent.lackingDevices,
    lacksCriu: agent.lacksCriu,
  };
  // Only state/nfsd.json knows that this node's mount was already one of nfsd.
  said['mounts that have changed their server'] = problems.filter(({ check }) => check === 'running nodes').length;
  await command('node remove laptop --force');
}

async function lookAtEmptyFolder() {
  const input = 'Surname,Forename,Class,Role\nHart,Bea,7a,Teacher\nLund,Erik,7a,\n';
  await command('user import - --no-password', { input });
  await until(() => ['bhart', 'elund'].every((login) => existsSync(`${site}/farm/shared/home/${login}`)));
  sh('cd farm/shared/home/bhart; mkdir answers; chown --reference=. answers');
  await command('user hand-out bhart 7a answers');
  await command('user collect bhart 7a answers --json');
}

async function lookAtRecords() {
  await command('user add gone --uid 1502 --no-password --json');
  await command('user erase gone --cancel --json');
  await command('image copy lab copy');
  said['copy.ids'] = sh('cat farm/copy.ids 2>&1 || true').match(/^(user|group) .*/gm);
  put(`${site}/farm/overlays/root/etc/modprobe.d/site.conf`, 'options e1000 debug=2\n');
  await served(lookAtLocks, lookAtBoot, lookAtServices, lookAtEmptyFolder);

  // Without the images' own runtime, it can only come from the kit.
  sh('rm -r farm/images/copy; sed -i /runtime/d farm/images/lab/current/root.mtree');
  sh(
    'mkdir -p root/{sbin,usr/lib/systemd}; touch root/usr/lib/systemd/systemd; ln -s /usr/lib/systemd/systemd root/sbin/init',
  );
  await command('image import other root --kernel-from lab --kit kit.tar.gz');
  said['runtime of the kit'] = sh('ls farm/images/other/current/root/usr/lib/farm/runtime/bin').match(/.+/g);
}

try {
  enterSite(join(top, part), checkout);
  put(`${site}/farm/overlays/root/etc/values$$HOST={{node.name}}$$.hbs`, sample('values.hbs'));
  await { interface: lookAtInterface, trees: lookAtTrees, records: lookAtRecords }[part]();
  said.finished = true;
} catch (error) {
  console.log(`${part}: it cannot go on\n    ${error.message.trim().split('\n').slice(0, 3).join('\n    ')}`);
}
writeFileSync(join(top, 'said', `${part}.json`), JSON.stringify(said));
process.exit();
