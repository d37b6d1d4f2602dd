// Warns if a switch pauses the server's port (IEEE 802.3x). It does so for one slow PC, and then all PCs wait.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { cardsOf, sysfs } from '../../base/network/cards.ts';
import { perlProgram } from '../../base/perl/perl.ts';
import { run } from '../../base/processes.ts';
import type { Farm } from '../../config/farm.ts';
import type { Finding } from '../finding.ts';
import program from './flow-control.pl' with { type: 'text' };

const check = 'flow control';

/** The drivers' names for the number of received pause frames. Few report it by the kernel's common interface. */
const pauseCounters = [
  'rx_flow_control_xoff', // e1000e, igb, igc, ixgbe
  'port.link_xoff_rx', // i40e
  'link_xoff_rx.nic', // ice
  'rx_xoff_pause_rcvd', // tg3
  'rx_xoff_frames', // bnx2
  'rx_pause_frames', // bnxt_en
  'rx_pause_ctrl_phy', // mlx5
];

/** The fewest pauses that are worth a warning, in all and for each sent packet. At 1 Gbit/s, one lasts up to 34 ms. */
const minPauses = 1000;
const minPausesPerPacket = 1e-4;

export async function flowControlFindings({ networks }: Farm): Promise<readonly Finding[]> {
  const cards = new Set(networks.flatMap(({ link }) => (link.kind === 'direct' ? cardsOf(link.interface) : [])));
  const findings = await Promise.all([...cards].map(findingsOfCard));
  return findings.flat();
}

async function findingsOfCard(card: string): Promise<readonly Finding[]> {
  try {
    const counters = await readCounters(card);
    return pauseFindings(card, counters, Number(readFileSync(join(sysfs, card, 'statistics/tx_packets'), 'utf8')));
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const message = `the counters of ${card} cannot be read: ${errorMessage(error)}`;
    return [{ check, state: 'warn', message, hint: `look for pause frames with: ethtool -S ${card}` }];
  }
}

/** Returns the driver's counters, and `obeys_pauses`. Throws `FarmError` `program.*`. */
export async function readCounters(card: string): Promise<ReadonlyMap<string, number>> {
  const output = String(await run('perl', ['-e', perlProgram(program), '--', card]));
  return new Map(output.matchAll(/^ *(.*) (\d+)$/gm).map(([, name = '', value]) => [name, Number(value)]));
}

/** The counters outlast the cure, so a card that ignores pauses has no finding. */
export function pauseFindings(
  card: string,
  counters: ReadonlyMap<string, number>,
  sentPackets: number,
): readonly Finding[] {
  const pauses = Math.max(...pauseCounters.map((name) => counters.get(name) ?? 0));
  if (counters.get('obeys_pauses') !== 1 || pauses < Math.max(minPauses, sentPackets * minPausesPerPacket)) return [];
  return [
    {
      check,
      state: 'warn',
      message: `the switch has paused ${card} ${pauses} times in ${sentPackets} packets, so one slow PC can hold up all others`,
      hint: `switch flow control off, on the switch or with: ethtool --pause ${card} autoneg off rx off (farm docs server/network#flow-control)`,
    },
  ];
}
