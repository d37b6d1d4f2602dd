// Tries everything that the lists beside this folder promise, and prints what farm lacks.
//   node look.mjs CHECKOUT TOP [write]
// check.sh starts this program in namespaces of its own; TOP has the unpacked fixture. `write` writes json-keys.txt
// anew.
import { execFileSync, spawnSync } from 'node:child_process';
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { takeUpgradeStep } from '../../lib/upgrade-step.mjs';
import { env, Farm, makeWorld, on, server } from '../../lib/world.mjs';
import { visit } from './commands.mjs';

const [checkout, top, mode] = process.argv.slice(2);
const lists = fileURLToPath(new URL('..', import.meta.url));
const directory = join(top, 'farm');
const farm = new Farm(checkout, directory);
let checked = 0;
let lacking = 0;
const lacks = (list, line, why) => {
  lacking += 1;
  console.log(
    `${list}: ${line}${why === undefined ? '' : `\n    ${String(why).trim().split('\n').slice(0, 3).join('\n    ')}`}`,
  );
};
const linesOf = (file) =>
  readFileSync(join(lists, file), 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('# '));
const program = (command, args, options = {}) =>
  spawnSync(command, args, { encoding: 'utf8', env, timeout: 30_000, input: '', cwd: directory, ...options });

/** Ends with one more line and the counts if the rest cannot be tried. */
process.on('uncaughtException', (error) => {
  lacks('the rest', 'it cannot be tried', error.message);
  end();
});
function end() {
  console.log(`${checked} parts of the interface tried, ${lacking} lacking`);
  process.exit(lacking === 0 ? 0 : 1);
}

// --- Commands and options. The name of a value may change, and a value that was required may become optional.
const shape = (line) => line.replace(/ <[^>]*>$/, ' VALUE').replace(/ \[[^\]]*\]$/, ' OPTIONAL');
const there = await visit();
const shapes = new Set(there.flatMap((line) => [shape(line), shape(line).replace(/OPTIONAL$/, 'VALUE')]));
for (const line of linesOf('commands.txt')) {
  checked += 1;
  if (!shapes.has(shape(line))) lacks('commands.txt', line);
}

// --- Keys of farm.yaml, and names of DHCP options.
for (const file of readdirSync(join(lists, 'samples'))) {
  const place = join(top, 'sample', file);
  mkdirSync(join(place, 'state'), { recursive: true });
  cpSync(join(lists, 'samples', file), join(place, 'farm.yaml'));
  cpSync(join(directory, 'state/key'), join(place, 'state/key'));
  const { status, stderr } = program(process.execPath, [farm.command, '-C', place, 'node', 'list']);
  checked += file.startsWith('every') ? linesOf('farm-yaml.txt').length : 1;
  if (status !== 0)
    for (const line of stderr.split('\n').filter((each) => /farm\.yaml:\d/.test(each)))
      lacks('farm-yaml.txt', line.replace(/^.*farm\.yaml:/, `${file}:`));
}
{
  // An impossible name shows how farm complains about unknown names. farm prints some forty complaints at once, so 30
  // names are tried together.
  const place = join(top, 'sample/options');
  mkdirSync(join(place, 'state'), { recursive: true });
  const names = linesOf('dhcp-options.txt');
  checked += names.length;
  for (let at = 0; at < names.length; at += 30) {
    const some = names.slice(at, at + 30);
    writeFileSync(
      join(place, 'farm.yaml'),
      `name: a\noptions:\n  no-such-name: "?"\n${some.map((name) => `  ${name}: "?"\n`).join('')}networks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n`,
    );
    const { stderr } = program(process.execPath, [farm.command, '-C', place, 'node', 'list']);
    const said = new Map(
      [...stderr.matchAll(/options\.([\w-]+): (.*)/g)].map(([, name, text]) => [
        name,
        text.replace(name, 'NAME').replace(/ \(did you.*|;.*/, ''),
      ]),
    );
    if (!said.has('no-such-name')) lacks('dhcp-options.txt', 'all', stderr);
    for (const name of some) if (said.get(name) === said.get('no-such-name')) lacks('dhcp-options.txt', name);
  }
}

// --- Recipes of images. PATH has no program to build with: a recipe that farm understands fails later than a wrong
// one, with another message.
for (const file of readdirSync(join(lists, 'recipes')).filter((each) => each.endsWith('.yaml'))) {
  const { stderr } = program(process.execPath, [farm.command, 'image', 'build', join(lists, 'recipes', file)], {
    env: { PATH: '/nonexistent' },
  });
  checked += 1;
  for (const line of stderr.split('\n').filter((each) => each.includes(`${file}:`)))
    lacks('recipes', line.replace(/^.*\//, ''));
}

// --- The tools of a node, as the overlays bring them.
const node = join(top, 'node');
farm.do('render', 'n1', '--out', join(top, 'rendered'));
const plain = (path) => path.replace(/\$\$[A-Z]+(=[^$]*)?\$\$/g, '');
(function copy(path) {
  for (const name of readdirSync(join(top, 'rendered', path))) {
    const from = join(top, 'rendered', path, name);
    const to = join(node, plain(join(path, name)));
    const about = lstatSync(from);
    mkdirSync(dirname(to), { recursive: true });
    if (about.isDirectory()) copy(join(path, name));
    else if (about.isSymbolicLink()) symlinkSync(readlinkSync(from), to);
    else cpSync(from, to);
  }
})('usr');

// --- Exit statuses.
takeUpgradeStep(directory);
writeFileSync(join(directory, 'wrong.map'), '1 10.99.0.1 3\n');
writeFileSync(join(directory, 'no.map'), 'this is no map\n');
for (const line of linesOf('exit-statuses.txt')) {
  const [, wanted, words] = /^(\d+) farm (.*)$/.exec(line);
  const { status, stderr } = program(process.execPath, [farm.command, ...words.split(' ')]);
  checked += 1;
  if (status !== Number(wanted)) lacks('exit-statuses.txt', line, `ended with ${status}: ${stderr}`);
}

// --- Templates and tags.
{
  const overlay = join(directory, 'overlays/root/values');
  mkdirSync(overlay, { recursive: true });
  const values = linesOf('template-values.txt');
  const nameOf = (index) => (values[index].includes('node.') ? `v${index}$$HOST={{node.name}}$$.hbs` : `v${index}.hbs`);
  for (const [index, value] of values.entries())
    writeFileSync(
      join(overlay, nameOf(index)),
      value.startsWith('{{!--')
        ? `${value}\n/text\n`
        : value.includes('node.')
          ? `{{#if (eq node.name "n1")}}${value}{{/if}}`
          : value,
    ); // other nodes lack some values
  checked += values.length;
  for (let attempt = 0; attempt <= values.length; attempt += 1) {
    const { status, stderr } = program(process.execPath, [farm.command, 'render', 'n1', '--json']);
    if (status === 0) break;
    const index = Number(/values\/v(\d+)/.exec(stderr)?.[1]);
    if (Number.isNaN(index)) {
      lacks('template-values.txt', 'all', stderr);
      break;
    }
    lacks('template-values.txt', values[index], stderr);
    rmSync(join(overlay, nameOf(index)));
  }
  rmSync(overlay, { recursive: true });
  const tags = linesOf('tags.txt');
  mkdirSync(join(overlay));
  for (const name of tags) writeFileSync(join(overlay, name), name);
  for (const name of tags) {
    checked += 1;
    const { stdout, stderr } = program(process.execPath, [
      farm.command,
      'overlay',
      'show',
      '/values/version',
      '--node',
      'n1',
    ]);
    if (stdout.trim() !== name) lacks('tags.txt', name, `n1 gets ${JSON.stringify(stdout)} ${stderr}`);
    rmSync(join(overlay, name));
  }
  rmSync(overlay, { recursive: true });
}

// --- Error codes, events and environment variables.
{
  const text = execFileSync(
    'bash',
    [
      '-ec',
      'cd "$1" && find bin dist images templates -type f ! -name "*.map" -print0 | xargs -0 cat',
      'bash',
      checkout,
    ],
    {
      encoding: 'latin1',
      maxBuffer: 2 ** 30,
    },
  );
  // The program joins some names from parts.
  const isThere = (name) =>
    text.includes(name) || name.split('.').every((part, index) => text.includes(index === 0 ? `${part}.` : part));
  for (const file of ['error-codes.txt', 'events.txt']) {
    for (const name of linesOf(file)) {
      checked += 1;
      if (!isThere(name)) lacks(file, name);
    }
  }
  const trials = {
    FARM_DIR: () =>
      program(process.execPath, [farm.command, 'map'], { cwd: '/', env: { ...env, FARM_DIR: directory } }).status === 0,
    VISUAL: () =>
      /banner/.test(
        program(
          'script',
          ['-qec', `"${process.execPath}" "${farm.command}" -C "${directory}" overlay edit etc/banner`, '/dev/null'],
          {
            env: { ...env, VISUAL: 'echo', EDITOR: 'false' },
          },
        ).stdout,
      ),
    EDITOR: () =>
      /banner/.test(
        program(
          'script',
          ['-qec', `"${process.execPath}" "${farm.command}" -C "${directory}" overlay edit etc/banner`, '/dev/null'],
          {
            env: { ...env, EDITOR: 'echo' },
          },
        ).stdout,
      ),
    FARM_HPC: () => true, // every tool below is tried with it
  };
  for (const line of linesOf('environment.txt')) {
    const name = line.slice(0, line.indexOf(': '));
    checked += 1;
    if (!(trials[name]?.() ?? text.includes(name))) lacks('environment.txt', line);
  }
}

// --- The tools on n1, and then the server.
makeWorld(['n1', 'n2']);
{
  const hpc = join(top, 'hpc');
  cpSync(join(lists, 'hpc'), hpc, { recursive: true, verbatimSymlinks: true });
  writeFileSync(join(top, 'good.map'), '1 10.11.0.11 3\n5 10.11.0.15 1\n');
  writeFileSync(join(top, 'others.map'), '1 10.99.0.11 3\n');
  on('n1', 'ip', 'addr', 'add', '10.11.0.11/32', 'dev', 'lo');
  const tool = (words) => {
    const [name, ...args] = words;
    const path = join(node, 'usr/bin', name);
    const script = existsSync(path) ? readFileSync(path, 'utf8').slice(0, 200) : undefined;
    if (script === undefined) return { status: undefined, stdout: '', stderr: `there is no /usr/bin/${name}` };
    // The first line of a tool names a program of the node, which lies below a directory here.
    const start =
      name === 'farm-agent'
        ? [process.execPath, join(node, 'usr/lib/farm/farm-agent.mjs')]
        : script.includes('node') && !script.startsWith('#!/bin/sh')
          ? [process.execPath, path]
          : ['sh', path];
    return program('ip', ['netns', 'exec', 'n1', ...start, ...args], {
      cwd: top,
      env: { ...env, FARM_HPC: hpc },
      timeout: 10_000,
    });
  };
  for (const line of linesOf('tools.txt')) {
    checked += 1;
    const [, name, words] = /^usage (\S+) (.*)$/.exec(line) ?? [];
    if (name !== undefined) {
      const { stdout } = tool([name, '--help']);
      const said = new Set(stdout.split(/[\s[\]|.]+/));
      const missing = words.split(' ').filter((word) => !said.has(word));
      if (missing.length > 0) lacks('tools.txt', `usage ${name} ${missing.join(' ')}`);
      continue;
    }
    const [, wanted, command, says] = /^(\d+) (.*?)(?: => (.*))?$/.exec(line);
    rmSync(hpc, { recursive: true });
    cpSync(join(lists, 'hpc'), hpc, { recursive: true, verbatimSymlinks: true });
    const { status, stdout, stderr } = tool(command.split(' '));
    if (status !== Number(wanted) || (says !== undefined && stdout.trim() !== says))
      lacks('tools.txt', line, `ended with ${status}: ${stdout}${stderr}`);
  }
}
await farm.serve();
{
  const version = readlinkSync(join(directory, 'images/hall/current'));
  const counts = { unknown: 0, alive: 1, suspect: 0, dead: 0, left: 0 };
  const flags = { stay: true, lstay: false, block: false, quiet: false, nomfs: false, expel: false };
  const measures = {
    load: 50,
    utilization: 0.5,
    memory: { total: 2 ** 30, free: 2 ** 29, usable: 2 ** 28, swapTotal: 0, swapFree: 0 },
    rates: { networkIn: 1, networkOut: 2, diskRead: 3, diskWrite: 4 },
    pressure: { cpu: 1, memory: 2, io: 3 },
  };
  const seen = [
    { id: 1, state: 'alive', age: 0, facts: { flags, guests: 0, version: '0.1.0', speed: 10_000, cpus: 2, measures } },
  ];
  const report = {
    name: 'n1',
    id: 1,
    incarnation: 9,
    stage: 'up',
    system: 'running',
    uptime: 100,
    load: 50,
    cpus: 2,
    memory: { total: 2 ** 30, available: 2 ** 29 },
    counts,
    members: [{ id: 2, state: 'alive', age: 1 }],
    seen,
    version: '0.1.0',
  };
  const file = join(top, 'report');
  writeFileSync(file, JSON.stringify(report));
  const http = `http://${server}:8088`;
  const curl = (...args) =>
    String(on('n1', 'curl', '-sS', '--max-time', '10', '-o', '/dev/null', '-w', '%{http_code}', ...args).out);
  const sendReport = () => curl('--data-binary', `@${file}`, `${http}/agent/report`);
  /** The status of an answer, by the method's name in routes.txt. */
  const ask = {
    HEAD: (path) => curl('-I', `${http}${path}`),
    POST: (path) => (path === '/agent/report' ? sendReport() : curl('--data-binary', '?', `${http}${path}`)),
    PUT: (path) => curl('-T', file, `${http}${path}`),
    SOCKET: (path) =>
      curl(
        '--unix-socket',
        join(directory, 'state/control.sock'),
        ...(path === '/private/wipe' ? ['-d', '?'] : []),
        `http://farm${path}`,
      ),
    TFTP: (path) =>
      on('n1', 'curl', '-sS', '--max-time', '10', '-o', '/dev/null', `tftp://${server}/${path}`).status === 0
        ? '200'
        : 'no answer',
  };
  for (const line of linesOf('routes.txt')) {
    const [wanted, method, path] = line.replace('VERSION', version).split(' ');
    checked += 1;
    const got = method in ask ? ask[method](path) : curl('-X', method, `${http}${path}`);
    if (got !== wanted) lacks('routes.txt', line, `answered ${got}`);
  }
  // Keys of the answers, with the types of their values.
  const keys = new Set();
  const flatten = (value, place) => {
    if (Array.isArray(value)) for (const each of value) flatten(each, `${place}[]`);
    else if (typeof value === 'object' && value !== null)
      for (const [key, each] of Object.entries(value)) flatten(each, `${place}.${key}`);
    else keys.add(`${place} ${value === null ? 'null' : typeof value}`);
  };
  flatten(JSON.parse(String(on('n1', 'curl', '-sS', `${http}/status`).out)), 'GET /status ');
  const answers = [
    'status',
    'node list',
    'node show all',
    'leases',
    'boot',
    'private list',
    'private diff n1',
    'image list',
    'image verify',
    'image gc --dry-run',
    'image diff hall tried',
    'explain n1 /etc/room',
    'dhcp why 52:54:00:11:00:01',
    'overlay list',
    'render n1',
    'job list',
    'job show 2-877',
  ];
  for (const words of answers) {
    sendReport(); // as an agent does every few seconds: farm asks only nodes that have reported lately for their jobs
    const { stdout } = program(process.execPath, [farm.command, ...words.split(' '), '--json']);
    try {
      flatten(JSON.parse(stdout), `farm ${words} --json `);
    } catch {
      lacks('json-keys.txt', `farm ${words} --json`, 'its answer is no JSON');
    }
  }
  if (mode === 'write')
    writeFileSync(
      join(lists, 'json-keys.txt'),
      `# Keys of JSON, and what their values are: the server's, then the commands'.\n${[...keys].map((key) => key.replace('  ', ' ')).join('\n')}\n`,
    );
  const seenKeys = new Set([...keys].map((key) => key.replace('  ', ' ')));
  for (const line of linesOf('json-keys.txt')) {
    checked += 1;
    if (!seenKeys.has(line)) lacks('json-keys.txt', line);
  }
}
await farm.stop();
end();
