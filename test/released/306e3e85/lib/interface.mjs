// Tries all that the manual of 306e3e85 offers, and writes the answers to TOP/said/PART.json. The head of each list in
// ../interface/ says how it is read. A line that does not hold is printed, and fails the check.
//   node interface.mjs CHECKOUT TOP PART    under isolated.sh, with the fixture in TOP/PART
import { execFileSync } from 'node:child_process';
import { appendFileSync, cpSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { ask, asRom, parsed, read, report, request, run, startSshd, until } from '../../50022bf/lib/room.mjs';
import { enterSite, put, sh, site } from '../../c195cb62/lib/site.mjs';
import { apiLines, keyLines, schemaLines } from '../../lib/json-lines.mjs';
import { askAddress, env, Farm, nfs, on, server } from '../../lib/world.mjs';
import { currentVersion } from './nodes.mjs';

const [checkout, top, part] = process.argv.slice(2);
const lists = fileURLToPath(new URL('../interface/', import.meta.url));
const farm = new Farm(checkout, `${site}/farm`);
const overlay = `${farm.directory}/overlays/root/values`;
const said = {};
const textOf = (...path) => readFileSync(join(...path), 'utf8');
const linesIn = (text) => text.split('\n').filter((line) => line !== '' && !line.startsWith('# '));
const linesOf = (list) => linesIn(textOf(lists, list));
/** Returns the part of a line before ` => `, and the part behind it. */
const sidesOf = (line) => /^(.*?)(?: => (.*))?$/.exec(line).slice(1);
const unique = (values) => [...new Set(values)];

function judge(list, line, holds, why = '') {
  if (holds) return;
  process.exitCode = 1;
  console.log([`${list}: ${line}`, ...why.trim().split('\n').slice(0, 3).filter(Boolean)].join('\n    '));
}

/** Keeps the keys of an answer, with their types. */
function keepKeys(asked, value) {
  said[asked] = unique([...(said[asked] ?? []), ...keyLines(value, '').map((line) => line.trim())]);
}

// --- What the program has without a server.

async function lookAtNames() {
  const commands = fileURLToPath(new URL('commands.mjs', import.meta.url));
  Object.assign(said, JSON.parse(execFileSync(process.execPath, [commands, checkout], { env, encoding: 'utf8' })));
  for (const name of ['farm', 'recipe']) {
    const schema = JSON.parse(textOf(checkout, `dist/schemas/${name}.json`));
    said[`keys of ${name}`] = unique(schemaLines(schema, schema, ''));
  }
  // Most error codes, events and variables are only looked for in the built program.
  const script = 'cd "$1" && find bin dist images templates -type f ! -name "*.map" -print0 | xargs -0 cat';
  const files = execFileSync('sh', ['-ec', script, 'sh', checkout], { encoding: 'latin1', maxBuffer: 2 ** 30 });
  // The bundler breaks long lines, also within strings.
  const program = files.replaceAll('\\\n', '');
  said['error codes and events'] = unique(program.match(/(?<=["'`])[a-z][a-z0-9-]+(\.[a-z0-9-]+)*(?=["'`])/g));
  said['variables and kernel arguments'] = unique(program.match(/\b[A-Z]+(_[A-Z]+)+\b|\bfarm\.[a-z_]+|BOOTIF/g));
}

async function tryFarmFiles() {
  const sample = new Farm(checkout, `${site}/sample`);
  cpSync(`${farm.directory}/state/key`, `${sample.directory}/state/key`);
  const tried = (text) => {
    put(`${sample.directory}/farm.yaml`, text);
    return ask(sample, ['node', 'list']);
  };
  for (const file of readdirSync(join(lists, 'farms'))) {
    const { status, complaint } = await tried(textOf(lists, 'farms', file));
    judge('farms', file, status === 0, complaint);
  }
  // An impossible name shows how farm complains about unknown names. It prints some forty complaints at once.
  const names = linesOf('dhcp-options.txt');
  for (let at = 0; at < names.length; at += 30) {
    const some = names.slice(at, at + 30);
    const options = Object.fromEntries(['no-such-name', ...some].map((name) => [name, '?']));
    const networks = { main: { interface: 'eth1', address: '10.11.0.1/24' } };
    const { complaint } = await tried(JSON.stringify({ name: 'a', options, networks }));
    const about = (name) =>
      new RegExp(`options\\.${name}: (.*)`)
        .exec(complaint)?.[1]
        .replace(name, 'NAME')
        .replace(/ \(did you.*|;.*/, '');
    for (const name of some) judge('dhcp-options.txt', name, about(name) !== about('no-such-name'), complaint);
  }
}

/** PATH has no program to build with, so a recipe that farm understands fails later than a wrong one. */
async function tryRecipes() {
  for (const file of readdirSync(join(lists, 'recipes')).filter((each) => each.endsWith('.yaml'))) {
    const { complaint } = await ask(farm, ['image', 'build', join(lists, 'recipes', file)], { env: { PATH: '/none' } });
    judge('recipes', file, !complaint.includes(`${file}:`), complaint);
  }
}

function tryTags() {
  const tags = linesOf('tags.txt');
  for (const name of tags) put(join(overlay, name), name);
  for (const name of tags) {
    const { out, complaint } = farm.ask('overlay', 'show', '/values/version', '--node', 'n1');
    judge('tags.txt', name, out.trim() === name, `n1 gets ${JSON.stringify(out)} ${complaint}`);
    rmSync(join(overlay, name));
  }
}

async function tryEditors() {
  const edit = `"${process.execPath}" "${farm.command}" -C "${farm.directory}" overlay edit opt/of-overlay`;
  for (const variables of [{ VISUAL: 'echo', EDITOR: 'false' }, { EDITOR: 'echo' }]) {
    const { out } = await run('script', ['-qec', edit, '/dev/null'], { env: { ...env, ...variables } });
    judge('editors', JSON.stringify(variables), /^\/.*of-overlay/m.test(out), out);
  }
}

/** Runs the tools of a node as the overlays bring them. */
async function tryTools() {
  farm.do('render', 'n1', '--out', `${site}/n1`);
  for (const path of sh('find n1/usr -depth -name "*[$]"').match(/.+/g) ?? [])
    renameSync(join(site, path), join(site, path.replace(/\$\$[^/]*$/, '')));
  // The image has the Node.js on which they run.
  put(`${site}/n1/usr/lib/farm/runtime/node/version`, process.version);
  put(`${site}/n1/usr/lib/farm/runtime/bin/node`, `#!/bin/sh\nexec "${process.execPath}" "$@"\n`, 0o755);
  put(`${site}/good.map`, '1 10.11.0.11 3\n5 10.11.0.15 1\n');
  put(`${site}/others.map`, '1 10.99.0.11 3\n');
  on('n1', 'ip', 'addr', 'add', '10.11.0.11/32', 'dev', 'lo');
  const tool = (name, ...args) => {
    rmSync(`${site}/hpc`, { recursive: true, force: true });
    cpSync(join(lists, 'hpc'), `${site}/hpc`, { recursive: true, verbatimSymlinks: true });
    // The first line of a tool names a program of the node, which is elsewhere here.
    const path = `${site}/n1/${name === 'farm-agent' ? 'usr/lib/farm/farm-agent.mjs' : `usr/bin/${name}`}`;
    const start = name === 'farm-agent' || /^#!.*node/.test(textOf(path)) ? [process.execPath, path] : [path];
    const variables = { PATH: `${dirname(process.execPath)}:${env.PATH}`, FARM_HPC: `${site}/hpc` };
    return run('ip', ['netns', 'exec', 'n1', ...start, ...args], { cwd: site, env: { ...env, ...variables } });
  };
  const [tried, explained] = textOf(lists, 'tools.txt')
    .split(/^# With --help.*$/m)
    .map(linesIn);
  for (const line of tried) {
    const [call, text] = sidesOf(line);
    const [wanted, ...words] = call.split(' ');
    const { status, out, complaint } = await tool(...words);
    const holds = status === Number(wanted) && (text === undefined || out.trim() === text);
    judge('tools.txt', line, holds, `ended with ${status}: ${out}${complaint}`);
  }
  for (const name of explained.flatMap((line) => line.split(' '))) {
    const { status, out } = await tool(name, '--help');
    said[`${name} --help`] = { status, words: unique(out.split(/[\s[\]|.,=]+/)) };
  }
}

// --- Commands, and the server.

/** Judges lines of `STATUS [NAME=VALUE] farm ARGUMENT... [=> WORD...]`. */
async function tryCalls(lines) {
  for (const line of lines) {
    const [call, words = ''] = sidesOf(line);
    const [wanted, ...rest] = call.split(' ');
    const variables = Object.fromEntries(rest.splice(0, rest.indexOf('farm')).map((word) => word.split('=')));
    const place = 'FARM_DIR' in variables ? [] : ['-C', farm.directory];
    const options = { env: { ...env, ...variables }, cwd: site, input: 'a password\n' };
    const { out, complaint, status } = await run(process.execPath, [farm.command, ...place, ...rest.slice(1)], options);
    const printed = new Set(['', ...`${out} ${complaint}`.split(/[\s"',;[\]|]+/)]);
    const holds = status === Number(wanted) && words.split(' ').every((word) => printed.has(word));
    judge('calls.txt', line, holds, `ended with ${status}: ${complaint}${out}`);
    if (rest.includes('--json') && out !== '') keepKeys(rest.join(' '), parsed(out));
  }
}

function judgeTemplates(values) {
  const texts = Object.values(
    read(
      'n1',
      [...values.keys()].map((index) => `/values/${index}`),
    ),
  );
  for (const [index, [template, text]] of values.entries()) {
    const holds = text === undefined ? typeof texts[index] === 'string' : texts[index] === text;
    judge('template-values.txt', template, holds, `n1 gets ${JSON.stringify(texts[index])}`);
  }
}

/** Returns a metric's name with its type, or with its labels and those of their values that name no node or disk. */
function metricLine(line) {
  if (line.startsWith('#') || line === '') return line.startsWith('# TYPE ') ? [line.slice(7)] : [];
  return line.includes('{') ? [line.replace(/(node|device|disk)="[^"]*"/g, '$1').replace(/\} .*/, '}')] : [];
}

async function tryRoutes() {
  const [token, made] = [1, 2].map(() => parsed(farm.do('page', 'token', '--json')).token);
  const askers = {
    anybody: { from: 'n1' },
    stranger: { from: 'kiosk', secure: true },
    https: { from: 'kiosk', secure: true, token },
    plain: { from: 'kiosk', token },
    server: { token },
    foreign: { token, headers: ['Origin: http://elsewhere.test'] },
  };
  const version = currentVersion('lab').split('/')[1];
  const curl = (...args) => on('n1', 'curl', '-sSf', '--max-time', '30', '-o', '/dev/null', ...args).status === 0;
  const transfers = {
    HEAD: (path) => curl('-I', `http://${server}:8088${path}`),
    PUT: (path) => curl('-T', `${site}/ethers`, `http://${server}:8088${path}`),
    TFTP: (path) => curl(`tftp://${server}/${path}`),
  };
  for (const line of linesOf('routes.txt')) {
    const [call, word] = sidesOf(line.replace('VERSION', version).replace('TOKEN', made));
    const [, wanted, who, method, path, question] = /^(\d+) (\S+) (\S+) (\S+)(?: (.*))?$/.exec(call);
    if (method in transfers) {
      judge('routes.txt', line, transfers[method](path));
      continue;
    }
    const seconds = path.endsWith('/events') ? 2 : 120; // a stream has no end
    const asking = { ...askers[who], method, body: question && JSON.parse(question), seconds };
    const { status, head, body } = await request(path, asking);
    const text = `${JSON.stringify(body)} ${head}`;
    const holds = status === Number(wanted) && text.includes(word ?? '');
    judge('routes.txt', line, holds, `answered ${status}: ${text.slice(0, 200)}`);
    if (path === '/api/v1/openapi.json') said.openapi = apiLines(body);
    else if (path === '/metrics') said.metrics = unique(String(body).split('\n').flatMap(metricLine));
    // A curve has no number until the server has run for a while.
    else if (typeof body === 'object' && !path.endsWith('/history'))
      keepKeys(status === 200 ? `${method} ${path}` : 'an error', body);
  }
}

/** An answer of SNTP (RFC 4330) has the mode 4, and the request's time of transmission as its origin. */
async function tryTime() {
  const sntp = `const socket = require('node:dgram').createSocket('udp4');
    socket.on('message', (answer) => process.exit(answer[0] % 8 === 4 && answer[31] === 0x23 ? 0 : 1));
    socket.send(Buffer.alloc(48, 0x23), 123, '${server}');`;
  const { status } = await run('ip', ['netns', 'exec', 'n1', process.execPath, '-e', sntp], { timeout: 10_000 });
  judge('ports', 'UDP 123 tells the time', status === 0);
}

/** Keeps the fields of the events that this server has logged. */
async function lookAtEvents() {
  const tooMuch = [
    { deed: 'mount', path: '/home' },
    { deed: 'as', uid: 1502, gid: 1502 },
    { deed: 'write', path: '/bob/more', text: 'x', repeat: 400_000 },
  ];
  await until(() => nfs('n1', tooMuch)[2].refused, 10);
  await until(() => farm.events.some(({ event }) => event === 'quota.reached'), 10);
  const byName = Map.groupBy(farm.events, ({ event }) => event);
  said.events = Object.fromEntries(byName.entries().map(([name, all]) => [name, unique(all.flatMap(Object.keys))]));
}

async function lookAtProgram() {
  await lookAtNames();
  for (const trial of [tryFarmFiles, tryRecipes, tryTags, tryEditors, tryTools]) await trial();
}

async function lookAtCalls() {
  cpSync(join(lists, 'samples'), site, { recursive: true });
  rmSync(`${site}/bin/ssh`); // n1 gets a real ssh server
  put(`${farm.directory}/overlays/reinstall`, '#!/bin/sh\n', 0o755);
  sh('openssl genrsa -out farm/state/image-key 3072'); // as farm image build --sign leaves it
  put(`${site}/wrong.map`, '1 10.99.0.1 3\n');
  put(`${site}/no.map`, 'this is no map\n');
  const [alone, served] = textOf(lists, 'calls.txt')
    .split(/^# With a server.*$/m)
    .map(linesIn);
  await tryCalls(alone);

  // The server gets a template for each value, and faults that it has to name.
  const values = linesOf('template-values.txt').map(sidesOf);
  for (const [index, [template]] of values.entries()) put(`${overlay}/${index}$$HOST=n1$$.hbs`, template);
  put(`${overlay}/wrong.hbs`, '{{no.such.value}}');
  appendFileSync(`${farm.directory}/state/observed`, 'a damaged line\n');
  await farm.serve();
  judgeTemplates(values);
  rmSync(overlay, { recursive: true });

  // n1 is up, with a person and a job that is on its way. It reports on and on, as an agent does.
  const job = { id: '1-1042-93321', node: 1, uid: 1500, command: 'render', state: 'running', goingTo: 2 };
  const jobs = [{ ...job, cpu: 1, memory: 2 ** 20, used: 5000, moves: 2 }];
  const facts = { failedUnits: ['home.mount'], linkSpeed: 100, people: [1500], jobs, instructions: ['avx2'] };
  askAddress('n1', ...asRom);
  await report(farm, 'n1', facts);
  setInterval(() => report(farm, 'n1', facts), 3000);
  askAddress('laptop', '-t', '1');
  const stopSshd = await startSshd(`${site}/sshd`);
  await tryCalls(served);
  stopSshd();
  for (const look of [tryRoutes, tryTime, lookAtEvents]) await look();
  await farm.stop();
}

try {
  enterSite(join(top, part), checkout);
  put(`${farm.directory}/farm.yaml`, textOf(lists, 'served.yaml'));
  await { program: lookAtProgram, calls: lookAtCalls }[part]();
  said.finished = true;
} catch (error) {
  console.log(`${part}: it cannot go on\n    ${error.message.trim().split('\n').slice(0, 3).join('\n    ')}`);
}
writeFileSync(join(top, 'said', `${part}.json`), JSON.stringify(said));
process.exit();
