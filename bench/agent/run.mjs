// npm run bench:agent: measures the CPU time of agents that have no jobs, on desktop PCs made of namespaces. All farms
// run at the same time, first at their login screens and then with a user. Needs root, and takes about five minutes.
//
// Options: [--nodes 1,30] [--against COMMIT|CHECKOUT] [--against-node PATH] [--bare] [--sealed] [--processes 200]
// --nodes: the sizes of the farms. Each has one real agent, and its other nodes are simulated.
// --against: another build, which is measured in the same run; 306e3e85 is 0.6.0
// --against-node: the Node.js for that build's agent; by default the one that runs this benchmark
// --bare: also measure a program that only does an agent's input and output
// --processes: how many processes each PC has
// --settle: seconds before the first measurement; an agent measures its CPU's speed for the first 80
// --seconds: the length of each measurement
// --smoke: a few seconds with 2 nodes
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { between, flag, listOf, number, readOptions } from '../../scripts/options.mjs';
import { top } from '../../scripts/ready.mjs';
import { bundle } from '../support/bundle.mjs';
import { enterOwnNamespaces } from '../support/namespaces.mjs';
import { prepare, refuse } from '../support/prepare.mjs';
import { Desktop } from './desktop.mjs';
import { AgentFarm } from './farm.mjs';

const { values } = readOptions(import.meta.url, {
  nodes: { type: 'string', default: '1,30', check: listOf(between(1, 250)) },
  against: { type: 'string' },
  'against-node': { type: 'string', default: process.execPath },
  processes: { type: 'string', default: '200', check: between(1, 5000) },
  settle: { type: 'string', default: '85', check: number },
  seconds: { type: 'string', default: '60', check: number },
  bare: flag,
  sealed: flag,
  smoke: flag,
});
if (values.smoke) Object.assign(values, { nodes: '2', settle: '10', seconds: '1' });
if (values.bare && values.sealed) refuse('--bare measures only an open farm\n  leave out --bare or --sealed');
await prepare({ needsRoot: true, packages: ['iproute2'] });
/** @type {import('./farm.mjs').Build[]} */
const builds = [{ name: 'this build', source: top, node: process.execPath }];
if (values.against !== undefined)
  builds.unshift({ name: values.against, source: await sourceOf(values.against), node: values['against-node'] });
if (values.bare)
  builds.push({
    name: 'bare I/O',
    source: top,
    node: process.execPath,
    program: await bundle('agent/bare'),
  });
enterOwnNamespaces();

const scratch = '/run/netns/scratch';
execFileSync('mount', ['--mkdir', '-t', 'tmpfs', 'tmpfs', '/run/netns']);
mkdirSync(scratch);
execFileSync('ip', ['link', 'set', 'lo', 'up']);
const cgroupsTop = execFileSync('findmnt', ['-nfo', 'TARGET', '-t', 'cgroup2'], { encoding: 'utf8' }).trim();
const places = { scratch, desktop: join(scratch, 'desktop'), cgroups: mkdtempSync(join(cgroupsTop, 'farm-bench-')) };
const desktop = new Desktop(places.desktop);
const farms = values.nodes
  .split(',')
  .flatMap((size) => builds.map((build) => ({ build, size: Number(size), isSealed: values.sealed })))
  .map((plan, index) => new AgentFarm({ ...plan, number: index + 1 }, places));
try {
  desktop.showLoginScreen();
  for (const farm of farms) await farm.start();
  desktop.fill(Number(values.processes));
  await delay(1000 * Number(values.settle));
  await measure('at the login screen');
  desktop.logIn();
  // The agent averages the load over eight seconds.
  await delay(1000 * Math.min(15, Number(values.settle)));
  await measure('with a user');
} finally {
  await removeCgroup(places.cgroups);
}
process.exit(0);

async function sourceOf(/** @type {string} */ against) {
  if (existsSync(against)) return resolve(against);
  const { releasedSource } = await import(await bundle('../test/support/released-package'));
  return releasedSource(against);
}

async function measure(/** @type {string} */ title) {
  const seconds = Number(values.seconds);
  const before = farms.map((farm) => farm.cpuMs());
  await delay(1000 * seconds);
  const used = farms.map((farm, index) => (farm.cpuMs() - (before[index] ?? 0)) / seconds);
  console.log(`An agent ${title}:`);
  for (const [index, farm] of farms.entries()) {
    farm.check();
    const { build, size } = farm.plan;
    const version = execFileSync(build.node, ['--version'], { encoding: 'utf8' }).trim();
    const ms = used[index] ?? 0;
    const share =
      build === builds[0]
        ? ''
        : `, ${Math.round((100 * ms) / (used[index - (index % builds.length)] ?? 0))} % of ${builds[0]?.name}`;
    console.log(
      `  farm of ${size}, ${build.name} on Node.js ${version}: ${farm.ownMiB().toFixed(0)} MiB, ${ms.toFixed(2)} ms of CPU time a second${share}`,
    );
  }
}

/** Ends the processes of a cgroup, and removes it with those below it. */
async function removeCgroup(/** @type {string} */ cgroup) {
  writeFileSync(join(cgroup, 'cgroup.kill'), '1');
  const isPopulated = () => readFileSync(join(cgroup, 'cgroup.events'), 'latin1').includes('populated 1');
  for (let tries = 0; tries < 600 && isPopulated(); tries++) await delay(100);
  const below = readdirSync(cgroup, { recursive: true, withFileTypes: true }).filter((entry) => entry.isDirectory());
  const paths = below.map(({ parentPath, name }) => join(parentPath, name));
  for (const path of [cgroup, ...paths].sort().reverse()) rmdirSync(path);
}
