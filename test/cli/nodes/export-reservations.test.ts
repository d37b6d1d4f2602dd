// Exports nodes for dnsmasq and Kea, and imports them again. test/interop/nodes/reservations.test.ts runs those servers.
import { describe, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { identityTexts } from '../../../src/config/farm.ts';
import { dnsmasqReservations, keaReservations } from '../../../src/nodes/import/servers/export-reservations.ts';
import { importFarm } from './import-farm.ts';

const lab = importFarm();
const networks = `name: lab
networks:
  main: { interface: eth1, address: 10.0.255.1/16 }
  annex: { interface: eth2, address: 10.1.255.1/16 }
`;
const entries = {
  ada: 'mac: "02:00:00:00:00:01", ip: 10.0.0.1',
  dock: 'mac: ["02:00:00:00:00:12", "02:00:00:00:00:02"], client_id: "text:a,b", ip: 10.0.0.2',
  board: 'client_id: "02:00:00:00:00:03", ip: 10.0.0.3',
  '007': 'mac: "02:00:00:00:00:04", ip: 10.0.0.4',
  ignore: 'mac: "02:00:00:00:00:05", ip: 10.1.0.5',
  port: 'relay_port: { circuit: p1 }, ip: 10.0.0.6',
  far: 'relay_port: { circuit: p2, remote: sw2 }, ip: 10.0.0.7',
  guid: 'uuid: 4c4c4544-0035-3010-8054-b4c04f4e4431, ip: 10.0.0.8',
};
type Name = keyof typeof entries;

function writeFarm(...names: readonly Name[]): void {
  const lines = names.map((name, index) => `  "${name}": { id: ${index + 1}, ${entries[name]} }\n`);
  lab.write('farm.yaml', `${networks}nodes:\n${lines.join('')}`);
}

const nodes = () => loadFarm(lab.path('.')).nodes;
const summary = () => nodes().map((node) => [node.name, node.address, ...identityTexts(node)]);

describe.each([
  ['dnsmasq', dnsmasqReservations, []],
  ['kea', keaReservations, [['port']]],
] as const)('the export for %s', (_format, reservations, more) => {
  const farms: readonly (readonly Name[])[] = [['ada', 'dock', 'board', '007', 'ignore'], ['board'], ...more];

  it.each(farms.map((names) => [names]))('of %j imports to the same nodes', async (names) => {
    writeFarm(...names);
    const before = summary();
    const { text } = reservations(nodes());
    const written = lab.text();
    await lab.take(text);
    expect(lab.text()).toBe(written);
    lab.write('farm.yaml', networks);
    await lab.take(text);
    expect(summary()).toEqual(before);
  });
});

it.each([
  ['dnsmasq', 'warning: far,guid,port: not exported'],
  ['kea', 'warning: far,guid: not exported'],
])('nodes that %s cannot recognize are named', async (format, warning) => {
  writeFarm('ada', 'far', 'guid', 'port');
  const printed = await lab.node('export', '--format', format);
  expect(printed).toContain(warning);
  expect(printed).toContain('10.0.0.1');
  expect(printed).not.toMatch(/10\.0\.0\.[78]/);
});

it('the export for Kea says what its configuration needs, and only then', async () => {
  writeFarm('ada', 'dock', 'ignore');
  expect(await lab.node('export', '--format', 'kea')).toMatch(
    /warning: dock: .*"ip-reservations-unique": false.*--format kea --network main\n/s,
  );
  const [json = '', ...warnings] = (await lab.node('export', '--format', 'kea', '--network', 'annex')).split(
    'warning:',
  );
  expect(warnings).toEqual([expect.stringContaining('kea-dhcp4 -t')]);
  expect(JSON.parse(json)).toEqual([
    { 'hw-address': '02:00:00:00:00:05', 'ip-address': '10.1.0.5', hostname: 'ignore' },
  ]);
  await expect(lab.node('export', '--network', 'anex')).rejects.toThrow('there is no network anex');
});

it.each(['dnsmasq', 'kea'])("the export for %s warns of placeholders only in a router's network", async (format) => {
  writeFarm('ada');
  expect(await lab.node('export', '--format', format)).not.toContain('placeholder');
  lab.write('farm.yaml', lab.text().replace('eth1,', 'eth1, dhcp: proxy,'));
  expect(await lab.node('export', '--format', format)).toContain('placeholder');
});
