// When doctor warns that a switch pauses the server.
import { mkdirSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { cardsOf } from '../../src/base/network/cards.ts';
import { pauseFindings } from '../../src/doctor/network/flow-control.ts';

it.each([
  ['an Intel card that is often paused', { obeys_pauses: 1, rx_flow_control_xoff: 90_000 }, 5e7, 1],
  ['a Broadcom card that is often paused', { obeys_pauses: 1, rx_xoff_pause_rcvd: 90_000 }, 5e7, 1],
  ['the same pauses in a year of traffic', { obeys_pauses: 1, rx_flow_control_xoff: 90_000 }, 5e10, 0],
  ['a few pauses after the boot', { obeys_pauses: 1, rx_flow_control_xoff: 20 }, 900, 0],
  ['pauses that the card itself has sent', { obeys_pauses: 1, tx_flow_control_xoff: 90_000 }, 5e7, 0],
  ['a card whose flow control is now off', { obeys_pauses: 0, rx_flow_control_xoff: 90_000 }, 5e7, 0],
])('%s', (_what, counters, sentPackets, warnings) => {
  expect(pauseFindings('eth1', new Map(Object.entries(counters)), sentPackets)).toHaveLength(warnings);
});

it('the cards are found below a bridge, a VLAN and a bond', () => {
  const top = mkdtempSync(join(tmpdir(), 'farm-sysfs-'));
  const paths = 'br0/lower_vlan7 br0/lower_tap0 tap0 vlan7/lower_bond0 bond0/lower_a bond0/lower_b a/device b/device';
  for (const path of paths.split(' ')) mkdirSync(join(top, path), { recursive: true });
  expect(['br0', 'a', 'absent'].map((name) => cardsOf(name, top))).toEqual([['a', 'b'], ['a'], []]);
});
