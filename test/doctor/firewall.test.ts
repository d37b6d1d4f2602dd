// Which blocked ports keep a farm from booting, and what `farm doctor` advises for firewalld.

import { describe, expect, it } from 'vitest';
import { parseFarm } from '../../src/config/config.ts';
import { firewallFindings } from '../../src/doctor/firewall/findings.ts';
import { parseFilterTables } from '../../src/doctor/firewall/tables.ts';
import { openUnlessStated } from '../support/open-farm.ts';

function farmWith(network: string, rest = '') {
  return parseFarm(
    openUnlessStated(`name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24, ${network} } }\n${rest}`),
    '/lab',
  );
}

it.each([
  ['udp --dport 67', 'dhcp: full', '', 'bad'],
  ['udp --dport 67', 'dhcp: off', '', 'ok'],
  ['udp --dport 4011', 'dhcp: proxy', '', 'bad'],
  ['udp --dport 4011', 'dhcp: full', '', 'warn'],
  ['udp --dport 69', 'dhcp: off', '', 'bad'],
  ['udp --dport 32768:60999', '', '', 'bad'],
  ['udp --dport 32768:60999', '', 'tftp: { single_port: true }', 'warn'],
  ['tcp --dport 8080', '', 'http_port: 8080', 'bad'],
  ['tcp --dport 443', '', 'tls: {}', 'warn'],
  ['tcp --dport 2049', '', '', 'bad'],
  ['tcp --dport 2049', '', 'profiles: { default: { root: ram } }', 'warn'],
  ['udp -m multiport --dports 111,123,2049,4045', '', '', 'warn'],
  ['udp --dport 51900', '', 'sealed: true', 'bad'],
  ['tcp --dport 2049 -i eth1', '', 'sealed: true', 'ok'],
])('a rule that drops %s, in a farm with %j and %j, is %s', (match, network, rest, state) => {
  const legacy = `*filter\n:INPUT ACCEPT [0:0]\n-A INPUT -p ${match} -j DROP\nCOMMIT\n`;
  expect(firewallFindings(farmWith(network, rest), parseFilterTables({ legacy }), [])).toMatchObject([{ state }]);
});

it.each([
  ['tcp dport <= 4046 accept', 'ok'],
  ['tcp dport < 2049 accept', 'bad'],
  ['tcp dport >= 80 accept', 'ok'],
  ['tcp dport > 80 accept', 'bad'],
  ['ip saddr >= 10.11.0.10 accept', 'warn'],
])('a chain that accepts UDP, and has the rule %s, is %s', (rule, state) => {
  const rules = ['type filter hook input priority filter; policy drop;', 'meta l4proto udp accept', rule];
  const nftables = `table inet filter {\n\tchain input {\n\t\t${rules.join('\n\t\t')}\n\t}\n}\n`;
  expect(firewallFindings(farmWith(''), parseFilterTables({ nftables }), [])).toMatchObject([{ state }]);
});

describe('the advice for firewalld', () => {
  const chains = {
    filter_INPUT: [
      'type filter hook input priority filter + 10; policy accept;',
      'ct state { established, related } accept',
      'ip saddr 10.11.0.0/24 goto filter_IN_internal',
      'iifname "eth1" goto filter_IN_work',
    ],
    filter_IN_internal: ['reject with icmpx admin-prohibited'],
    filter_IN_work: ['reject with icmpx admin-prohibited'],
  };
  const body = Object.entries(chains).map(([name, rules]) => `\tchain ${name} {\n\t\t${rules.join('\n\t\t')}\n\t}\n`);
  const tables = parseFilterTables({ nftables: `table inet firewalld {\n${body.join('')}}\n` });
  const hint = (network: string, uplinks: readonly string[]) =>
    firewallFindings(farmWith(network), tables, uplinks)[0]?.hint;

  it.each([
    ['the only NIC', '', ['eth1']],
    ['a server without a default route', '', []],
    ['a network with another DHCP server', 'dhcp: proxy', ['eth0']],
    ['a network with a router', 'router: 10.11.0.254', ['eth0']],
  ])("opens only farm's ports, in the zones that block them, for %s", (_, network, uplinks) => {
    const commands = hint(network, uplinks);
    expect(commands).toContain('firewall-cmd --permanent --zone=work --add-port=67/udp;');
    expect(commands).toContain('firewall-cmd --zone=internal --add-port=80/tcp ');
    expect(commands).not.toMatch(/trusted|reload/);
  });

  it("trusts a NIC that is the farm's alone", () => {
    expect(hint('', ['eth0'])).toContain('firewall-cmd --permanent --zone=trusted --change-interface=eth1');
  });
});
