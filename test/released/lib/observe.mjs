// Writes to JSON files what farm's commands print about a farm directory, and what its server serves from that
// directory.
//   node observe.mjs CHECKOUT DIRECTORY OUT HANDLES [killed]
// lib/run.mjs starts this program in the namespaces that check.sh makes. The program changes DIRECTORY.
import { spawn, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, lstatSync, mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { askAddress, env, Farm, machines, nfs, on, runAgent, server } from './world.mjs';

const [checkout, directory, out, handlesFile, mode] = process.argv.slice(2);
const isWhole = mode !== 'killed';
const listeners = [];
process.on('uncaughtException', ({ message }) => {
  for (const child of listeners) child.kill('SIGKILL');
  console.log(
    `${isWhole ? 'stopped' : 'killed'}: it cannot go on\n    ${message.trim().split('\n').slice(0, 3).join('\n    ')}`,
  );
  process.exit(1);
});
const timed = (what) =>
  process.env.FARM_TIMES === undefined || console.error(`${(performance.now() / 1000).toFixed(1)} s ${what}`);
const farm = new Farm(checkout, directory);
const handles = JSON.parse(readFileSync(handlesFile, 'utf8'));

/** Replaces the paths of the farm directory and of the checkout, which differ from run to run. */
const placeless = (text) => text.replaceAll(directory, 'FARM').replaceAll(checkout, 'CHECKOUT');

function keep(name, value) {
  const path = join(out, `${name}.json`);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `${JSON.stringify(value, undefined, 1)}\n`);
}

function run(args) {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [farm.command, '-C', directory, ...args], {
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let text = '';
    let complaint = '';
    child.stdout.setEncoding('utf8').on('data', (more) => (text += more));
    child.stderr.setEncoding('utf8').on('data', (more) => (complaint += more));
    child.on('close', (status) => resolve({ text: placeless(text), complaint: placeless(complaint), status }));
  });
}

/** Runs farm's commands, two at a time. The keys are the names of the files that get the answers. */
async function askAll(commands) {
  const left = Object.entries(commands);
  const worker = async () => {
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const [name, args] = next;
      const { text, complaint, status } = await run(args);
      let says;
      try {
        says = JSON.parse(text);
      } catch {
        says = text.split('\n');
      }
      keep(`commands/${name}`, { command: `farm ${args.join(' ')}`, status, complaint, says });
    }
  };
  await Promise.all([worker(), worker()]);
}

const sha = (path) => createHash('sha256').update(readFileSync(path)).digest('hex');

function filesBelow(top, path = '') {
  return readdirSync(join(top, path), { withFileTypes: true }).flatMap((entry) => {
    const below = join(path, entry.name);
    if (entry.isDirectory()) return filesBelow(top, below);
    const { mode } = lstatSync(join(top, below));
    return [
      [
        below,
        entry.isSymbolicLink()
          ? { target: readlinkSync(join(top, below)) }
          : { mode: (mode & 0o7777).toString(8).padStart(4, '0'), content: sha(join(top, below)) },
      ],
    ];
  });
}

const nodes = ['n1', 'n2', 'lost'];
await askAll({
  ...(isWhole
    ? {
        'node-list': ['node', 'list', '--json'],
        'node-show': ['node', 'show', 'all', '--json'],
        'node-export': ['node', 'export', '--format', 'json'],
        map: ['map'],
        'overlay-list': ['overlay', 'list', '--json'],
        'image-list': ['image', 'list', '--json'],
        'image-verify': ['image', 'verify', '--json'],
        render: ['render', '--out', `${out}.render`],
        'explain-template': ['explain', 'n2', '/etc/room', '--json'],
        'explain-private': ['explain', 'n1', '/root/work/tool-moved', '--json'],
        'explain-user': ['explain', 'n1', '/etc/quota.conf', '--uid', '1001', '--json'],
        'explain-shared': ['explain', 'n1', '/srv/old/where', '--json'],
        'why-n2': ['dhcp', 'why', machines.n2.mac, '--json'],
        'why-board': ['dhcp', 'why', '52:54:00:99:99:99', '--uuid', '4c4c4544-0035-3010-8054-b4c04f4e4431', '--json'],
        'why-port7': [
          'dhcp',
          'why',
          '52:54:00:99:99:98',
          '--relay',
          '10.12.0.1',
          '--circuit',
          'eth0/7',
          '--remote',
          'hex:01:02',
          '--json',
        ],
        'why-laptop': ['dhcp', 'why', machines.laptop.mac, '--json'],
      }
    : {}),
  status: ['status', '--json'],
  leases: ['leases', '--json'],
  boot: ['boot', '--json'],
  'private-list': ['private', 'list', '--json'],
  ...Object.fromEntries(
    nodes.slice(0, isWhole ? 3 : 2).map((name) => [`private-diff-${name}`, ['private', 'diff', name, '--json']]),
  ),
});
if (isWhole && existsSync(`${out}.render`)) keep('render', Object.fromEntries(filesBelow(`${out}.render`)));

if (!isWhole) {
  // SIGKILL leaves sockets behind at which nobody listens. A tar archive cannot hold them, so they are made here.
  for (const name of ['control.sock', 'nfs-0.sock', 'nfs-1.sock']) {
    spawnSync(process.execPath, [
      '-e',
      `require('node:net').createServer().listen(${JSON.stringify(join(directory, 'state', name))}, () => process.kill(process.pid, 'SIGKILL'))`,
    ]);
  }
}

/**
 * Listens as the port mapper of a node that held locks: the restarted server asks there for the node's status monitor
 * (XNFS C702, SM_NOTIFY).
 */
timed('commands');
const asked = Object.fromEntries(['n1', 'n2'].map((name) => [name, spawnAsked(name)]));
function spawnAsked(name) {
  const program = `const { createSocket } = require('node:dgram'); const { createServer } = require('node:net');
    const yes = () => { process.stdout.write('asked'); process.exit(); };
    createSocket('udp4').on('message', yes).bind(111); createServer(yes).listen(111);`;
  const child = spawn('ip', ['netns', 'exec', name, process.execPath, '-e', program], {
    env,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  listeners.push(child);
  const answer = new Promise((resolve) => child.stdout.once('data', () => resolve(true)));
  return { child, answer };
}
await delay(200);

await farm.serve();
timed('serving');
// Nodes that ran on while the server was away come first: they use the file handles that they had.
for (const [name, known] of Object.entries(handles)) {
  const paths = Object.entries(known).filter(([path]) => isWhole || !path.startsWith('/srv/data'));
  const answers = nfs(
    name,
    paths.map(([, handle]) => ({ deed: 'held', handle })),
  );
  keep(`handles/${name}`, Object.fromEntries(paths.map(([path], index) => [path, answers[index]])));
}
for (const name of isWhole ? ['n1', 'n2', 'kiosk'] : ['n1', 'n2']) {
  const [, exports, tree] = nfs(name, [{ deed: 'mount', path: '/' }, { deed: 'exports' }, { deed: 'list' }]);
  keep(`trees/${name}`, tree);
  keep(`exports/${name}`, exports);
}
if (isWhole) {
  for (const path of ['/home', '/srv/data', '/opt/apps', '/srv/old']) {
    const [, tree] = nfs('n1', [{ deed: 'mount', path }, { deed: 'list' }]);
    keep(`shared${path.replaceAll('/', '-')}`, tree);
  }
  const texts = {};
  for (const [name, tree] of ['n1', 'n2'].map((name) => [
    name,
    JSON.parse(readFileSync(join(out, `trees/${name}.json`), 'utf8')),
  ])) {
    const paths = Object.keys(tree).filter(
      (path) =>
        tree[path].kind === 'file' &&
        /^\/(etc\/(hosts|fstab|userdb\/|openmosix|ssh\/authorized_keys\.d\/|tmpfiles\.d\/farm-users|chrony|systemd\/timesyncd|resolv)|root\/.ssh)/.test(
          path,
        ),
    );
    const answers = nfs(name, [{ deed: 'mount', path: '/' }, ...paths.map((path) => ({ deed: 'read', path }))]).slice(
      1,
    );
    texts[name] = Object.fromEntries(paths.map((path, index) => [path, parsed(answers[index])]));
  }
  keep('texts', texts);
}

/** Parses JSON; any other text becomes a list of its lines, without empty lines and comments. */
function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
  }
}

timed('trees');
const http = `http://${server}:8088`;
const curl = (name, ...args) => {
  const { out: body, status } =
    name === undefined ? spawnCurl(args) : on(name, 'curl', '-sS', '--fail', '--max-time', '10', ...args);
  return status === 0 ? body : `curl: ${status}`;
};
function spawnCurl(args) {
  const { stdout, status } = spawnSync('curl', ['-sS', '--fail', '--max-time', '10', ...args], { env });
  return { out: stdout, status };
}
/** The words of the kernel's command line, from which the initramfs of a stored image learns what to do. */
const kernelWords = (menu) => /^kernel (.*?)(?: \|\| .*)?$/m.exec(menu)?.[1].split(' ') ?? [];

if (isWhole) {
  const menus = {};
  for (const name of ['n1', 'n2', 'kiosk', 'board', 'rack1n03', 'port7', 'n9'])
    menus[name] = kernelWords(String(curl(undefined, `${http}/boot/${name}.ipxe`)));
  keep('menus-for-others', menus);
  timed('menus');
  // The nodes themselves boot now, which uses up boot actions: n2 tests its memory once, and boots from its disk ever
  // after.
  const own = {};
  for (const name of ['n1', 'n2', 'kiosk']) {
    const address = askAddress(name, '-V', 'PXEClient:Arch:00000:UNDI:002001');
    const menu = String(curl(name, `${http}/boot/${name}.ipxe`));
    own[name] = { address, action: /, action (\S+)/.exec(menu)?.[1], words: kernelWords(menu) };
  }
  askAddress('n2', '-V', 'PXEClient:Arch:00000:UNDI:002001');
  await delay(100);
  keep('boots', {
    ...own,
    strangers: {
      laptop: askAddress('laptop', '-x', 'hostname:laptop'),
      printer: askAddress('printer', '-x', 'hostname:laser'),
    },
  });
  timed('boots');
  const current = JSON.parse(readFileSync(join(out, 'commands/image-list.json'), 'utf8')).says.find(
    ({ image, state }) => image === 'hall' && state === 'current',
  )?.version;
  const files = [
    'kernel',
    'initramfs',
    'kernel.sig',
    'initramfs.sig',
    'root.squashfs.sig',
    'kernel.nbi',
    'loaders/ipxe.efi',
  ];
  keep('image-files', {
    http: Object.fromEntries(
      files.map((file) => [
        file,
        createHash('sha256')
          .update(curl('n1', `${http}/images/hall/${current}/${file}`))
          .digest('hex'),
      ]),
    ),
    tftp: Object.fromEntries(
      files.map((file) => [
        file,
        createHash('sha256')
          .update(curl('n1', `tftp://${server}//images/hall/${current}/${file}`))
          .digest('hex'),
      ]),
    ),
    https: String(
      spawnCurl([
        '--cacert',
        join(directory, 'tls/server.pem'),
        '--connect-to',
        `hall-server:8443:${server}:8443`,
        'https://hall-server:8443/healthz',
      ]).out,
    ),
  });
  const job = await run(['job', 'list', '--json']);
  keep('commands/job-list', {
    command: 'farm job list --json',
    status: job.status,
    complaint: job.complaint,
    says: JSON.parse(job.text || 'null'),
  });
}
timed('files');
if (isWhole) {
  // The agent of this version starts with the state that the old version's agent kept in the node's tree.
  const [, text] = nfs('n1', [
    { deed: 'mount', path: '/' },
    { deed: 'read', path: '/var/lib/farm/agent/state.json' },
  ]);
  const place = `${out}.agent`;
  mkdirSync(place);
  writeFileSync(join(place, 'state.json'), text);
  const { flags, speed, gateways, incarnation } = await runAgent(farm, 'n1', place);
  keep('agent', { flags, speed, gateways, isLater: incarnation > JSON.parse(text).incarnation });
  timed('agent');
  // Work goes on: a node writes into its old tree and into the old shared path, and a command changes one line of
  // farm.yaml.
  const later = { deed: 'write', path: '/written-later', text: 'later\n' };
  const read = { deed: 'read', path: '/written-later' };
  keep(
    'goes-on',
    nfs('n1', [
      { deed: 'mount', path: '/' },
      { ...later, path: '/root/work/notes', at: 6 },
      { ...read, path: '/root/work/notes-again' },
      { deed: 'mount', path: '/srv/data' },
      later,
      read,
      { ...read, path: '/latest/..' },
    ]).slice(0, 6),
  );
  farm.do('node', 'set', 'n1', '--tag', 'later', '--dry-run'); // asks for the upgrade step
  const before = readFileSync(join(directory, 'farm.yaml'), 'utf8').split('\n');
  const { status } = await run(['node', 'set', 'n1', '--tag', 'later']);
  const after = readFileSync(join(directory, 'farm.yaml'), 'utf8').split('\n');
  keep('farm-yaml', {
    status,
    added: after.filter((line) => !before.includes(line)).length,
    removed: before.filter((line) => !after.includes(line)).length,
    lines: after,
  });
}
timed('goes on');
const told = {};
for (const [name, { child, answer }] of Object.entries(asked)) {
  told[name] = await Promise.race([answer, delay(5000, false)]);
  child.kill('SIGKILL');
}
keep('told-of-the-restart', told);
timed('told');
keep('stopped', { status: await farm.stop() });
// Complaints of the server about files that it cannot read: there is nothing wrong in the fixture, so none is expected.
keep(
  'complaints',
  farm.events
    .filter(({ level, event }) => level === 'error' || (level === 'warn' && !/^(dhcp|portmap|nlm|node)\./.test(event)))
    .map(({ time, ...rest }) => JSON.parse(placeless(JSON.stringify(rest)))),
);
timed('stopped');
process.exit(); // timers and listeners may still be waiting
