// Measures edits, roots in memory, new homes and commands, in farms of several sizes.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempDisposableSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readKey } from '../../src/config/edit/key-file.ts';
import { nodesKey } from '../../src/overlays/values.ts';
import { command, sharedImages, top } from '../../test/support/farm-under-test.ts';
import { makeImage } from '../../test/support/made-image.ts';
import { medianAndRange } from '../support/median.ts';
import { Follower, type ListedNode } from './follower.ts';
import { longestWait, type Row, ServedFarm, serverAddress, sum, upTo } from './served-farm.ts';
import { addYearsOfUse, survey } from './survey.ts';

interface Options {
  readonly sizes: readonly number[];
  readonly followers: number;
  readonly rounds: number;
  readonly isTiny: boolean;
  readonly parts: readonly string[];
  readonly against: string | undefined;
}

const usersPerNode = 10;
const usersPerClass = 25;
const maxNewHomes = 100;

const newHash = (): string => `$6$${randomBytes(8).toString('hex')}$${randomBytes(43).toString('hex')}`;

/** Imports the nodes and users, and gives each user a password and an empty home. Returns the logins. */
function fill(farm: ServedFarm, nodes: number, row: Row): readonly string[] {
  const importList = (what: string, lines: readonly string[], ...more: readonly string[]): void => {
    const list = join(farm.directory, `${what}.csv`);
    writeFileSync(list, `${lines.join('\n')}\n`);
    row(`\`farm ${what} import\`, s`, [farm.run(what, 'import', list, ...more).seconds]);
  };
  const hex = (value: number): string => value.toString(16).padStart(2, '0');
  importList('node', ['name,mac', ...upTo(nodes).map((id) => `n${id},52:54:00:77:${hex(id >> 8)}:${hex(id & 255)}`)]);
  const word = (number: number): string =>
    String(number).replace(/\d/g, (digit, at) => `${'bdfgklmnrs'[Number(digit)]}${'aeiou'[at % 5]}`);
  const people = upTo(nodes * usersPerNode).map(
    (id) => `${word((id % 300) + 100)},${word(id + 10_000)},c${Math.floor(id / usersPerClass)}`,
  );
  importList('user', ['first name,last name,class', ...people], '--yes', '--no-password');
  const logins: string[] = [];
  farm.text = farm.text.replace(/^ {2}(\w+): \{ uid: \d+/gm, (start, login) => {
    logins.push(login);
    return `${start}, password: "${newHash()}"`;
  });
  for (const login of logins) mkdirSync(join(farm.directory, 'shared/home', login), { recursive: true });
  return logins;
}

/** Returns the server's CPU time for the edit. */
function edit(farm: ServedFarm, change: (text: string) => string, event = 'config.loaded'): Promise<number> {
  return farm.costOf(() => {
    farm.text = change(farm.text);
  }, event);
}

const withComment = (text: string): string => `${text}# a comment\n`;
const withPassword = (hash: string) => (text: string) => text.replace(/password: "[^"]*"/, () => `password: "${hash}"`);

async function repeated(rounds: number, measure: (round: number) => Promise<number>): Promise<readonly number[]> {
  const values: number[] = [];
  for (const round of upTo(rounds)) values.push(await measure(round));
  return values;
}

/** Returns the command's CPU time. */
function addNode(farm: ServedFarm, number: number): number {
  return farm.run('add-node', `52:54:00:78:00:${number.toString(16).padStart(2, '0')}`).seconds;
}

async function measureEdits(farm: ServedFarm, logins: readonly string[], rounds: number, row: Row): Promise<void> {
  // The other processes have no part in making homes, and their time would only add noise.
  const inMain: number[] = [];
  const addComment = async (event?: string): Promise<number> => {
    const before = farm.mainSeconds();
    const seconds = await edit(farm, withComment, event);
    inMain.push(farm.mainSeconds() - before);
    return seconds;
  };
  row('the reload after a comment, s', await repeated(rounds, () => addComment()));
  const reloadInMain = sum(inMain.splice(0)) / rounds;
  row('of that, in the main process, s', [reloadInMain]);
  row('the reload after a new password, s', await repeated(rounds, () => edit(farm, withPassword(newHash()))));

  const homes = logins.slice(0, maxNewHomes).map((login) => join(farm.directory, 'shared/home', login));
  await repeated(rounds, () => {
    for (const home of homes) rmSync(home, { recursive: true });
    return addComment('homes.made');
  });
  if (homes.some((home) => readdirSync(home).length === 0)) throw new Error('a new home lacks the files of /etc/skel');
  row(
    `${homes.length} new homes, without the reload, s`,
    inMain.map((seconds) => seconds - reloadInMain),
  );

  const reloads = await repeated(rounds, (round) => farm.costOf(() => addNode(farm, rounds + round), 'config.loaded'));
  row('the reload after `farm add-node`, s', reloads);
  row("the server's memory after these edits, MB", [farm.megabytes()], 0);
}

async function measureFollowers(
  farm: ServedFarm,
  nodes: readonly ListedNode[],
  login: string,
  row: Row,
): Promise<void> {
  const key = nodesKey(readKey(farm.directory));
  const followers = nodes.map((node) => new Follower(node, key, farm.version));
  const measure = async (what: string, act: (follower: Follower) => Promise<void>): Promise<void> => {
    const actAll = async (some: readonly Follower[]): Promise<void> => {
      for (const follower of some) await act(follower);
    };
    for (const follower of followers) follower.bytes = 0;
    const waits: number[] = [];
    const first = await farm.costOf(async () => waits.push(await longestWait(actAll(followers.slice(0, 1)))));
    row(`${followers.length} roots in memory ${what}, s`, [
      first + (await farm.costOf(() => actAll(followers.slice(1)))),
    ]);
    row('of that, for the first node, s', [first]);
    row('meanwhile, the longest wait of another request, s by the clock', waits);
    row('sent to each of them, kB', [sum(followers.map(({ bytes }) => bytes)) / followers.length / 1000], 1);
  };
  // Older builds have no compressed archive.
  const file = farm.isThisBuild ? 'overlay.tar.gz' : 'overlay.tar';
  await measure(`get ${file}`, (follower) => follower.boot(file));
  const indexes = (await followers[0]?.indexes()) ?? new Map();
  const hash = newHash();
  await edit(farm, withPassword(hash));
  await measure('get a new password', async (follower) => {
    const files = await follower.update(indexes, `etc/userdb/${login}.user-privileged`);
    if (!files.join().includes(hash)) throw new Error('a node has missed the new password');
  });
}

async function measureFarm(farm: ServedFarm, { followers, rounds, parts }: Options, row: Row): Promise<void> {
  const logins = fill(farm, farm.size, row);
  const nodes: readonly ListedNode[] = JSON.parse(farm.run('node', 'list', '--json').output);
  if (parts.includes('add-node'))
    row(
      '`farm add-node`, s',
      upTo(rounds).map((round) => addNode(farm, round)),
    );
  if (parts.includes('edits')) {
    await farm.serve();
    row("the server's start, s", [farm.cpuSeconds()]);
    await measureEdits(farm, logins, rounds, row);
    await measureFollowers(farm, nodes.slice(0, followers), logins[0] ?? '', row);
    await farm.stop();
  }
  if (!parts.includes('survey')) return;
  await addYearsOfUse(farm, nodes);
  await farm.serve();
  const reloads = await repeated(rounds, () => edit(farm, withPassword(newHash())));
  row('after years of use, the reload after a new password, s', reloads);
  await survey(farm, logins, row);
}

function makeNetwork(): void {
  const commands = [
    'link set lo up',
    'link add lan0 up type bridge',
    `address add ${serverAddress}/16 dev lan0`,
    // The followers send from their nodes' addresses.
    'route add local 10.77.0.0/16 dev lo',
  ];
  execFileSync('ip', ['-batch', '-'], { input: commands.join('\n') });
}

export async function bench(options: Options): Promise<void> {
  const { sizes, isTiny, against } = options;
  // The image is copied by hard links, so the farms are on its disk.
  using work = mkdtempDisposableSync(join(top, '.farm', 'growth-'));
  const images = isTiny ? join(work.path, 'images') : sharedImages;
  if (isTiny) await makeImage(images, { name: 'debian-13', files: { 'etc/skel/.profile': '' } });
  makeNetwork();
  console.log('| nodes | build | what | CPU time or size |\n|---:|---|---|---:|');
  for (const nodes of sizes) {
    for (const [name, program] of Object.entries({ this: command, ...(against !== undefined && { other: against }) })) {
      const row: Row = (what, values, decimals = 2) =>
        console.log(`| ${nodes} | ${name} | ${what} | ${medianAndRange(values, decimals)} |`);
      const own = join(program, '../../.farm/images/debian-13');
      const image = !isTiny && existsSync(join(own, 'current')) ? own : join(images, 'debian-13');
      await using farm = new ServedFarm(program, join(work.path, `${name}-${nodes}`), image, nodes);
      await measureFarm(farm, options, row);
    }
  }
}
