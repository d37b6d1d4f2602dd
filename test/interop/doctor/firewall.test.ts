// Applies the firewall rules of `farm doctor` and of the manual. test/long/firewalls.test.ts has firewalld and ufw.
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { firewallFindings } from '../../../src/doctor/firewall/findings.ts';
import { parseFilterTables } from '../../../src/doctor/firewall/tables.ts';
import { FirewalledFarm } from './firewalled-farm.ts';

const lab = new FirewalledFarm();
const page = readFileSync(new URL('../../../docs/server/network.md', import.meta.url), 'utf8');
const documented = page.match(/^ {4}iifname .*/gm)?.join('\n');
const unsealed = parseFarm(
  'name: lab\nswap: { server: 64m }\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24, internet: true } }',
  '/srv',
);

const lowPorts = 'udp dport 1-9999 accept; tcp dport 1-9999 accept';

async function setRules(rules: string): Promise<void> {
  await lab.sh(`nft 'add table inet own; delete table inet own; table inet own {
    set lan { type ifname; elements = { "eth0", "eth1", "eth2" }; }
    chain empty { return; }
    chain closed { log prefix "no accept " counter drop; }
    chain in { type filter hook input priority 0; ${rules}
    }; }'`);
}

/** Returns what doctor would say of the same rules for an unsealed farm. */
async function unsealedFinding(): Promise<string | undefined> {
  const [finding] = firewallFindings(unsealed, parseFilterTables({ nftables: await lab.sh('nft list ruleset') }), []);
  return `${finding?.state}: ${finding?.message}`;
}

beforeAll(() => lab.start());
afterAll(() => lab.remove());

it('finds a final reject in a chain whose policy is accept', async () => {
  await setRules('policy accept; iif lo accept; jump empty; reject with icmpx admin-prohibited');
  await lab.expectHintsToOpen("nftables' chain inet own in", (script) => lab.sh(script));
});

it.each([
  ['policy drop; ip saddr 10.11.0.0/24 accept', /^bad.* blocks 67\/udp on eth1$/],
  ['policy drop; ip saddr 10.11.0.2-10.11.0.99 accept; udp dport 67 accept', /^ok/],
  ['udp dport 60-70 udp dport != 67 drop comment "no accept"', /^bad.* blocks 69\/udp on eth1$/],
  [`policy drop; ct state established accept; ${lowPorts}`, /^warn.* blocks 10809\/tcp on eth1$/],
  [`policy drop; tcp dport 10809 accept; ${lowPorts}`, /^bad.* blocks the replies to TFTP's data on eth1$/],
  ['iifname vmap { "eth0" : accept, "eth1" : jump closed }', /^bad.* blocks 67/],
  ['policy drop; goto empty; accept', /^bad.* blocks 67/],
  ['policy drop; meta nfproto ipv6 accept; icmp type echo-request accept; ct status dnat accept', /^bad.* blocks 67/],
  ['policy drop; meta mark 7 tcp dport 22 accept; ip6 saddr fe80::/10 accept', /^bad.* blocks 67/],
  ['policy drop; meta mark 7 accept', /^warn.* may block 67/],
  ['policy drop; ether saddr 52:54:00:00:00:01 accept', /^warn.* may block 67/],
  ['policy drop; iifname . meta l4proto { "eth1" . tcp, "eth1" . udp } accept', /^warn.* may block 67/],
  ['policy drop; iifname @lan ct state { new, established } accept', /^ok/],
  ['iifname != "eth*" drop; ct state invalid drop; limit rate over 9/second drop; meta mark 7 drop', /^ok/],
])('follows the rules: %s', async (rules, finding) => {
  await setRules(rules);
  expect(await unsealedFinding()).toMatch(finding);
});

it('is content with the rules of the manual, and so is a node', async () => {
  await setRules(`policy drop; iif lo accept\n${documented}`);
  await lab.expectOpen();
  expect(await unsealedFinding()).toMatch(/^ok/);
});

it.each([
  [
    'nftables',
    `nft 'table inet own { chain out { type filter hook output priority 0; policy drop; ct state established accept; }; }'`,
  ],
  ['iptables', 'iptables -P OUTPUT DROP; iptables -A OUTPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT'],
])('finds an output chain of %s that drops the answers, and opens it', async (_, closing) => {
  const finding = async () => {
    const listings = { nftables: await lab.sh('nft list ruleset'), iptables: await lab.sh('iptables-nft-save') };
    return firewallFindings(unsealed, parseFilterTables(listings), [])[0];
  };
  await lab.sh(`nft flush ruleset; ${closing}`);
  const closed = await finding();
  expect(closed).toMatchObject({ state: 'bad', message: expect.stringContaining('answers of DHCP, TFTP to') });
  await lab.sh(closed?.hint?.replace('run at every boot: ', '') ?? 'false');
  expect(await finding()).toMatchObject({ state: 'ok' });
  await lab.sh('nft flush ruleset');
});

it('finds a final reject of iptables', async () => {
  await lab.sh('iptables -A INPUT ! -i lo -m comment --comment "all -j ACCEPT others" -j REJECT');
  await lab.expectHintsToOpen("iptables' chain INPUT", (script) => lab.sh(script));
});
