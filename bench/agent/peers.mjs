// The other nodes of a measured agent's farm, all simulated in the benchmark's process. They run the membership code of
// the agent's own build, so that the agent gets the datagrams of a real farm.
import { hash } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { join, relative } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { top } from '../../scripts/ready.mjs';
import { bundle } from '../support/bundle.mjs';

export const farmKey = 'c0ffee00'.repeat(8);
export const pairKey = (/** @type {number} */ one, /** @type {number} */ other) =>
  hash('sha256', [one, other].sort().join());
export const addressOf = (/** @type {{ number: number }} */ { number }, /** @type {number} */ id) =>
  `10.${number}.0.${id}`;

const port = 5428;
const roundMs = 1000;
const gib = 2 ** 30;

/** Starts all nodes but the last, whose addresses must exist. Their rounds are spread over a second. */
export async function simulatePeers(/** @type {import('./farm.mjs').Plan} */ plan) {
  const start = plan.build.program === undefined ? await gossipingPeer(plan) : barePeer(plan);
  for (let id = 1; id < plan.size; id++) {
    await start(id);
    await delay(roundMs / plan.size);
  }
}

async function gossipingPeer(/** @type {import('./farm.mjs').Plan} */ plan) {
  const entry = relative(join(top, 'bench'), join(plan.build.source, 'src/agent/membership/member'));
  const { startMembership } = await import(await bundle(entry, { whole: true }));
  const ids = Array.from({ length: plan.size }, (_, index) => index + 1);
  const map = {
    addresses: new Map(ids.map((id) => [id, addressOf(plan, id)])),
    ids: new Map(ids.map((id) => [addressOf(plan, id), id])),
  };
  const keys = [Buffer.from(farmKey)];
  return (/** @type {number} */ id) => {
    const pairKeys = new Map(ids.map((other) => [other, Buffer.from(pairKey(id, other), 'hex')]));
    const of = (/** @type {number} */ other) => pairKeys.get(other);
    return startMembership({
      cluster: 'farm',
      port,
      // Equal intervals would share a timer, and the agent would get all datagrams of a round at once.
      interval: roundMs + id / 1000,
      self: { id, address: addressOf(plan, id) },
      incarnation: Date.now(),
      map: () => map,
      keys: () => keys,
      pairKeys: plan.isSealed ? { of, onEnded() {}, refreshIfDue() {} } : undefined,
      facts: idleFacts,
      refuse: (/** @type {string[]} */ ...words) => console.error(`node ${id} refuses a datagram:`, ...words),
      onChange() {},
      log() {},
    });
  };
}

/** Returns the facts of an idle desktop, whose figures differ a little in each round. */
function idleFacts() {
  const noise = Math.random();
  const free = 3 * gib - noise * 2 ** 20;
  return {
    flags: {},
    guests: 0,
    version: '1.0.0',
    speed: 20_000,
    cpus: 2,
    measures: {
      load: 2 * noise,
      utilization: 0.02 * noise,
      memory: { total: 4 * gib, free, usable: free, swapTotal: 0, swapFree: 0 },
      rates: { networkIn: 3000 * noise, networkOut: 3000 * noise, diskRead: 0, diskWrite: 0 },
      pressure: { cpu: noise, memory: 0, io: 0 },
    },
  };
}

/** Returns a starter of peers for bare.ts, whose datagrams ask for a reply by their first byte. */
function barePeer(/** @type {import('./farm.mjs').Plan} */ plan) {
  return (/** @type {number} */ id) => {
    const socket = createSocket('udp4').bind(port, addressOf(plan, id));
    const send = (/** @type {number} */ wantsReply) =>
      socket.send(Buffer.alloc(1400, wantsReply), port, addressOf(plan, plan.size));
    socket.on('message', (bytes) => bytes[0] === 1 && send(0));
    setInterval(() => Math.random() < 1 / (plan.size - 1) && send(1), roundMs);
  };
}
