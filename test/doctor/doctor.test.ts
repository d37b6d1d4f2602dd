// The findings of `farm doctor` for different servers.
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { parseFarm } from '../../src/config/config.ts';
import type { Farm, Node } from '../../src/config/farm.ts';
import { fullSharedPathFinding } from '../../src/doctor/disks/shared-space.ts';
import type { FarmDisk } from '../../src/doctor/disks/space.ts';
import { spaceFindings } from '../../src/doctor/disks/space.ts';
import type { ServerFacts } from '../../src/doctor/facts.ts';
import type { Finding } from '../../src/doctor/finding.ts';
import { parseFilterTables } from '../../src/doctor/firewall/tables.ts';
import { imageFindings } from '../../src/doctor/images/built-images.ts';
import { optionFindings } from '../../src/doctor/network/dhcp-options.ts';
import { arpTableFindings, networkFindings, serverFirewallFindings } from '../../src/doctor/network/networks.ts';
import type { ServerNic } from '../../src/doctor/network/nic.ts';
import { portFindings, type TriedPort, tryPorts, wantedPorts } from '../../src/doctor/network/ports.ts';
import { overlayFindings } from '../../src/doctor/nodes/problems.ts';
import {
  clockFinding,
  keyFinding,
  privilegeFindings,
  serverUserFindings,
  serviceFindings,
  startFindings,
} from '../../src/doctor/server/machine.ts';
import { asyncFindings, nodeCountFindings, warningFindings } from '../../src/doctor/settings.ts';
import { selectNodes } from '../../src/nodes/select-nodes.ts';

const text = (network = '', rest = ''): string => `name: lab
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24${network} }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 }
${rest}`;
const farm = parseFarm(text(), '/lab');

/** All ports are free except that of `service`. */
const ports = (service?: string, found: TriedPort['found'] = 'taken'): readonly TriedPort[] =>
  wantedPorts(farm).map((port) => ({ ...port, found: port.service === service ? found : 'free' }));

const eth1: ServerNic = { up: true, carrier: true, addresses: [{ address: ipv4('10.11.0.1'), prefix: 24 }] };
const disk: FarmDisk = {
  name: '/dev/sda1 on /',
  parts: ['farm.yaml', 'state/', 'images/'],
  freeBytes: 1e11,
  hasFreeInodes: true,
  isReadOnly: false,
};
const apartFromImages = (facts: Partial<FarmDisk>): Partial<ServerFacts> => ({
  disks: [
    { ...disk, parts: ['farm.yaml', 'state/'], ...facts },
    { ...disk, parts: ['images/'] },
  ],
});
const well: ServerFacts = {
  isRoot: true,
  serving: false,
  nics: new Map([['eth1', eth1]]),
  ports: ports(),
  otherServers: new Map([['main', { kind: 'heard', nodes: [], offers: [] }]]),
  firewall: [],
  clockSynchronised: true,
  disks: [disk],
  fullSharedPaths: [],
  keyMode: 0o600,
  builtImages: new Set(['debian-13']),
  serverAccounts: undefined,
  overlayFaults: [],
  maxNeighbours: 1024,
};

const besideEth1 = (address: string, prefix: number): ServerFacts['nics'] =>
  new Map([...well.nics, ['eth0', { ...eth1, addresses: [{ address: ipv4(address), prefix }] }]]);

const troubles = (findings: readonly Finding[]): readonly string[] =>
  findings
    .filter(({ state }) => state !== 'ok')
    .map(({ state, check, message, hint }) => `${state} ${check}: ${message} -> ${hint ?? ''}`);

/** Runs the checks that read nothing but the farm and the facts. */
function diagnose(farm: Farm, facts: ServerFacts): readonly Finding[] {
  return [
    privilegeFindings(facts),
    networkFindings(farm, facts),
    serviceFindings(facts),
    startFindings(facts),
    portFindings(facts.ports, facts.serving),
    serverFirewallFindings(farm, facts),
    imageFindings(farm, facts),
    overlayFindings(facts.overlayFaults),
    nodeCountFindings(farm),
    warningFindings(farm),
    optionFindings(farm),
    arpTableFindings(farm, facts),
    serverUserFindings(farm, facts),
    spaceFindings(farm, facts.disks),
    facts.fullSharedPaths.map(fullSharedPathFinding),
    asyncFindings(farm),
    keyFinding(farm, facts),
    clockFinding(facts),
  ].flat();
}

describe('farm doctor', () => {
  it('lists the paths with async, and what a power cut loses with their server', () => {
    const shared = '[{ path: /home, async: true }, /opt, { path: /srv, async: true }]';
    const withAsync = parseFarm(text('', `profiles: { default: { shared: ${shared} } }\nnfsd: [/srv]\n`), '/lab');
    expect(diagnose(withAsync, well).filter(({ check }) => check === 'async')).toMatchObject([
      { state: 'ok', message: expect.stringMatching(/^set for \/home, .* five seconds/) },
      { state: 'ok', message: expect.stringMatching(/^set for \/srv, .* 35 seconds/) },
    ]);
  });

  it('finds no problem on a healthy server', () => {
    expect(troubles(diagnose(farm, well))).toEqual([]);
    expect(diagnose(farm, well).map(({ check }) => check)).toEqual([
      'network main',
      'other DHCP, main',
      'ports',
      'firewall',
      'image debian-13',
      'nodes',
      'space',
      'key',
      'clock',
    ]);
  });

  it.each<[string, Partial<ServerFacts>]>([
    ['a small disk for state/', apartFromImages({ freeBytes: 1e9 })],
    ['a running service', { isServiceEnabled: true, serving: true }],
    ['an uplink in the next network', { nics: besideEth1('10.11.1.100', 24) }],
    ['a single address of the network on another interface', { nics: besideEth1('10.11.0.2', 32) }],
    ["the server's address on another interface", { nics: besideEth1('10.11.0.1', 24) }],
  ])('accepts %s', (_, facts) => {
    expect(troubles(diagnose(farm, { ...well, ...facts }))).toEqual([]);
  });

  it.each<[string, Partial<ServerFacts>, RegExp]>([
    ['a stopped service', { isServiceEnabled: true }, /^bad server: .*not running.* -> .*systemctl start farm$/],
    [
      'an uplink in the same network',
      { nics: besideEth1('10.11.0.100', 24) },
      /^warn network main: eth0 has 10.11.0.100\/24, in the same network as eth1/,
    ],
    [
      'a NIC that is not there',
      { nics: new Map([['eth0', eth1]]) },
      /^bad network main: there is no network interface eth1 -> .* interfaces are eth0/,
    ],
    [
      'a template that cannot be rendered',
      { overlayFaults: [{ file: 'a.hbs', error: 'a.hbs: no value', hint: 'give it', count: 1, kept: 'nothing' }] },
      /^warn overlays: a.hbs: no value; nodes get nothing -> give it/,
    ],
    [
      'a NIC that is down',
      { nics: new Map([['eth1', { ...eth1, up: false }]]) },
      /^bad network main: eth1 is down -> ip link set eth1 up/,
    ],
    [
      'a NIC without the address',
      { nics: new Map([['eth1', { ...eth1, addresses: [] }]]) },
      /^bad .* does not have the address 10\.11\.0\.1 -> run ip addr add 10\.11\.0\.1\/24 dev eth1/,
    ],
    [
      'another prefix length',
      { nics: new Map([['eth1', { ...eth1, addresses: [{ address: ipv4('10.11.0.1'), prefix: 16 }] }]]) },
      /^warn .* eth1 has the address 10\.11\.0\.1\/16, but farm\.yaml says 10\.11\.0\.1\/24/,
    ],
    [
      'a cable that is out',
      { nics: new Map([['eth1', { ...eth1, carrier: false }]]) },
      /^bad .* nothing is plugged into eth1/,
    ],
    [
      'a bridge whose virtual machines are off',
      { nics: new Map([['eth1', { ...eth1, carrier: false, isVirtual: true }]]) },
      /^warn .* nothing is plugged into eth1/,
    ],
    [
      'a wire that could not be looked at',
      { otherServers: new Map([['main', { kind: 'unheard', why: 'eth1 is down' }]]) },
      /^warn other DHCP, main: farm could not look for other DHCP servers: eth1 is down/,
    ],
    [
      'a port that is taken',
      { ports: ports('DHCP') },
      /^bad ports: another program uses UDP port 67, which DHCP needs -> find it with: ss -lunp 'sport = :67'; .*keep it, write `dhcp: off`/,
    ],
    ['a web server', { ports: ports('HTTP') }, /^bad ports: .* -> .*leave it running, and write `http_port: 8080`/],
    ['a TFTP server', { ports: ports('TFTP') }, /^bad ports: .* -> .*TFTP_ADDRESS/],
    [
      'a firewall',
      { firewall: parseFilterTables({ legacy: '*filter\n:INPUT DROP [0:0]\nCOMMIT\n' }) },
      /^bad firewall: iptables' chain INPUT blocks 67\/udp .*2049\/tcp.* -> run at every boot: iptables-legacy -I INPUT/,
    ],
    [
      'an image that is not built',
      { builtImages: new Set() },
      /^bad image debian-13: the image is not built.* -> farm image build debian-13/,
    ],
    [
      'an image that is not built, beside one that no profile uses',
      { builtImages: new Set(['rocky']) },
      /^bad image debian-13: .* -> farm image build debian-13; or set the profile's `image` in farm.yaml to rocky$/,
    ],
    ['little space', { disks: [{ ...disk, freeBytes: 1e9 }] }, /^warn space: 0\.9 GiB are free/],
    [
      'a full disk under /home',
      { fullSharedPaths: [{ path: '/home', writableBytes: 0 }] },
      /^warn space: the disk with shared\/home is nearly full: nodes can write 0 MiB more/,
    ],
    ['no space', { disks: [{ ...disk, freeBytes: 1e8 }] }, /^bad space: 0\.1 GiB are free/],
    [
      'a read-only disk',
      apartFromImages({ isReadOnly: true }),
      /^bad space: .* state\/ \(\/dev\/sda1 on \/\) is read-only/,
    ],
    ['little space for state/', apartFromImages({ freeBytes: 2e7 }), /^warn space: .* free for farm\.yaml, state\//],
    ['a full disk for state/', apartFromImages({ freeBytes: 0 }), /^bad space: .* is full/],
    ['a disk without inodes', apartFromImages({ hasFreeInodes: false }), /^bad space: .* has no free inodes/],
    ['a read-only farm.yaml', apartFromImages({ parts: ['farm.yaml'], isReadOnly: true }), /^warn space: .* read-only/],
    [
      'a lab, and not the NIC',
      { runningLab: { hasServerVm: false }, nics: new Map() },
      /^warn network: .* farm lab shell farm doctor$/,
    ],
    ['a lab without a shell', { runningLab: { hasServerVm: true } }, /^warn network: .* farm lab down$/],
    [
      'a key that others read',
      { keyMode: 0o644 },
      /^bad key: others can read state\/key \(mode 644\).* -> chmod 600 \/lab\/state\/key$/,
    ],
    [
      'a clock of its own',
      { clockSynchronised: false },
      /^warn clock: .* not synchronised.* -> timedatectl set-ntp true/,
    ],
    ['too few rights', { isRoot: false, otherServers: new Map() }, /^warn rights: only root can check/],
  ])('detects %s and gives a hint', (_name, facts, wanted) => {
    const found = troubles(diagnose(farm, { ...well, ...facts }));
    expect(found).toHaveLength(1);
    expect(found[0]).toMatch(wanted);
  });

  it.each(['||', '&&', ';', '#note'])('warns of the kernel argument %s, which iPXE cannot pass', (word) => {
    const noted = parseFarm(text('', `profiles: { default: { kernel_args: [quiet, "${word}"] } }`), '/lab');
    expect(troubles(diagnose(noted, well))).toEqual([
      expect.stringContaining(`warn farm.yaml: kernel_args of node n1: iPXE cannot pass "${word}"`),
    ]);
  });

  it('warns if kernel arguments are too long once farm adds its own', () => {
    const long = (length: number) =>
      parseFarm(text('', `profiles: { default: { kernel_args: [${'x'.repeat(length)}] } }`), '/lab');
    expect(troubles(diagnose(long(1800), well))).toEqual([]);
    expect(troubles(diagnose(long(2000), well))).toEqual([
      expect.stringMatching(/^bad farm.yaml: node n1 cannot boot: .* -> shorten the profile's kernel_args/),
    ]);
  });

  it.each([
    ['all', 'ALL'],
    ['All', 'All'],
  ])('warns about a node named %s, and explains how to select it alone', (name, alone) => {
    const named = parseFarm(
      text().replace('n1:', `n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.11 }\n  ${name}:`),
      '/lab',
    );
    const hint = `-> give it another name: farm node rename ${alone} NAME`;
    expect(troubles(diagnose(named, well))).toEqual([expect.stringContaining(hint)]);
    expect(selectNodes(named, [alone]).map((node) => node.name)).toEqual([name]);
    expect(selectNodes(named, ['all'])).toHaveLength(2);
  });

  it('names the sysctl if directly attached nodes would overflow the ARP table', () => {
    const [node] = farm.nodes;
    if (node === undefined) throw new Error('no node');
    const far: Node = {
      ...node,
      network: { ...node.network, link: { kind: 'relayed', via: 'main', interface: 'eth1' } },
    };
    const found = (each: Node, mostNeighbours?: number) =>
      troubles(
        diagnose(
          { ...farm, nodes: Array.from({ length: 1000 }, () => each) },
          { ...well, maxNeighbours: mostNeighbours },
        ),
      );
    expect(found(node, 1024)).toEqual([
      expect.stringMatching(/^warn nodes: 1000 .* 1024 .* -> run sysctl -w net\.ipv4\.neigh\.default\.gc_thresh3=2000/),
    ]);
    expect([found(node, 4096), found(node, undefined), found(far, 1024)]).toEqual([[], [], []]);
  });

  it('reports once, with its location, each DHCP option that makes UEFI drop a reply', () => {
    const odd = parseFarm(
      text(
        ', options: { mtu: { type: u32, value: 9000 } }',
        'options: { router-solicitation-address: 10.11.0.1, ntp-servers: 10.11.0.1 }\nprofiles: { default: { inherit: base }, base: { options: { 19: { type: u8, value: 2 } } } }\n',
      ),
      '/lab',
    );
    expect(
      troubles(diagnose(odd, well)).map((problem) =>
        /(\S+), \S+, is not sent to UEFI.*: (.*) -> /.exec(problem)?.slice(1),
      ),
    ).toEqual([
      ['options.router-solicitation-address', 'some versions want one byte where an address belongs'],
      ['networks.main.options.mtu', 'it has 4 bytes, not 2'],
      ['profiles.base.options.19', 'its value is neither 0 nor 1'],
    ]);
  });

  it('only warns of faults in a profile or network that no node uses', () => {
    const spare = parseFarm(
      text(' }\n  spare: { interface: eth2, address: 10.12.0.1/24', 'profiles: { default: {}, next: { image: next } }'),
      '/lab',
    );
    const eth2 = { up: true, carrier: false, addresses: [{ address: ipv4('10.12.0.1'), prefix: 24 }] };
    const firewall = parseFilterTables({ legacy: '*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -i eth2 -j DROP\nCOMMIT\n' });
    const found = troubles(diagnose(spare, { ...well, firewall, nics: new Map([...well.nics, ['eth2', eth2]]) }));
    expect(found.map((line) => line.split(':')[0])).toEqual(['warn network spare', 'warn firewall', 'warn image next']);
  });

  it('finds an image without a squashfs, if nodes run from RAM', () => {
    const facts = { ...well, unpackedImages: ['debian-13'] };
    expect(troubles(diagnose(farm, facts))).toEqual([]);
    expect(troubles(diagnose(parseFarm(text('', 'profiles: { default: { root: ram } }'), '/lab'), facts))).toEqual([
      expect.stringMatching(/^bad image debian-13: the image has no squashfs/),
    ]);
  });

  it('says that the server is not running, also if it could not probe a port', () => {
    const found = diagnose(farm, { ...well, ports: ports('TFTP', 'unknown') });
    expect(found.filter(({ check }) => check === 'ports')).toEqual([
      { check: 'ports', state: 'ok', message: 'not all tried; the server is not running' },
    ]);
  });

  it.each([
    ['::', false, 'taken'],
    ['::', true, 'free'],
    ['127.0.0.1', false, 'taken'],
    ['127.0.0.2', false, 'free'],
  ])('with a web server on %s (IPv6 only: %s), finds the port %s', async (host, ipv6Only, state) => {
    const server = createServer().listen({ host, ipv6Only, port: 0 });
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const here = parseFarm(
      `name: lab\nhttp_port: ${port}\nsealed: false\nnetworks: { main: { interface: lo, address: 127.0.0.1/8 } }\n`,
      '/lab',
    );
    const tried = await tryPorts(here);
    server.close();
    expect(tried.find(({ service }) => service === 'HTTP')?.found).toBe(state);
  });

  it.each<[string, ServerFacts['serverAccounts'], readonly string[]]>([
    [
      'none',
      { kind: 'found', users: [], warnings: [] },
      [
        'warn users of this server: this server has no account with a uid from 2000 to 2999 -> correct `uids` of `users_from_server`',
      ],
    ],
    ['some', { kind: 'found', users: ['ann', 'bob'], warnings: [] }, []],
    [
      'one that nodes cannot have',
      { kind: 'found', users: ['ann'], warnings: ['Bob (uid 2001) is left out: its name'] },
      ['warn users of this server: Bob (uid 2001) is left out: its name -> correct the account on this server'],
    ],
    [
      'files that it may not read',
      { kind: 'failed', why: '/etc/shadow cannot be read', hint: 'run it as root' },
      ['bad users of this server: /etc/shadow cannot be read -> run it as root'],
    ],
  ])('reports the accounts of this server: %s', (_name, serverAccounts, wanted) => {
    const found = diagnose(parseFarm(text('', 'users_from_server: 2000-2999\n'), '/lab'), { ...well, serverAccounts });
    expect(found.some(({ check }) => check === 'users of this server')).toBe(true);
    expect(troubles(found)).toEqual(wanted.map((start) => expect.stringContaining(start)));
  });
});
