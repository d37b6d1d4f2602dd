// Tests that an import takes names, states and ids as the list's author means them.
import { expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { importFarm } from './import-farm.ts';

const lab = importFarm();
const mac = (last: number): string => `02:00:00:00:00:0${last}`;
const nodes = () => loadFarm(lab.path('.')).nodes;

it.each([
  ['R1.12-PC03', 'R1-12-PC03'],
  ['R1.12-PC03.school.test', 'R1-12-PC03'],
  ['Lab.PC03', 'Lab-PC03'],
  ['Room1.left', 'Room1-left'],
  ['1.12', '1-12'],
  ['pc1.lan', 'pc1'],
  ['pc1.r12.school.example.', 'pc1'],
])('%s is called %s in any format, and the import says so', async (written, name) => {
  const empty = lab.text();
  for (const list of [
    `name,mac\n${written},${mac(1)}`,
    `host a { hardware ethernet ${mac(1)}; option host-name "${written}"; }`,
    `1799400000 ${mac(1)} 10.0.0.1 ${written} *`,
  ]) {
    lab.write('farm.yaml', empty);
    expect(await lab.take(list, '--only', written)).toContain(`the name ${written}`);
    expect(nodes().map((node) => node.name)).toEqual([name]);
  }
});

it.each([
  ['ignore', '0', '1'],
  ['Disabled', '', 'x'],
  ['Enabled', 'TRUE', 'FALSE'],
  ['Aktiv', 'ja', 'nein'],
  ['Enabled?', 'yes', 'no'],
  ['Status', 'offline', 'Retired'],
  ['Status', 'in use', 'Not in use'],
  ['Status', 'true', 'false'],
])('in a column %s, %j is a node and %j is not', async (heading, on, off) => {
  const rows = [
    { name: 'ada', mac: mac(1), [heading]: on },
    { name: 'tv', mac: mac(2), [heading]: off },
  ];
  for (const list of [[Object.keys(rows[0]!), ...rows.map(Object.values)].join('\n'), JSON.stringify(rows)]) {
    expect(await lab.take(list)).toContain(`tv, which is disabled (${heading}: ${off})`);
    expect(lab.nodes()).toEqual(['ada 01 10.0.9.1']);
  }
});

it('refuses a row of which it is unclear whether it is disabled', async () => {
  await expect(lab.take(`name,mac,disabled\nada,${mac(1)},soon`)).rejects.toThrow('soon in disabled is neither');
});

it('takes an empty cell for a no if the other rows are ticked, and for a yes if they say no', async () => {
  const list = (mark: string) => `name,mac,active\nada,${mac(1)},${mark}\nbob,${mac(2)},`;
  const empty = lab.text();
  expect(await lab.take(list('x'))).toContain('bob, which is disabled (active: not ticked)');
  expect(lab.nodes()).toEqual(['ada 01 10.0.9.1']);
  lab.write('farm.yaml', empty);
  await lab.take(list('no'));
  expect(lab.nodes()).toEqual(['bob 02 10.0.9.1']);
});

it('names the different states of the rows that it takes', async () => {
  const rows = ['in use', 'on loan', 'retired'].map((status, index) => `pc${index},${mac(index)},${status}`);
  expect(await lab.take(['name,mac,Status', ...rows].join('\n'))).toContain(
    'the rows with any of these values in Status count as enabled: in use, on loan\n',
  );
});

it.each([
  'name,MAC (WLAN),IP (Wi-Fi),MAC (LAN),IP (LAN)',
  'name,MAC [iDRAC],IP (BMC),MAC,Address',
  'name,MAC (old),IP (old),MAC (new),IP (new)',
])('takes the last two columns of %s', async (heading) => {
  await lab.take(`${heading}\nada,${mac(2)},10.0.0.2,${mac(1)},10.0.0.1`);
  expect(lab.nodes()).toEqual(['ada 01 10.0.0.1']);
});

it('leaves out a disabled NIC', async () => {
  await lab.take(JSON.stringify([{ name: 'ada', interfaces: [{ mac: mac(1), enabled: false }, { mac: mac(2) }] }]));
  expect(lab.nodes()).toEqual(['ada 02 10.0.9.1']);
});

it.each([
  [`id,name,mac,room\n17,ada,${mac(1)},12`, 17],
  [`node_id,name,mac,serial\n17,ada,${mac(1)},X1`, 17],
  [`ID,name,mac,serial\n17,ada,${mac(1)},X1`, 1],
  [`[{ "_id": "17", "name": "ada", "mac": "${mac(1)}" }]`, 1],
  [`[{ "id": 17, "name": "ada", "mac": "${mac(1)}" }, { "mac": "${mac(2)}", "imageID": 3 }]`, 1],
])('%j gives the id %i', async (list, id) => {
  const printed = await lab.take(list);
  expect(nodes().find(({ name }) => name === 'ada')?.id).toBe(id);
  expect(printed.includes('call it node_id')).toBe(id === 1);
});

it("does not take the UUID of an API's record for the machine's", async () => {
  const row = { uuid: '7d1c1f0e-3a52-4c7b-9a41-0c5e2f6b8d01', host: 'ada', hwaddr: mac(1), lease_time: '' };
  expect(await lab.take(JSON.stringify({ rows: [row] }))).toContain('call it smbios_uuid');
  expect(nodes().map(({ name, uuid }) => [name, uuid])).toEqual([['ada', undefined]]);
});

const keaHeading = 'address,hwaddr,client_id,valid_lifetime,expire,subnet_id,fqdn_fwd,fqdn_rev,hostname,state\n';
const keaRow = (last: number, lifetime: number) =>
  `10.0.0.${last},${mac(last)},,${lifetime},1799400000,1,0,0,pc${last},0\n`;

it("reads the leases that Kea's cleanup has moved, before the newer ones", async () => {
  lab.write('list.2', keaHeading + keaRow(1, 3600) + keaRow(2, 3600));
  expect(await lab.take(keaHeading + keaRow(2, 0), '--format', 'csv')).toContain('list.2 too');
  expect(lab.nodes()).toEqual(['pc1 01 10.0.0.1']);
});

it('keeps the name of a PC whose boot ROM, which sends none, has renewed its lease', async () => {
  await lab.take(keaHeading + keaRow(1, 3600) + keaRow(1, 3600).replace('pc1', ''));
  expect(lab.nodes()).toEqual(['pc1 01 10.0.0.1']);
});

it("takes only the active leases of an answer of Kea's API", async () => {
  const leases = [0, 2].map((state) => ({
    'hw-address': mac(state + 1),
    'ip-address': `10.0.0.${state + 1}`,
    'client-id': `01:${mac(state + 1)}`,
    hostname: `pc${state + 1}.`,
    'valid-lft': 3600,
    cltt: 1799400000,
    state,
  }));
  await lab.take(JSON.stringify([{ result: 0, arguments: { leases } }]));
  expect(lab.nodes()).toEqual(['pc1 01 10.0.0.1']);
});

it.each([
  `/ip dhcp-server lease add address=10.0.0.1 comment=ada mac-address=${mac(1)}\n/ip arp add mac-address=${mac(2)}`,
  `add address=10.0.0.1 comment=ada mac-address=${mac(1)}`,
  ` 0   comment=by the door address=10.0.0.1 mac-address=${mac(1)} host-name=ada`,
  `Flags: X - disabled\n #   ADDRESS   MAC-ADDRESS       HO SER..\n 0   ;;; ada\n     10.0.0.1  ${mac(1)} DE lab`,
])("reads RouterOS's %j", async (list) => {
  await lab.take(list);
  expect(lab.nodes()).toEqual(['ada 01 10.0.0.1']);
});

it("says that RouterOS's pager has cut a table off, and names a disabled lease that has no name", async () => {
  const printed = await lab.take(`Flags: X - DISABLED
#   ADDRESS   MAC-ADDRESS        HOST-NAME  SERVER
0   10.0.0.1  ${mac(1)}  ada        lab
1 X 10.0.0.2  ${mac(2)}             lab
-- [Q quit|D dump|down]`);
  expect(printed).toContain(`list:4: ${mac(2)}, which is disabled`);
  expect(printed).toContain('list:5: the leases after the first screen');
});

it("says that UniFi's answer is an error", async () => {
  await expect(lab.take('{"meta":{"rc":"error","msg":"api.err.LoginRequired"},"data":[]}')).rejects.toThrow(
    'list has no clients, but the error api.err.LoginRequired',
  );
});

it.each([keaHeading, 'lease 10.0.0.1 {\n', '/ip dhcp-server lease\n'])('refuses 17 MB after %j', async (start) => {
  await expect(lab.take(start + `${'x'.repeat(1023)}\n`.repeat(17 * 1024))).rejects.toThrow(
    'list is larger than 16 MB',
  );
});

it("recognizes Kea's leases after a spreadsheet has rearranged them", async () => {
  await lab.take(`Hostname;Valid Lifetime;Hwaddr;Address\nada;3600;${mac(1)};10.0.0.1\nold;0;${mac(2)};10.0.0.2`);
  expect(lab.nodes()).toEqual(['ada 01 10.0.0.1']);
});
