// Tests Wake-on-LAN: the magic packet, and the advice if the address of the node's card is not known.
import { expect, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { parseFarm } from '../../src/farm/config/config.ts';
import { orderPower } from '../../src/power/power.ts';
import { magicPacket } from '../../src/power/wake.ts';

it('a magic packet is six bytes ff and the address of the card sixteen times', () => {
  expect(magicPacket(mac('52:54:00:12:34:56')).toString('hex')).toBe(`ffffffffffff${'525400123456'.repeat(16)}`);
});

it('an order to a node without a known card names the command that sets it', async () => {
  const networks = 'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }';
  const { nodes } = parseFarm(`name: lab\n${networks}\nnodes:\n  n1: { id: 1, client_id: "text:n1", ip: 10.11.0.10 }\n`, '/f');
  const [result] = await orderPower(nodes, 'on', '/f', () => ({ cards: [], reports: false, tellAgent: () => Promise.resolve() }));
  expect(result?.outcome).toMatchObject({ kind: 'failed', remedy: 'farm node set n1 mac=MAC' });
});
