// One run: starts a side's server, switches PCs on at the same moment, and waits for all of them.
import { setMaxListeners } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import type { RootCalls } from './calls.ts';
import { Liar } from './liar.ts';
import { packUrl } from './menu.ts';
import { killProcessesIn } from './namespace.ts';
import type { Host, Network } from './network.ts';
import { type Outcome, Pc, type Room } from './pc.ts';
import type { Side } from './side.ts';
import { type Usage, UsageMeter } from './usage.ts';

/** Even on one power switch, ROMs do not all start in the same millisecond. */
const powerOnIntervalMs = 1;

export interface StormOptions {
  readonly hosts: readonly Host[];
  readonly calls: RootCalls;
  /** With it, this node serves wrong bytes, and every third PC is switched off while it downloads the pack. */
  readonly liar?: Host | undefined;
  /** This PC gets a slow link, and is the first to download the pack. Its own boot is not timed. */
  readonly slow?: Host | undefined;
  /** PCs that are not up by then count as having given up. */
  readonly timeoutSeconds: number;
}

export interface Storm extends Usage {
  readonly side: string;
  /** By `performance.now()`. */
  readonly startedAt: number;
  readonly boots: readonly { readonly pc: Pc; readonly outcome: Outcome }[];
  readonly serverBytes: number;
  /** The requests that the lying peer answered; undefined without faults. */
  readonly lies: number | undefined;
}

export async function runStorm(side: Side, room: Room, options: StormOptions): Promise<Storm> {
  const { hosts, calls, timeoutSeconds } = options;
  const { network } = room;
  const timeout = new AbortController();
  setMaxListeners(0, timeout.signal);
  room.log(`${side.name}, ${hosts.length} PCs`);
  await side.start([...hosts, options.liar, options.slow].filter((host) => host !== undefined));
  const timer = setTimeout(() => {
    timeout.abort(new Error(`not up after ${timeoutSeconds} s`));
    killProcessesIn(hosts.map(({ namespace }) => namespace));
  }, timeoutSeconds * 1000);
  const liar = options.liar === undefined ? undefined : await startLiar(options.liar, room, timeout.signal);
  if (options.slow !== undefined) await startSlowPc(options.slow, room, calls, timeout.signal);

  const bytesBefore = await network.serverBytes();
  const meter = new UsageMeter(network.server.namespace);
  const startedAt = performance.now();
  const boots = await Promise.all(
    hosts.map(async (host, index) => {
      await delay(index * powerOnIntervalMs);
      const pc = new Pc(host, room, timeout.signal);
      const losesPower = liar !== undefined && index % 3 === 1;
      // A single PC stands for the first of a room, which gets the pack from the server.
      return { pc, outcome: await pc.boot(calls, { losesPower, alwaysLoads: hosts.length === 1 }) };
    }),
  );
  const usage = meter.stop();
  const serverBytes = (await network.serverBytes()) - bytesBefore;

  clearTimeout(timer);
  await liar?.stop();
  timeout.abort(new Error('the run is over'));
  await reset(network);
  return { side: side.name, startedAt, boots, serverBytes, lies: liar?.requests, ...usage };
}

/** It boots before the others, so the server offers it to them from the start. */
async function startLiar(host: Host, room: Room, signal: AbortSignal): Promise<Liar> {
  const url = packUrl(await new Pc(host, room, signal).runFirmware());
  if (url === undefined || room.pack === undefined) throw new Error('the faults need an image with a boot pack');
  const liar = new Liar(host, url, room.pack.bytes);
  await liar.start();
  return liar;
}

/** Returns when the PC has its initramfs. It continues until the run is over. */
async function startSlowPc(host: Host, room: Room, calls: RootCalls, signal: AbortSignal): Promise<void> {
  await room.network.slowDown(host);
  const pc = new Pc(host, room, signal);
  const outcome = pc.boot(calls, { alwaysLoads: true });
  while (!pc.reached.has('initramfs')) {
    const ended = await Promise.race([outcome, delay(100)]);
    if (ended?.kind === 'gave up') throw new Error(`the slow PC gave up: ${ended.reason}`);
  }
}

/** Ends the server and all peers, and plugs every PC in again. */
export async function reset(network: Network): Promise<void> {
  const namespaces = [network.server, ...network.pcs].map(({ namespace }) => namespace);
  for (let attempt = 0; killProcessesIn(namespaces) > 0; attempt += 1) {
    if (attempt === 600) throw new Error('the processes of the run do not end');
    await delay(100);
  }
  await network.setLinks(network.pcs, 'up');
}
