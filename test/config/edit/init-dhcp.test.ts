// The farm.yaml of `farm init` beside another DHCP server.
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { withDhcp } from '../../../src/config/edit/init-dhcp.ts';
import { type InitOptions, initFarm, initSwitches, withoutSwitch } from '../../../src/config/edit/init-farm.ts';

const nics = [
  { name: 'eth0', addresses: [], hasDefaultRoute: false },
  { name: 'eth1', addresses: [{ address: ipv4('192.168.1.2'), prefix: 24 }], hasDefaultRoute: true },
];

/** Returns the text from `networks` on, which has no random key. */
function written(options: InitOptions): string {
  const directory = mkdtempSync(join(tmpdir(), 'farm-init-'));
  initFarm(directory, options, nics);
  const text = readFileSync(join(directory, 'farm.yaml'), 'utf8');
  return text.slice(text.indexOf('\nnetworks:'));
}

it("writes the same for --dhcp proxy, which picks the router's NIC, as for a yes to the question", () => {
  const excluded = initSwitches().filter(({ needsFullDhcp }) => needsFullDhcp);
  const asked = withDhcp(excluded.reduce(withoutSwitch, written({ interface: 'eth1' })), 'main', 'proxy');
  expect(written({ dhcp: 'proxy' })).toBe(asked);
});

it('sets the mode in a farm.yaml that was rewritten by hand', () => {
  const text = 'name: lab # mine\nnetworks: { main: { interface: eth1, address: 192.168.1.2/24 } }\n';
  const changed = withDhcp(text, 'main', 'proxy');
  expect(parseFarm(changed, '/lab').networks[0]?.dhcp).toBe('proxy');
  expect(changed).toContain('# mine');
});

it("guesses no address in a router's network, but takes one that is given", () => {
  expect(() => written({ dhcp: 'proxy', interface: 'eth0' })).toThrow('eth0 has no address');
  expect(written({ dhcp: 'proxy', interface: 'eth0', address: '10.0.0.2/24' })).toContain('address: 10.0.0.2/24');
});

it('refuses --internet, unless farm gives the addresses', () => {
  expect(() => written({ dhcp: 'off', switches: { internet: true } })).toThrow(
    '--internet cannot be used with --dhcp off',
  );
  expect(written({ dhcp: 'full', switches: { internet: true } })).toContain('\n    internet: true');
});
