// Builds the room, boots it from each side, and prints the comparison.
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../src/base/errors.ts';
import { commandPath } from '../../src/cli/package.ts';
import { imagesDirectory } from '../../src/config/directory.ts';
import { type Call, scaleCalls, withKernel, withPack } from './calls.ts';
import { farmSide, makeFarm } from './farm-side.ts';
import { scaledImage } from './image.ts';
import { isIsolated, runIsolated } from './isolate.ts';
import { loadSetns } from './namespace.ts';
import { type Host, Network } from './network.ts';
import { openRoom } from './pc.ts';
import { peerSide } from './peer-side.ts';
import { problems, type SideResult, table } from './report.ts';
import type { Side } from './side.ts';
import { makeSmokeImage } from './smoke-image.ts';
import { runStorm } from './storm.ts';

const logDirectory = join(commandPath, '../../.farm/bench/storm');
const portBitsPerSecond = 1e9;

interface Options {
  readonly pcs: number;
  readonly scale: number;
  readonly side: 'farm' | 'peers' | 'both';
  readonly faults?: boolean;
  readonly slow?: boolean;
  readonly firstBoot?: boolean;
  readonly images: string;
  readonly timeout: number;
  readonly smoke?: boolean;
}

/** Returns the exit status. */
export async function bench(options: Options, recording: readonly Call[]): Promise<number> {
  const work = join(logDirectory, 'work');
  try {
    if (isIsolated) return await compare(options, recording, work);
    rmSync(logDirectory, { recursive: true, force: true });
    mkdirSync(work, { recursive: true });
    const status = await runIsolated(options.pcs);
    rmSync(work, { recursive: true });
    return status;
  } catch (error) {
    console.error(`bench: ${errorMessage(error)}`);
    return 2;
  }
}

async function compare(options: Options, recording: readonly Call[], work: string): Promise<number> {
  const { pcs, scale, timeout: timeoutSeconds } = options;
  const extraPcs = [options.faults, options.slow].filter(Boolean).length;
  const network = new Network(loadSetns(work), pcs + extraPcs, portBitsPerSecond / scale);
  const farmDirectory = join(work, 'farm');
  await makeFarm(farmDirectory, network);
  const images = options.smoke === true ? join(work, 'images') : options.images;
  if (options.smoke === true) await makeSmokeImage(images, recording);
  const image = await scaledImage(images, imagesDirectory(farmDirectory), scale);
  if (image.pack === undefined) console.error(`${image.version} has no boot pack; build it again to get one`);
  await network.build();
  const recorded = withKernel(recording, image.kernelRelease);
  const calls = {
    plain: scaleCalls(recorded, scale),
    withPack: scaleCalls(withPack(recorded, image.pack?.paths ?? []), scale),
  };
  const room = await openRoom(network, image.pack, work, logDirectory);

  const hosts = network.pcs.slice(0, pcs);
  const slow = options.slow === true ? network.pcs.at(-1) : undefined;
  const results: SideResult[] = [];
  /** Returns true if all went well. */
  const measure = async (side: Side, liar?: Host): Promise<boolean> => {
    console.error(`${side.name}: one PC, then ${pcs}`);
    const single = await runStorm(side, room, { hosts: hosts.slice(0, 1), calls, timeoutSeconds });
    const storm = await runStorm(side, room, { hosts, calls, liar, slow, timeoutSeconds });
    const found = [single, storm].flatMap(problems);
    for (const line of found) console.error(line);
    results.push({ single, storm });
    return found.length === 0;
  };
  const parts = { farmDirectory, work, logDirectory, image, network };
  let passed = true;
  if (options.side !== 'peers') {
    const liar = options.faults === true ? network.pcs[pcs] : undefined;
    passed = await measure(farmSide(parts, options.firstBoot === true), liar);
  }
  if (options.side !== 'farm') {
    const peersPassed = await measure(await peerSide(parts));
    if (options.smoke === true) passed &&= peersPassed;
  }
  const scaled = scale === 1 ? '' : `; speeds and sizes divided by ${scale}, bytes multiplied again`;
  console.log(`${pcs} PCs, ports of 1 Gbit/s${scaled}\n\n${table(results, scale, network.bitsPerSecond)}`);
  return passed ? 0 : 1;
}
