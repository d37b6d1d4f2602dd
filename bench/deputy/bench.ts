// Times each workload of work.py at home, away and away without protection, in turns, and prints median and range.
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import type { Network } from '../../test/support/deputy/moves.ts';
import { medianAndRange } from '../support/median.ts';
import { withGigabitLink } from './link.ts';
import { moverOf, startWork } from './work.ts';

const linkLoads = [
  { bytes: 1, label: 'bare TCP round trip, µs' },
  { bytes: 65_536, label: 'bare TCP, an answer to each 64 KB, MB/s' },
] as const;

interface Workload {
  readonly name: string;
  readonly label: string;
  /** Away, the figure is the CPU time of the deputy and the original for each trip. */
  readonly isHomeCost?: boolean;
}

const workloads: readonly Workload[] = [
  { name: 'compute', label: 'computing, ms' },
  { name: 'call', label: 'one system call, µs' },
  { name: 'call', label: "the home's CPU time for it, µs", isHomeCost: true },
  { name: 'exchange', label: 'a byte to a local server and back, µs' },
  { name: 'write_pipe', label: 'writing to a pipe, MB/s' },
  { name: 'read_pipe', label: 'reading from a pipe, MB/s' },
  { name: 'write_socket', label: 'writing to a socket, MB/s' },
  { name: 'read_socket', label: 'reading from a socket, MB/s' },
];

/** Sends messages between the two nodes without the deputy, and waits for an answer to each. */
async function measureLink({ home, guest }: Network, scale: number, bytes: number): Promise<number> {
  const words = [String(scale), home.address, String(bytes)];
  const server = startWork(home, 'link_server', ...words);
  await once(server.stdout, 'data');
  const client = startWork(guest, 'link_client', ...words);
  client.stdin.end();
  const [output] = await Promise.all([text(client.stdout), once(server, 'exit')]);
  const result = Number(output.split('\n')[1]);
  if (!(result > 0)) throw new Error('the bare link has failed');
  return result;
}

/** At home, or away with this protection. */
const places = ['home', 'required', 'none'] as const;
type Place = (typeof places)[number];

async function measure(
  { name, isHomeCost }: Workload,
  scale: number,
  place: Place,
  top: string,
  network: Network,
): Promise<number> {
  const child = startWork(network.home, name, String(scale));
  await once(child.stdout, 'data');
  const mover = moverOf(child, top, network);
  const isAway = place !== 'home';
  if (isAway) await mover.leave({ protection: place });
  const output = text(child.stdout);
  child.stdin.end();
  const result = Number(await output);
  const status = isAway ? await mover.ended() : undefined;
  if (!(result > 0) || (status !== undefined && (!status.hasLeft || status.reason !== 'it ended')))
    throw new Error(`${name} has not run to its end where it should: ${JSON.stringify(status)}`);
  if (!isHomeCost || status === undefined) return result;
  const { homeCpuMs = Number.NaN, departureCpuMs = Number.NaN, trips } = status;
  return (1000 * (homeCpuMs - departureCpuMs)) / trips;
}

async function printTable(rounds: number, scale: number, top: string, network: Network): Promise<void> {
  console.log('| workload | at home | away | away, unprotected |\n|---|---:|---:|---:|');
  for (const { bytes, label } of linkLoads) {
    const results: number[] = [];
    for (let round = 0; round < rounds; round++) results.push(await measureLink(network, scale, bytes));
    console.log(`| ${label} | | ${medianAndRange(results, 1)} | |`);
  }
  for (const workload of workloads) {
    const results: Record<Place, number[]> = { home: [], required: [], none: [] };
    for (let round = 0; round < rounds; round++)
      for (const place of places) results[place].push(await measure(workload, scale, place, top, network));
    console.log(`| ${workload.label} | ${places.map((place) => medianAndRange(results[place], 2)).join(' | ')} |`);
  }
}

export async function bench(rounds: number, scale: number): Promise<void> {
  await withGigabitLink((top, network) => printTable(rounds, scale, top, network));
}
