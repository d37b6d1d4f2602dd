// Each pair of features gives nodes their files, or is refused by a message that names both keys.

import { expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import { builtinOverlays } from '../../src/cli/package.ts';
import { parseFarm } from '../../src/config/config.ts';
import { templateValues } from '../../src/overlays/values.ts';
import { renderOverlay } from '../../src/templating/render.ts';
import { readOverlaySources } from '../../src/templating/sources.ts';
import { haSetting } from '../support/ha-chapter.ts';
import { openUnlessStated } from '../support/open-farm.ts';

const plain = `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home] } }
nodes: { n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 } }
`;

/** By the names that messages use: the key's path, and its value. */
const features: Readonly<Record<string, readonly [string, unknown]>> = {
  sealed: ['sealed', true],
  batch: ['batch', 'slurm'],
  ha: ['ha', parseDocument(haSetting).toJS().ha],
  'swap.server': ['swap.server', '1g'],
  'swap.peers': ['swap.peers', '1g'],
  ssh_between_nodes: ['ssh_between_nodes', true],
  printer: ['printer', 'ipp://10.11.0.9/ipp/print'],
  internet: ['networks.main.internet', true],
  dhcp: ['networks.main.dhcp', 'proxy'],
  root: ['profiles.default.root', 'ram'],
  loader: ['profiles.default.loader', 'shim'],
  adopt: ['profiles.default.openmosix.adopt', 'users'],
  home_lost: ['profiles.default.openmosix.home_lost', 'restart'],
  discover: ['profiles.default.openmosix.discover', true],
};

const refused = [
  'sealed batch',
  'sealed swap.peers',
  'sealed ssh_between_nodes',
  'sealed home_lost',
  'sealed discover',
  'ha swap.server',
  'internet dhcp',
];

const sources = readOverlaySources(builtinOverlays);

function filesWith(...names: readonly string[]): readonly string[] {
  const text = parseDocument(plain);
  for (const [path, value] of names.map((name) => features[name]!)) text.setIn(path.split('.'), value);
  const values = templateValues(parseFarm(openUnlessStated(String(text)), '/srv/lab'), Buffer.alloc(32), '');
  return renderOverlay(sources, values).map(({ path }) => path);
}

const names = Object.keys(features);
const pairs = names.flatMap((one, index) => names.slice(index + 1).map((other) => [one, other] as const));
const common = filesWith();
const addedBy = new Map(names.map((name) => [name, filesWith(name).filter((path) => !common.includes(path))]));
const isRefused = (pair: readonly string[]): boolean => refused.includes(pair.join(' '));

it.each(pairs.filter(isRefused))('refuses %s with %s', (one, other) => {
  expect(() => filesWith(one, other)).toThrow(new RegExp(`\\b${one}\\b.*\`.*${other}`));
});

it.each(pairs.filter((pair) => !isRefused(pair)))('%s and %s add their files to each other', (one, other) => {
  const added = [one, other].flatMap((name) => addedBy.get(name) ?? []);
  expect(filesWith(one, other)).toEqual(expect.arrayContaining(added));
});

it.each(['sealed: true', 'ssh_between_nodes: false'])('%s leaves out the files of host-based ssh', (line) => {
  const isHostBased = (path: string) => /shosts|farm-nodes\.conf|_key\.pub/.test(path);
  const values = templateValues(parseFarm(openUnlessStated(`${plain}${line}\n`), '/srv/lab'), Buffer.alloc(32), '');
  expect(common.filter(isHostBased)).toHaveLength(4);
  expect(renderOverlay(sources, values).filter(({ path }) => isHostBased(path))).toEqual([]);
});
