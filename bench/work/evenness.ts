// Measures how soon endless workers that start on one node are spread evenly, and whether they then stay.
import { setTimeout as delay } from 'node:timers/promises';
import type { NativeNodes } from '../../test/support/native-nodes.ts';

const workersPerNode = 2;
const pollMs = 100;

export async function measureEvenness(nodes: NativeNodes, count: number, seconds: number): Promise<string> {
  const workers = workersPerNode * count;
  const moves = (): number => nodes.events.filter(({ event }) => /^adoption\.(done|returned)$/.test(`${event}`)).length;
  // The nodes must have heard of each other, and forgotten the load of their agents' start.
  await delay(1000 * count);
  nodes.start(`for _ in $(seq ${workers}); do perl -e '1 while 1' & done; wait`);
  const began = performance.now();
  const elapsed = (): number => (performance.now() - began) / 1000;
  let even: { readonly seconds: number; readonly moves: number } | undefined;
  while (elapsed() < seconds) {
    await delay(pollMs);
    if (guestCounts(nodes, count).every((guests) => guests === workersPerNode))
      even ??= { seconds: elapsed(), moves: moves() };
  }
  const subject = `${workers} workers on ${count} nodes`;
  if (even === undefined)
    return `${subject} are not even after ${seconds} s and ${moves()} moves; guests: ${guestCounts(nodes, count)}`;
  const later = `${moves() - even.moves} further moves until ${seconds} s`;
  return `${subject} are even after ${even.seconds.toFixed(1)} s and ${even.moves} moves, with ${later}`;
}

/** Returns the number of guests on each node but the first. */
function guestCounts({ events }: NativeNodes, count: number): readonly number[] {
  const hosts = new Map<unknown, unknown>();
  for (const { event, job, to } of events) {
    if (event === 'adoption.done') hosts.set(job, to);
    if (event === 'adoption.returned') hosts.delete(job);
  }
  return Array.from({ length: count - 1 }, (_, index) => [...hosts.values()].filter((to) => to === index + 2).length);
}
