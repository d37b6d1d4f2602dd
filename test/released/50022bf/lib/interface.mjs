// Tries the lists of ../interface/ on a farm, and prints each line that does not hold. The head of each list says how
// it is read.
//   node interface.mjs CHECKOUT TOP    in the namespaces of check.sh.
import { execFileSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { visit } from '../../interface/lib/commands.mjs';
import { askAddress, env, Farm, nfs, server } from '../../lib/world.mjs';
import { apiLines, keyLines } from './json-lines.mjs';
import { ask, asRom, makeRoom, parsed, read, report, request, run, startSshd, until } from './room.mjs';

const [checkout, top] = process.argv.slice(2);
const lists = fileURLToPath(new URL('../interface/', import.meta.url));
const firstLists = fileURLToPath(new URL('../../interface/', import.meta.url));
const farm = new Farm(checkout, join(top, 'farm'));
const token = JSON.parse(readFileSync(join(top, 'known.json'), 'utf8')).tokens.lasting;
const linesIn = (path) =>
  readFileSync(path, 'utf8')
    .split('\n')
    .filter((line) => line !== '' && !line.startsWith('# '));
const linesOf = (list) => linesIn(join(lists, list));
/** Returns the part of a line before ` => `, and the part behind it. */
const sidesOf = (line) => /^(.*?)(?: => (.*))?$/.exec(line).slice(1);
const counts = { tried: 0, lacking: 0 };

function judge(list, line, holds, why = '') {
  counts.tried += 1;
  if (holds) return;
  counts.lacking += 1;
  console.log([`${list}: ${line}`, ...why.trim().split('\n').slice(0, 3).filter(Boolean)].join('\n    '));
}

/** Judges a list by the lines that farm has told. */
function among(list, told) {
  const lines = new Set(told);
  for (const line of linesOf(list)) judge(list, line, lines.has(line));
}

function end() {
  console.log(`${counts.tried} parts of the interface tried, ${counts.lacking} lacking`);
  process.exit();
}
process.on('uncaughtException', (error) => {
  judge('the rest', 'it cannot be tried', false, error.message);
  end();
});

/**
 * Judges lines of `PATH VALUE` by giving all of them to `accepts` in as few documents as can hold them, and one by one
 * only if that fails.
 */
async function settings(list, base, accepts) {
  const documentOf = (lines) => {
    const document = structuredClone(base);
    for (const [, path, value] of lines.map((line) => /^(\S+) (.*)$/.exec(line))) {
      const keys = path.split('.');
      let map = document;
      for (const key of keys.slice(0, -1)) map = map[key] ??= {};
      map[keys.at(-1)] = JSON.parse(value);
    }
    return JSON.stringify(document);
  };
  const isWithin = (one, other) => `${one.split(' ')[0]}.`.startsWith(`${other.split(' ')[0]}.`);
  const rounds = [];
  for (const line of linesOf(list)) {
    const free = rounds.find((round) => !round.some((other) => isWithin(line, other) || isWithin(other, line)));
    if (free === undefined) rounds.push([line]);
    else free.push(line);
  }
  for (const round of rounds) {
    const isWhole = (await accepts(documentOf(round))).status === 0;
    for (const line of round) {
      const { status, complaint } = isWhole ? { status: 0 } : await accepts(documentOf([line]));
      judge(list, line, status === 0, complaint);
    }
  }
  judge(list, 'a key that does not exist is refused', (await accepts(documentOf(['no_such_key 1']))).status === 2);
}

/** The JSON keys of all answers. */
const keys = [];

/** Judges lines of `STATUS [NAME=VALUE] PROGRAM ARGUMENT... [=> WORD...]`. `start` runs one. */
async function calls(list, lines, start) {
  for (const line of lines) {
    const [call, words = ''] = sidesOf(line);
    const [wanted, ...rest] = call.split(' ');
    const variables = rest
      .splice(
        0,
        rest.findIndex((word) => !word.includes('=')),
      )
      .map((word) => word.split('='));
    const { out, complaint, status } = await start(rest, {
      env: { ...env, ...Object.fromEntries(variables) },
      cwd: top,
      input: 'a password\n',
    });
    const said = new Set(`${out} ${complaint}`.split(/[\s"',;[\]|]+/));
    judge(
      list,
      line,
      status === Number(wanted) && words.split(' ').every((word) => word === '' || said.has(word)),
      `ended with ${status}: ${complaint}${out}`,
    );
    if (rest.includes('--json') && out !== '') keys.push(...keyLines(parsed(out), rest.join(' ')));
  }
}
const byFarm = ([, ...args], options) => ask(farm, args, options);

makeRoom(top);
cpSync(join(lists, 'samples'), top, { recursive: true });

/** Judges commands and options by --help. The name of a value is free, and so is making a value optional. */
async function tryCommands() {
  const shape = (line) => line.replace(/ <[^>]*>$/, ' VALUE').replace(/ \[[^\]]*\]$/, ' OPTIONAL');
  const named = new Set(
    linesOf('commands.txt').map((line) => /^farm((?: [a-z]+)*)/.exec(line.replace(/ \S+ = .*/, ''))[1]),
  );
  const tops = [...named].filter((words) => ![...named].some((above) => words.startsWith(`${above} `)));
  const commands = [];
  for (const words of tops)
    commands.push(...(await visit(words.split(' ').slice(1))).filter((line) => !/ (-h|--help)$/.test(line)).map(shape));
  const required = commands.map((line) => line.replace(/OPTIONAL$/, 'VALUE'));
  among('commands.txt', [...commands, ...required]);
}

/** Judges the keys of farm.yaml and of recipes, in a farm of their own. JSON is YAML too. */
async function tryKeys() {
  const sample = new Farm(checkout, join(top, 'sample'));
  mkdirSync(join(sample.directory, 'state'), { recursive: true });
  cpSync(join(farm.directory, 'state/key'), join(sample.directory, 'state/key'));
  const small = {
    ...{
      name: 'sample',
      sealed: false, // the upgrade step of 0.7.0 for a new farm with Slurm
      networks: { main: { interface: 'eth1', address: '10.11.0.1/24' } },
      users: { ann: { uid: 1001 } },
    },
    ...{ profiles: { default: {} }, nodes: { n1: { id: 1, mac: '52:54:00:12:34:56', ip: '10.11.0.10' } } },
  };
  await settings('farm-yaml.txt', small, (text) => {
    writeFileSync(join(sample.directory, 'farm.yaml'), text);
    return ask(sample, ['node', 'list']);
  });
  writeFileSync(join(sample.directory, 'farm.yaml'), JSON.stringify(small));
  let recipes = 0;
  await settings('recipes.txt', { from: 'debian-13' }, (text) => {
    writeFileSync(join(top, 'tried.yaml'), text);
    return ask(sample, ['image', 'recipe', `own${++recipes}`, '--from', join(top, 'tried.yaml')]);
  });
}

// --- Commands, keys, and the calls that need no server.
const [alone, served] = readFileSync(join(lists, 'calls.txt'), 'utf8')
  .split(/^# With a server.*$/m)
  .map((part) => part.split('\n').filter((line) => /^\d/.test(line)));
await Promise.all([tryCommands(), tryKeys(), calls('calls.txt', alone, byFarm)]);

// --- The tools of a node, as the overlays bring them. /hpc is the directory of files that the first release's check
// has.
const rendered = join(top, 'rendered');
await ask(farm, ['render', 'n1', '--out', rendered]);
for (const tagged of readdirSync(join(rendered, 'usr'), { recursive: true }).filter((path) => path.endsWith('$$'))) {
  renameSync(join(rendered, 'usr', tagged), join(rendered, 'usr', tagged.replace(/\$\$[^$]*\$\$$/, '')));
}
cpSync(join(firstLists, 'hpc'), join(top, 'hpc'), { recursive: true, verbatimSymlinks: true });
await calls('tools.txt', linesOf('tools.txt'), ([name, ...args], options) =>
  run('ip', ['netns', 'exec', 'n1', join(rendered, 'usr/bin', name), ...args], options),
);

// --- The server, with a template for each value, and with faults that it has to name.
const values = linesOf('template-values.txt').map(sidesOf);
const overlay = join(farm.directory, 'overlays/root/values');
mkdirSync(overlay);
for (const [index, [template]] of values.entries()) writeFileSync(join(overlay, `${index}$$HOST=n1$$.hbs`), template);
writeFileSync(join(overlay, 'wrong.hbs'), '{{no.such.value}}');
appendFileSync(join(farm.directory, 'state/observed'), 'a damaged line\n');
await farm.serve();
const texts = Object.values(
  read(
    'n1',
    values.map((_, index) => `/values/${index}`),
  ),
);
for (const [index, [template, text]] of values.entries()) {
  judge(
    'template-values.txt',
    `${template} => ${text}`,
    texts[index] === text,
    `n1 gets ${JSON.stringify(texts[index])}`,
  );
}

/** n1 is up, with a person and a job that is on its way. It reports on and on, as an agent does. */
const job = {
  id: '1-1042-93321',
  node: 1,
  uid: 1001,
  command: 'render',
  state: 'running',
  cpu: 1,
  memory: 2 ** 20,
  used: 5000,
  moves: 2,
  goingTo: 2,
};
const hardware = { sockets: 1, cores: 8, threads: 2, memoryMiB: 11_900, features: ['amd', 'avx2'] };
const reportOfN1 = () =>
  report(farm, 'n1', {
    failedUnits: ['home.mount'],
    linkSpeed: 100,
    people: [1001],
    jobs: [job],
    hardware,
    instructions: ['avx2'],
  });
askAddress('n1', ...asRom);
await reportOfN1();
setInterval(reportOfN1, 3000);
askAddress('laptop', '-t', '1');
const stopSshd = await startSshd(join(top, 'sshd'));
await calls('calls.txt', served, byFarm);
stopSshd();

const askers = {
  anybody: { from: 'n1' },
  stranger: { from: 'kiosk', secure: true },
  https: { from: 'kiosk', secure: true, token },
  plain: { from: 'kiosk', token },
  server: { token },
  foreign: { token, headers: ['Origin: http://elsewhere.test'] },
};
const version = readlinkSync(join(farm.directory, 'images/room/current'));
const made = parsed((await ask(farm, ['page', 'token', '--json'])).out).token;
for (const line of linesOf('routes.txt')) {
  const [call, word] = sidesOf(line.replace('VERSION', version).replace('TOKEN', made));
  const [, wanted, who, method, path, question] = /^(\d+) (\S+) (\S+) (\S+)(?: (.*))?$/.exec(call);
  const seconds = path.endsWith('/events') ? 2 : 120; // a stream has no end
  const { status, head, body } = await request(path, {
    ...askers[who],
    method,
    body: question && JSON.parse(question),
    seconds,
  });
  const text = `${JSON.stringify(body)} ${head}`;
  judge(
    'routes.txt',
    line,
    status === Number(wanted) && text.includes(word ?? ''),
    `answered ${status}: ${text.slice(0, 200)}`,
  );
  if (path === '/api/v1/openapi.json') among('openapi.txt', apiLines(body));
  else if (path === '/metrics') among('metrics.txt', String(body).split('\n').flatMap(metricLine));
  // A curve has no number until the server has run for a while.
  else if (typeof body === 'object' && !path.endsWith('/history'))
    keys.push(...keyLines(body, status === 200 ? `${method} ${path}` : 'an error'));
}

/**
 * Returns the name of a metric with its type, or with its labels and those of their values that are no names of nodes.
 */
function metricLine(line) {
  if (line.startsWith('#') || line === '') return line.startsWith('# TYPE ') ? [line.slice(7)] : [];
  return line.includes('{') ? [line.replace(/node="[^"]*"/, 'node').replace(/\} .*/, '}')] : [];
}
among('json-keys.txt', keys);

// --- The time, by SNTP (RFC 4330): the answer has the mode 4, and the request's time of transmission as its origin.
const sntp = `const socket = require('node:dgram').createSocket('udp4').on('message', (answer) => process.exit(answer[0] % 8 === 4 && answer[31] === 0x23 ? 0 : 1));
  socket.send(Buffer.alloc(48, 0x23), 123, '${server}');`;
judge(
  'ports',
  'UDP 123 tells the time',
  (await run('ip', ['netns', 'exec', 'n1', process.execPath, '-e', sntp], { timeout: 10_000 })).status === 0,
);

// --- Events and error codes. Those that no trial here causes are looked for, as whole texts in quotes, in the built
// program.
const hasLogged = (name, fields) =>
  farm.events.some((event) => event.event === name && fields.every((field) => field in event));
const tooMuch = [
  { deed: 'mount', path: '/home' },
  { deed: 'as', uid: 1002, gid: 1002 },
  { deed: 'write', path: '/bob/more', text: 'x', repeat: 400_000 },
];
await until(() => nfs('n1', tooMuch)[2].refused, 10);
const program = execFileSync(
  'bash',
  ['-ec', 'cd "$1" && find bin dist -type f ! -name "*.map" -print0 | xargs -0 cat', 'bash', checkout],
  {
    encoding: 'latin1',
    maxBuffer: 2 ** 30,
  },
);
const quoted = new Set(program.match(/(?<=["'`])[a-z][\w.-]+(?=["'`])/g));
for (const line of linesOf('error-codes.txt')) judge('error-codes.txt', line, quoted.has(line));
// The check of 7853964 is content with the parts of a name, anywhere. Few names are really joined from parts.
const isJoined = (name) => /^(member|machine)\.|^(hpc|mfs)\..*mounted$|^E[A-Z]+$/.test(name);
for (const list of ['error-codes.txt', 'events.txt']) {
  for (const name of linesIn(join(firstLists, list)))
    if (!isJoined(name)) judge(`${list} of 7853964`, name, quoted.has(name));
}
for (const line of linesOf('events.txt')) {
  const [name, ...fields] = line.split(' ');
  judge('events.txt', line, fields.length === 0 ? quoted.has(name) : await until(() => hasLogged(name, fields), 2));
}
await farm.stop();
end();
