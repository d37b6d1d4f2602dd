// Imports the lists of routers and Windows servers, and the leases of DHCP servers, and chooses machines from them.
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { failureText } from '../../../src/cli/failure-text.ts';
import { importFormats } from '../../../src/nodes/import/format-names.ts';
import { importFarm } from './import-farm.ts';

const lab = importFarm();
const sample = (name: string): string => readFileSync(new URL(`../../nodes/samples/${name}`, import.meta.url), 'utf8');
const ada = 'ada 01 10.0.0.1';
const bob = 'bob 02 10.0.0.2';
const openwrtNodes = ['ada 01+11 10.0.0.1 front', 'bob 02+12 10.0.9.1'];
const pfsenseNodes = [ada, 'bob 02 10.0.9.1', 'cy client id text:board 10.0.1.3'];

describe.each<[file: string, format: string, nodes: readonly string[], printed: readonly string[]]>([
  ['windows-reservations.csv', 'windows', [ada, bob], ['reservations may include printers']],
  ['windows-leases.csv', 'windows', [ada, bob], ['list:4: 10.0.0.3, which the DHCP server has marked as a bad']],
  ['windows-console.csv', 'windows', [ada, bob], ['leases may include printers']],
  ['windows-table.txt', 'windows', [ada, bob], ['column Description']],
  ['windows-netsh.txt', 'windows', [ada, bob], []],
  ['windows-export.xml', 'windows', [ada, bob], ['an IPv6 scope']],
  [
    'openwrt-dhcp',
    'openwrt',
    openwrtNodes,
    ['list:21: tv, a machine to be ignored', 'old, which is disabled', '02:00:01:*:*:*, which stands for many'],
  ],
  ['openwrt-uci-show.txt', 'openwrt', openwrtNodes, []],
  ['pfsense-config.xml', 'pfsense', pfsenseNodes, ['list:39: an IPv6 reservation']],
  [
    'opnsense-config.xml',
    'pfsense',
    ['ada 01+11 10.0.0.1', bob],
    ['list:10: ada, which is reserved in line 19 too', 'tv, a machine to be ignored'],
  ],
  [
    'dnsmasq.leases',
    'dnsmasq',
    [ada, 'n2 02 10.0.0.2', 'n3 03 10.0.0.3', 'n4 04 10.0.0.4', 'fabric client id 20:00:00:05 10.0.0.5'],
    ['list:2: 10.0.0.101, a further lease of ada', 'list:8: the IPv6 lease of ada', 'shares the name Debian'],
  ],
  ['kea-leases4.csv', 'kea', [ada, bob], ['list:9: cy (02:00:00:00:00:03), whose lease has ended', 'list:5: old (']],
  [
    'dhcpd.leases',
    'dhcpd',
    ['bob 02 10.0.0.2', ada],
    ['cy (02:00:00:00:00:03), whose lease has ended', '10.0.0.101, a further'],
  ],
  [
    'mikrotik-export.rsc',
    'mikrotik',
    [ada, bob, 'Buro-1 03 10.0.9.1'],
    ['list:15: old, which is disabled', 'tv, which is disabled (block-access: yes)'],
  ],
  ['mikrotik-detail.txt', 'mikrotik', [ada, bob], ['list:10: old, which is disabled']],
  ['mikrotik-table.txt', 'mikrotik', [ada, bob, 'n3 03 10.0.0.3'], ['does not show whole', 'old, which is disabled']],
  ['mikrotik-rest.json', 'mikrotik', [ada, bob], ['tv, which is disabled']],
  ['unifi-users.json', 'unifi', [ada, bob], ['phone, which is on Wi-Fi', 'tv, which is disabled']],
  ['unifi-clients.json', 'unifi', [ada, bob], ['28 clients on other pages']],
])('%s', (file, format, nodes, printed) => {
  it('is recognized, and what is left out is named', async () => {
    const output = await lab.take(sample(file));
    expect(lab.nodes()).toEqual(nodes);
    for (const text of printed) expect(output).toContain(text);
    expect(output + lab.text()).not.toContain('SECRET');
  });

  it(`gives the same nodes in UTF-16 with --format ${format}, however often`, async () => {
    const bytes = Buffer.from(`\ufeff${sample(file).replaceAll('\n', '\r\n')}`, 'utf16le');
    await lab.take(bytes, '--format', format);
    await lab.take(bytes, '--format', format);
    expect(lab.nodes()).toEqual(nodes);
  });
});

it.each<[kind: string, list: string, nodes: readonly string[], printed: string]>([
  ['ClientId with semicolons', '"Name";"ClientId"\n"ada";"02-00-00-00-00-01"', ['ada 01 10.0.9.1'], ''],
  [
    'ClientId beside a column of MAC addresses',
    'Name,MAC,ClientId\nada,,02-00-00-00-00-01',
    ['ada client id 02:00:00:00:00:01 10.0.9.1'],
    '',
  ],
  [
    "farm's own client_id",
    'name,client_id\nada,02:00:00:00:00:01',
    ['ada client id 02:00:00:00:00:01 10.0.9.1'],
    'list:2: 02:00:00:00:00:01 is read as a client id; if it is a MAC address, name its column mac',
  ],
  [
    'a ClientId with a type byte',
    'Name,ClientId\nada,01-02-00-00-00-00-01',
    ['ada client id 01:02:00:00:00:00:01 10.0.9.1'],
    'which a boot ROM may not send',
  ],
  ['a Unique ID beside MAC addresses', 'Unique ID,MAC\n4711,020000000001', ['n1 01 10.0.9.1'], 'column Unique ID'],
  [
    "PowerShell's JSON",
    '[{ "IPAddress": { "IPAddressToString": "10.0.0.1" }, "ClientId": "02-00-00-00-00-01", "Name": "ada" }]',
    [ada],
    '',
  ],
  [
    'a name that PowerShell has shortened',
    'ClientId          HostName\n--------          --------\n02-00-00-00-00-01 room-1...',
    ['n1 01 10.0.9.1'],
    'list:3: the shortened name room-1...',
  ],
  [
    "PowerShell 7's coloured table, with a column of the user's",
    '\x1b[32;1mClientId          Name Büro\x1b[0m\n\x1b[32;1m--------          ---- ----\x1b[0m\n02-00-00-00-00-01 ada  12',
    ['ada 01 10.0.9.1'],
    'column Büro',
  ],
  [
    'a table whose rows look like leases',
    'id\tmac\tip\tname\tbmc\n7\t02:00:00:00:00:01\t10.0.0.1\tada\t02:00:00:00:00:11',
    [ada],
    'column bmc',
  ],
  ['a table in a code fence', `\`\`\`csv\n${sample('windows-console.csv')}\`\`\``, [ada, bob], ''],
  [
    "the DHCP part of pfSense's configuration",
    /<dhcpd>.*<\/dhcpd>/s.exec(sample('pfsense-config.xml'))?.[0] ?? '',
    pfsenseNodes,
    '',
  ],
  [
    'staticmap elements by themselves',
    '<staticmap><mac>02:00:00:00:00:01</mac></staticmap>\n<staticmap><hostname>bob</hostname></staticmap>',
    ['n1 01 10.0.9.1'],
    'list:2: bob, which has no MAC address',
  ],
  [
    'uci export of several packages',
    `package wol\nconfig host\n option mac 02:00:00:00:00:09\npackage dhcp\n${sample('openwrt-dhcp')}`,
    openwrtNodes,
    '',
  ],
  [
    'a later lease in another network',
    '9 02:00:00:00:00:01 192.0.2.1 ada *\n1 02:00:00:00:00:01 10.0.0.1 * *',
    [ada],
    'list:1: 192.0.2.1, a further lease of ada',
  ],
])('%s is read', async (_kind, list, nodes, printed) => {
  expect(await lab.take(list)).toContain(printed);
  expect(lab.nodes()).toEqual(nodes);
});

it.each([
  ['config host\n\toption name "ada\n', 'list:2: a quote is not closed'],
  ['config host\n\toption mac 02:00:00:00:00:01 02:00:00:00:00:02\n', 'list:2: a value with spaces needs quotes'],
  ['config host\n\toption mac 02:00:00:00:01\n', 'list:1: 02:00:00:00:01: "02:00:00:00:01" is not a MAC address'],
  ['1 02:00:00:00:00:01 10.0.0.1 ada *\n2 02:00:00:00', 'list:2: this line is not a lease'],
  ['<staticmap><mac>&#27;[2J&#x9b;</mac></staticmap>', 'list:1: \ufffd[2J\ufffd: '],
  ['Name;ClientId\nada;5,254E+11', 'list:2: ada: 5,254E+11 is a number'],
  ['---- BEGIN config.xml ----\nQUJD\n---- END config.xml ----\n', 'list is an encrypted backup'],
])('%j is refused', async (list, message) => {
  await expect(lab.take(list)).rejects.toThrow(message);
});

it('a node that has its MAC address as a client id is repaired by its reservation', async () => {
  await lab.take('name,client_id,ip\nada,02:00:00:00:00:01,10.0.0.1');
  await lab.take(sample('windows-reservations.csv'));
  expect(lab.nodes()).toEqual([ada, bob]);
});

describe("pfSense's passwords", () => {
  const config = sample('pfsense-config.xml');

  it.each(['<SECRET', '&SECRET;', '<SECRET>'])('stay out of the error for the damaged value %s', async (value) => {
    const printed = await lab.take(config.replace('SECRET', value)).catch(failureText);
    expect(printed).toContain('list:7: the XML is damaged');
    expect(printed).not.toContain('SECRET');
  });

  it.each(importFormats.filter((format) => format !== 'pfsense'))('are not read with --format %s', async (format) => {
    await expect(lab.take(config, '--format', format)).rejects.toThrow(
      `list: it is a configuration of pfSense or OPNsense, not ${format}`,
    );
  });
});

describe('choosing machines', () => {
  const list = [
    'name,mac,ip,tags',
    'ada,02:00:00:00:00:01,10.0.0.1,front',
    'bob,02:00:00:00:00:02,10.0.0.2,front',
    'printer1,02:00:00:00:01:03,10.0.1.3,',
    'printer2,broken,10.0.1.4,',
    ',02:00:00:00:01:05,192.0.2.5,',
  ].join('\n');

  it.each([
    '--only ADA.school.test,bob',
    '--only a* --only b?b',
    '--only @front',
    '--only 10.0.0.0/24',
    '--only 10.0.0.*',
    '--only 10.0.0.1-10.0.0.2',
    '--only 02:00:00:00:00:*',
    '--only 10.0.0.0/16 -x printer[1,2]',
    '-x printer*,02-00-00-00-01-05',
    '-x 10.0.1.0/24 -x 192.0.2.5',
  ])('%s takes the PCs, and names the others', async (options) => {
    const printed = await lab.take(list, ...options.split(' '));
    expect(printed).toContain('not imported: not chosen (3): printer[1-2],02:00:00:00:01:05\n');
    expect(lab.nodes()).toEqual([`${ada} front`, `${bob} front`]);
  });

  it('is previewed by --dry-run', async () => {
    const printed = await lab.take(list, '--only', 'ada', '--dry-run');
    expect(printed).toMatch(/not chosen \(4\): bob,.*\+ {2}ada: /s);
    expect(lab.nodes()).toEqual([]);
  });

  it.each([
    ['-x printre*', '--exclude "printre*" matches no machine of the list'],
    ['--only \x1b[2J', /^\?\[2j: unmatched bracket/],
    ['--only ada,', '--only "" matches no machine'],
    ['--only ada -x a*', '--exclude leaves no machine'],
    ['--only ada,printer2', 'list:5: printer2: "broken" is not a MAC address'],
  ])('%s imports nothing', async (options, message) => {
    await expect(lab.take(list, ...options.split(' '))).rejects.toThrow(message);
    expect(lab.nodes()).toEqual([]);
  });

  it('lets a machine keep a name that it shares only with an excluded lease', async () => {
    await lab.take(sample('dnsmasq.leases'), '--only', '10.0.0.3');
    expect(lab.nodes()).toEqual(['debian 03 10.0.0.3']);
  });
});
