// Tests importing other programs' machine lists.
import { describe, expect, it } from 'vitest';
import { errorMessage } from '../../../src/base/errors.ts';
import { refusalLines } from '../../../src/config/edit/refusal.ts';
import type { ImportFormat } from '../../../src/nodes/import/format-names.ts';
import { formatOf, importNodes } from '../../../src/nodes/import/formats.ts';
import type { Imported } from '../../../src/nodes/import/imported.ts';
import { listText, nodeListText } from '../../../src/nodes/import/list-text.ts';

const read = (text: string): Imported => importNodes(text, 'list', formatOf(text));
const brief = ({ nodes }: Imported): readonly unknown[] =>
  nodes.map(({ name, mac, address, tags }) =>
    [name, mac, address, tags].filter((value) => value !== undefined && String(value) !== ''),
  );

/** Returns the fatal error of a list, or one line per machine error. */
function importErrors(text: string, format: ImportFormat = formatOf(text)): string {
  try {
    return importNodes(text, 'list', format).refused.flatMap(refusalLines).join('\n');
  } catch (error) {
    return errorMessage(error);
  }
}

describe('ISC dhcpd.conf', () => {
  // The text follows the examples of dhcpd.conf(5) and of the Debian package.
  const text = `
# option definitions common to all supported networks...
option domain-name "example.org"; option domain-name-servers ns1.example.org, ns2.example.org;
default-lease-time 600;
subnet 10.5.5.0 netmask 255.255.255.224 {
  range 10.5.5.26 10.5.5.30;
  option broadcast-address 10.5.5.31; # host fake { hardware ethernet 00:00:00:00:00:01; }
}
host passacaglia {
  hardware ethernet 0:0:c0:5d:bd:95;
  filename "vmunix.passacaglia";
  server-name "toccata.example.com";
}
group {
  filename "Xncd19r"; next-server ncd-booter;
  host ncd1 { hardware ethernet 0:c0:c3:49:2b:57; fixed-address 10.5.5.7, 10.6.5.7; }
  host fantasia.example.org { hardware ethernet 08:00:07:26:c0:a5; fixed-address fantasia.example.com; option host-name "fanta"; }
  host nocard { option dhcp-client-identifier "x"; }
}
include "/etc/dhcp/more.conf";
class "foo" { match if substring (option vendor-class-identifier, 0, 4) = "SUNW"; }
`;

  it('yields hosts at any nesting depth', () => {
    expect(brief(read(text))).toEqual([
      ['passacaglia', '00:00:c0:5d:bd:95'],
      ['ncd1', '00:c0:c3:49:2b:57', '10.5.5.7'],
      ['fanta', '08:00:07:26:c0:a5'],
    ]);
  });

  it('reports the parts that are left out', () => {
    expect(read(text).ignored.join('\n')).toMatch(
      /more\.conf[\s\S]*further addresses of host ncd1: 10\.6\.5\.7[\s\S]*fantasia\.example\.com[\s\S]*nocard/,
    );
  });

  it.each([
    ['host a { hardware ethernet 52:54:00:00:00:01; ', /list:1: a \{ is not closed/],
    ['}', /has no matching/],
    [
      'host a {\n  hardware ethernet 52:54:00:00:00:01; fixed-address 10.0.0.1 }',
      /^list:2: a ; is missing after fixed-address 10\.0\.0\.1$/,
    ],
    ['host a { hardware ethernet nonsense; }', /list:1: a: "nonsense" is not a MAC/],
    ['option x "y;', /quote is not closed/],
    ['{'.repeat(40), /nested too deeply/],
  ])('%s is rejected with its location', (broken, message) => {
    expect(importErrors(broken, 'dhcpd')).toMatch(message);
  });
});

describe('dnsmasq', () => {
  it('yields the dhcp-host entries', () => {
    const text = `interface=eth0
dhcp-range=192.168.0.50,192.168.0.150,12h
# dhcp-host=11:22:33:44:55:66,192.168.0.60
dhcp-host=12:22:33:44:55:66,fred,192.168.0.60,45m
dhcp-host=12:22:33:44:55:67,12:22:33:44:55:68,192.168.0.61 # two cards
dhcp-host=id:01:22:22:44:33:04,192.168.0.62,infinite
dhcp-host=id:marjorie,marge
dhcp-host=set:red,tag:x,12:22:33:44:55:69,node_7.lan
dhcp-host=12:22:33:*:*:*,set:vendor
dhcp-host=12:22:33:44:55:70,ignore
dhcp-hostsfile=/etc/more
`;
    expect(brief(read(text))).toEqual([
      ['fred', '12:22:33:44:55:66', '192.168.0.60'],
      ['12:22:33:44:55:67', '192.168.0.61'],
      ['192.168.0.62'],
      ['marge'],
      ['node-7', '12:22:33:44:55:69', ['red']],
    ]);
    expect(read(text).nodes[2]?.clientId?.toString('hex')).toBe('012222443304');
    expect(read(text).nodes[1]?.otherMacs).toEqual(['12:22:33:44:55:68']);
    expect(read(text).ignored).toHaveLength(3);
  });

  it('also reads a --dhcp-hostsfile file', () => {
    expect(
      brief(importNodes('# ours\n52:54:00:00:00:01,n1,10.0.0.1\n\n52:54:00:00:00:02,n2\n', 'hosts', 'dnsmasq')),
    ).toEqual([
      ['n1', '52:54:00:00:00:01', '10.0.0.1'],
      ['n2', '52:54:00:00:00:02'],
    ]);
  });
});

describe('Warewulf nodes.conf', () => {
  it('identifies each node by its primary NIC', () => {
    const text = `nodeprofiles:
  default:
    comment: This profile is automatically included for each node
    image name: rockylinux-9
nodes:
  wwnode1:
    profiles: [default, gpu nodes]
    network devices:
      default: { hwaddr: "E4:3D:1A:00:00:01", ipaddr: 10.0.2.1 }
      ib0: { hwaddr: "e4:3d:1a:00:00:02", ipaddr: 10.9.2.1 }
  n0002.cluster:
    primary network: second
    network devices:
      first: { hwaddr: e4:3d:1a:00:00:03 }
      second: { hwaddr: e4:3d:1a:00:00:04, ipaddr: 10.0.2.2/16 }
  new: { discoverable: true }
`;
    expect(brief(read(text))).toEqual([
      ['wwnode1', 'e4:3d:1a:00:00:01', '10.0.2.1', ['gpu-nodes']],
      ['n0002', 'e4:3d:1a:00:00:04', '10.0.2.2'],
    ]);
    expect(read(text).ignored).toHaveLength(4);
  });
});

describe('a table', () => {
  it('is read with the separators and headings of any spreadsheet', () => {
    const wanted = [
      ['n1', '52:54:00:00:00:01', '10.0.0.1', ['a', 'b']],
      ['n2', '52:54:00:00:00:02'],
    ];
    expect(brief(read('name,mac,ip,tags\r\nn1,52:54:00:00:00:01,10.0.0.1,a b\r\nn2,525400000002,,\r\n'))).toEqual(
      wanted,
    );
    expect(
      brief(
        read('\ufeffHostname;MAC address;IP address;Tags\nn1;52-54-00-00-00-01;10.0.0.1;"a;b"\n\nn2;5254.0000.0002;;'),
      ),
    ).toEqual(wanted);
  });

  it('drops a non-unique vendor GUID if the row has another identity', () => {
    const factory = '03000200-0400-0500-0006-000700080009';
    const { nodes, ignored } = read(
      `mac,uuid,client_id\n52:54:00:00:00:01,${factory},\n,${factory},text:n2\n52:54:00:00:00:03,,\n`,
    );
    expect(nodes.map((node) => [node.mac, node.clientId?.toString(), node.uuid])).toEqual([
      ['52:54:00:00:00:01', undefined, undefined],
      [undefined, 'n2', undefined],
      ['52:54:00:00:00:03', undefined, undefined],
    ]);
    expect(ignored).toEqual([
      `list:2: the GUID ${factory}, which many boards share`,
      `list:3: the GUID ${factory}, which many boards share`,
    ]);
    expect(read(`mac,uuid\n,${factory}\n`).nodes[0]?.uuid).toBe(factory);
    expect(importErrors('mac,uuid\n52:54:00:00:00:01,nonsense\n')).toMatch(/nonsense is not a valid GUID/);
  });

  it.each([
    ['name,ip\nn1,10.0.0.1', /list:1: expected a heading with mac/],
    ['mac\n52:54:00:00:00:01,x', /list:2: 52:54:00:00:00:01: the row has 2 values for 1 columns/],
    ['mac,ip\n52:54:00:00:00:01,10.0.0.300', /list:2: 52:54:00:00:00:01: 10\.0\.0\.300 is not an IPv4/],
    ['mac,id\n"52:54:00:00:00:01,1', /list:2: a quote is not closed/],
    ['mac,name\n525400000001,"pc1\n525400000002,"pc2"\n', /list:2: a quote is not closed/],
    ['', /it is empty/],
  ])('%j is rejected with its location', (text, message) => {
    expect(importErrors(text, 'csv')).toMatch(message);
  });
});

describe('farm’s own list', () => {
  it('is read including keys that add-node has no option for', () => {
    const { nodes } = read(
      'nodes:\n  n1: { id: 4, mac: "52:54:00:00:00:01", ip: 10.0.0.1, profile: gpu, boot: local, options: { 42: 10.0.0.9 } }\n',
    );
    expect(nodes).toMatchObject([
      {
        name: 'n1',
        id: 4,
        mac: '52:54:00:00:00:01',
        profile: 'gpu',
        extra: { boot: 'local', options: { 42: '10.0.0.9' } },
      },
    ]);
  });

  it.each([
    ['nodes: [1]', /expected names with values/],
    ['nodes:\n  n1: { mac: 5 }', /mac has to be text/],
    ['nodes:\n  n1: { uuid: "zz" }', /uuid cannot be "zz"/],
    ['nodes: {', /list:1:9: /],
  ])('%j is refused', (text, message) => {
    expect(importErrors(text, 'yaml')).toMatch(message);
  });
});

describe('a list with several errors', () => {
  it.each<[ImportFormat, string, string]>([
    [
      'csv',
      'name,mac,ip,id\npc1,52:54,10.0.0.300,\npc2,52:54:00:00:00:02,10.0.0.2,\npc3,52:54:00:00:00:03,,x\n',
      'list:2: pc1: "52:54" is not a MAC address; write twelve hex digits, e.g. 52:54:00:12:34:56, 52-54-00-12-34-56 or 5254.0012.3456\nlist:2: pc1: 10.0.0.300 is not an IPv4 address; write it as four numbers from 0 to 255, e.g. 10.11.0.7\nlist:4: pc3: x is not a valid node id; correct it, or leave the cell empty',
    ],
    [
      'yaml',
      'nodes:\n  pc1: { mac: 5 }\n  pc2: { mac: "52:54:00:00:00:02", ip: 10.0.0.2 }\n  pc3: { mac: "52:54:00:00:00:03", id: "3" }\n',
      'list:2: pc1: mac has to be text; put it in quotes\nlist:4: pc3: id has to be a number; take its quotes away',
    ],
    [
      'dhcpd',
      'host pc1 { hardware ethernet x; }\nhost pc2 { hardware ethernet 52:54:00:00:00:02; }\nhost pc3 { hardware ethernet 01:00:5e:00:00:01; }\n',
      'list:1: pc1: "x" is not a MAC address; write twelve hex digits, e.g. 52:54:00:12:34:56, 52-54-00-12-34-56 or 5254.0012.3456\nlist:3: pc3: 01:00:5e:00:00:01 cannot be a machine\'s MAC address; a NIC cannot have a zero, broadcast or multicast address; check its label or boot screen',
    ],
  ])('in %s format reports each error and still yields the valid machines', (format, text, faults) => {
    expect(importErrors(text, format)).toBe(faults);
    expect(importNodes(text, 'list', format).nodes.map(({ name }) => name)).toEqual(['pc2']);
  });

  it('has notes about machines whose address is empty or a placeholder', () => {
    const text = 'name,mac\npc1,52:54:00:00:00:01\nspare,\nnew,00:00:00:00:00:00\n';
    expect(brief(read(text))).toEqual([['pc1', '52:54:00:00:00:01']]);
    expect(read(text).ignored).toEqual([
      'list:3: spare, which has no MAC address',
      'list:4: new, whose MAC address 00:00:00:00:00:00 is a placeholder',
    ]);
  });
});

describe('a spreadsheet table', () => {
  const pc1 = ['pc1', '52:54:00:00:00:01'];
  const bytes = (text: string, encoding: 'utf16le' | 'latin1' = 'latin1'): Buffer => Buffer.from(text, encoding);
  const imported = (file: Buffer): Imported => read(listText(file, 'list'));

  it.each<[string, Buffer | string, readonly unknown[], readonly string[]]>([
    ['a title above the heading', 'PCs in the cellar, May\n\nname,mac\npc1,525400000001\n', pc1, []],
    ['a title with a colon', 'PCs:\nname;mac\npc1;525400000001\n', pc1, []],
    ['bars between the cells', 'name|mac\npc1|525400000001\n', pc1, []],
    ['a line that names the separator', 'sep=;\nname;mac\npc1;525400000001\n', pc1, []],
    ['a tab as the named separator', 'sep=\t\nname\tmac\npc1\t525400000001\n', pc1, []],
    ['empty and comment rows', 'name,mac\n,\n# old ones\n#pc0,525400000000\npc1,525400000001\n\n', pc1, []],
    ['empty cells behind the last column', 'name,mac\npc1,525400000001,,,\n', pc1, []],
    ['a comma in a heading', 'Name;MAC;IP (cellar, left)\npc1;525400000001;10.0.0.1\n', [...pc1, '10.0.0.1'], []],
    ['UTF-16 with a mark', bytes('\ufeffname\tmac\r\npc1\t525400000001\r\n', 'utf16le'), pc1, []],
    [
      'UTF-16 with a mark, high bytes first',
      bytes('\ufeffname\tmac\r\npc1\t525400000001\r\n', 'utf16le').swap16(),
      pc1,
      [],
    ],
    ['UTF-16 without a mark', bytes('name,mac\npc1,525400000001\n', 'utf16le'), pc1, []],
    ['a byte-order mark of UTF-8', Buffer.from('\ufeffname,mac\npc1,525400000001\n'), pc1, []],
    ['line ends of old Macintoshes', 'name,mac\rpc1,525400000001\r', pc1, []],
    ['the end mark of DOS', 'name,mac\r\npc1,525400000001\r\n\x1a', pc1, []],
    [
      'headings of an inventory',
      'Computer Name,MAC Address,IPv4 Address\npc1,525400000001,10.0.0.1/24\n',
      [...pc1, '10.0.0.1'],
      [],
    ],
    ['DHCP in place of an address', 'name,mac,ip\npc1,525400000001,DHCP\n', pc1, []],
    ['a hyphen in place of an address', 'name,mac,ip\npc1,525400000001,-\n', pc1, []],
    ['full host names', 'name,mac\npc1.lab.example,525400000001\n', pc1, []],
    ['tags with commas', 'name,mac,tags\npc1,525400000001,"left, new"\n', [...pc1, ['left', 'new']], []],
    ['two columns of names', 'Node,Hostname,MAC\n7,pc1,525400000001\n', pc1, ['column Node']],
    [
      'a name with an umlaut',
      Buffer.from('name,mac\nk\xfcche 1,525400000001\n'),
      ['kuche-1', pc1[1]],
      ['list:2: the name k\u00fcche 1, which is not a host name; the machine is called kuche-1'],
    ],
  ])('with %s yields its machine', (_, file, machine, notes) => {
    const list = imported(typeof file === 'string' ? bytes(file) : file);
    expect(brief(list)).toEqual([machine]);
    expect([list.ignored, list.refused]).toEqual([notes, []]);
  });

  it('has correct line numbers after multi-line cells', () => {
    expect(importErrors('\nname,mac,note\n"pc1",525400000001,"a\nb"\npc2,"x\ny",c\n"pc3",z,\n')).toMatch(
      /list:5: pc2: [\s\S]*list:7: pc3: /,
    );
  });

  it.each([
    ['PK\x03\x04\x14\0\x1b[2J', /^list: it is an Excel workbook or another archive: save it as CSV$/],
    ['\xd0\xcf\x11\xe0\xa1\xb1', /save it as CSV$/],
    ['\x7fELF\x02\0\0', /^list: it is a binary file, not a list$/],
  ])('is rejected if it is binary: %j', (file, message) => {
    expect(() => listText(bytes(file), 'list')).toThrow(message);
  });

  it('yields no terminal control characters', () => {
    expect(importErrors(listText(Buffer.from('name,mac\npc1,\x1b[2J\x9b2J\n'), 'list'))).not.toMatch(/[^\P{Cc}\n]/u);
  });
});

describe('a short list', () => {
  const pair = [
    ['a1', '52:54:00:00:00:01'],
    ['52:54:00:00:00:02', '10.0.0.2'],
  ];
  it.each<[string, ImportFormat, string, readonly unknown[], readonly string[]]>([
    ['ethers', 'ethers', '# the lab\n52:54:0:0:0:1\ta1.lab\n52:54:00:00:00:02 10.0.0.2 # new\n', pair, []],
    ['a hosts file of dnsmasq', 'dnsmasq', '# the lab\n52:54:00:00:00:01,a1\n52:54:00:00:00:02,10.0.0.2\n', pair, []],
    ['a hosts file with names first', 'dnsmasq', 'a1,52:54:00:00:00:01\n10.0.0.2,52:54:00:00:00:02\n', pair, []],
    [
      'bare MAC addresses',
      'ethers',
      '\n52 54 00 00 00 01\n525400-000002\n',
      [['52:54:00:00:00:01'], ['52:54:00:00:00:02']],
      [],
    ],
    [
      'bare MAC addresses in one line',
      'ethers',
      '525400000001, 525400000002',
      [['52:54:00:00:00:01'], ['52:54:00:00:00:02']],
      [],
    ],
    [
      'a JSON list',
      'json',
      '[{"hostname": "a1", "macAddress": "525400000001", "room": 3},\n {"mac": "525400000002", "ip": "10.0.0.2", "tags": ["x", "y"]}]',
      [pair[0], [...(pair[1] ?? []), ['x', 'y']]],
      ['key room'],
    ],
    ['a JSON list under nodes', 'json', '{"nodes": [{"name": "a1", "mac": "525400000001"}]}', [pair[0]], []],
    [
      'names in YAML that look like numbers',
      'yaml',
      'nodes:\n  007: { mac: "525400000001" }\n  7: { mac: "525400000002" }\n  1e3: { mac: "525400000003", tags: [0x10] }\n',
      [
        ['7', '52:54:00:00:00:02'],
        ['007', '52:54:00:00:00:01'],
        ['1e3', '52:54:00:00:00:03', ['0x10']],
      ],
      [],
    ],
    ['a YAML list', 'yaml', 'nodes:\n- name: 007\n  mac: 525400000001\n', [['007', '52:54:00:00:00:01']], []],
    [
      'the table `mac` of xCAT',
      'xcat',
      '#node,interface,mac,comments,disable\n"a1","eno1","52:54:00:00:00:01!a1|52:54:00:00:00:09!*NOIP*",,\n"a2","eno1","52:54:00:00:00:02",,"1"\n',
      [pair[0]],
      ['list:3: a2, which is disabled', 'attributes interface'],
    ],
  ])('%s is recognised and read', (_, format, text, machines, notes) => {
    expect(formatOf(text)).toBe(format);
    expect(brief(read(text))).toEqual(machines);
    expect([read(text).ignored, read(text).refused]).toEqual([notes, []]);
  });

  it('has an error for each invalid line', () => {
    expect(importErrors('525400000001 a1\nx a2\n')).toMatch(/^list:2: a2: "x" is not a MAC address/);
    expect(importErrors('[{"mac": "525400000001"},\n{"name": "a2", "mac": "x"}]')).toMatch(
      /^list:2: a2: "x" is not a MAC address/,
    );
    expect(importErrors('[1]')).toMatch(/^list: expected names with values/);
  });
});

it('refuses a list of nodes with more than a million lines', () => {
  expect(nodeListText(Buffer.alloc(1_000_000, '\n'), 'list')).toHaveLength(1_000_000);
  expect(() => nodeListText(Buffer.alloc(1_000_001, '\n'), 'list')).toThrow('list has more than 1000000 lines');
});
