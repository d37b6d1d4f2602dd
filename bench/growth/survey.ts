// Times the other commands and the routes. It first gives the farm what years of use bring, and no fast path expects:
// entries in block style, keys, variables, templates and private trees.
import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { privateDirectory } from '../../src/config/directory.ts';
import { top } from '../../test/support/farm-under-test.ts';
import { writeOnNode } from '../../test/support/node-writes.ts';
import type { ListedNode } from './follower.ts';
import { askServer, type Row, runNode, type ServedFarm, upTo } from './served-farm.ts';

const sshKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';
const requestsPerRoute = 3;

/** Rewrites every `step`th of the one-line entries that begin with the key `first` in block style, with one more key. */
function inBlocks(text: string, first: string, step: number, more: string): string {
  let count = 0;
  return text.replace(new RegExp(`^( {2}\\w+:) \\{ (${first}: .*) \\}$`, 'gm'), (line, name, fields: string) =>
    ++count % step === 0 ? [name, ...fields.split(', '), more].join('\n    ') : line,
  );
}

/** Call this while the server is stopped. */
export async function addYearsOfUse(farm: ServedFarm, nodes: readonly ListedNode[]): Promise<void> {
  const { directory } = farm;
  const withUsers = inBlocks(farm.text, 'uid', 20, `ssh_keys: ["${sshKey} laptop"]`);
  farm.text = `${inBlocks(withUsers, 'id', 50, 'vars: { room: hall }')}\nvars: { room: lab }\n`;
  const site = join(directory, 'overlays/root/etc');
  mkdirSync(site, { recursive: true });
  writeFileSync(join(site, 'room$$HOST={{node.name}}$$.hbs'), '{{node.name}} is in the {{vars.room}}\n');
  writeFileSync(join(site, 'pupils.hbs'), '{{#each users}}{{name}}\n{{/each}}');
  await writeOnNode(directory, 'n1', Object.fromEntries(upTo(100).map((file) => [`var/lib/app/${file}`, 'text\n'])));
  for (const { name } of nodes.slice(1))
    execFileSync('cp', ['-al', privateDirectory(directory, 'n1'), privateDirectory(directory, name)]);
}

/** The commands that need no running node, no build and no other program. The edits come last. */
function commandsFor({ directory }: ServedFarm, [user, leaver]: readonly string[]): readonly string[] {
  return [
    '--version',
    'status',
    'doctor',
    `report --timeout 1 --out ${join(directory, 'report.txt')}`,
    'map',
    'leases',
    'boot',
    'dhcp why 52:54:00:77:00:02',
    'explain n2 /etc/hostname',
    'render n2',
    'completion bash farm node show n1',
    'image list',
    'image gc --dry-run',
    'rollout status',
    'node list',
    'node show n2',
    'node export',
    'overlay list',
    'overlay show /etc/hosts',
    'private list',
    'private diff n2',
    'private conflicts',
    'user list',
    'user classes',
    'user usage',
    'user imports',
    `user import ${join(directory, 'user.csv')} --dry-run`,
    'user add newcomer --make-password',
    `user passwd ${user} --make-password`,
    'user teach newcomer c1',
    `user remove ${leaver}`,
    `user erase ${leaver} --yes`,
    'node set n2 --tag front',
    'node remove n4',
    'boot n2 shell --once',
  ];
}

const routes = [
  '/status',
  '/metrics',
  '/boot/n2.ipxe',
  ...['room', 'history', 'doctor', 'images', 'classes'].map((name) => `/api/v1/${name}`),
  ...['history', 'log', 'dhcp', 'files', 'messages'].map((name) => `/api/v1/nodes/n2/${name}`),
];

/** Programs that do only what no command can avoid, for comparison. They run in the farm's directory. */
const floors = {
  'starting Node.js': '',
  'parsing farm.yaml with the package yaml': `require(${JSON.stringify(join(top, 'node_modules/yaml'))})
    .parse(fs.readFileSync('farm.yaml', 'utf8'), { uniqueKeys: false })`,
  "parsing all private trees' journals as JSON": `for (const file of fs.globSync('state/private/*/journal'))
    for (const line of fs.readFileSync(file, 'utf8').match(/.+(?=\\n)/g)) JSON.parse(line)`,
};

export async function survey(farm: ServedFarm, logins: readonly string[], row: Row): Promise<void> {
  const headers = { authorization: `Bearer ${farm.run('page', 'token').output.trim()}` };
  for (const path of routes) {
    const before = farm.cpuSeconds();
    for (const _ of upTo(requestsPerRoute)) await askServer({ path, headers });
    row(`\`GET ${path}\`, s`, [(farm.cpuSeconds() - before) / requestsPerRoute], 3);
  }
  const time = (command: string): void =>
    row(`\`farm ${command.replace(`${farm.directory}/`, '')}\`, s`, [farm.run(...command.split(' ')).seconds]);
  for (const command of commandsFor(farm, logins)) time(command);
  await farm.stop();
  time('node rename n3 desk');
  for (const [what, code] of Object.entries(floors)) {
    const { output, seconds } = runNode('-p', `process.chdir(process.argv[1]); ${code}; 'done'`, farm.directory);
    if (output !== 'done\n') throw new Error(`${what} has failed`);
    row(`only ${what}, s`, [seconds]);
  }
}
