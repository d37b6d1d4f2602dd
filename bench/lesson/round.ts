// One lesson of a room. Each PC boots, logs in and opens Firefox. When all have done so, everybody opens Writer.
import { setMaxListeners } from 'node:events';
import { chownSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { nfsProgram } from '../../test/support/nfs3-client.ts';
import { mountNfs } from '../storm/nfs.ts';
import { Pc, type Room } from '../storm/pc.ts';
import { reset } from '../storm/storm.ts';
import { type Usage, UsageMeter } from '../storm/usage.ts';
import type { Phase } from './lesson.ts';
import type { ScaledStep } from './scale.ts';
import type { LessonSide } from './sides.ts';

/** Replays the calls to an empty home. `ask` sends an NFS procedure with its arguments, and returns the results. */
export type ReplayHome = (ask: (procedure: number, args: Buffer) => Promise<Buffer>, home: Buffer) => Promise<unknown>;

export interface Plan {
  readonly steps: readonly ScaledStep[];
  readonly replayHome: ReplayHome;
  readonly apartSeconds: number;
  readonly timeoutSeconds: number;
}

export interface Span extends Usage {
  readonly seconds: number;
  readonly serverBytes: number;
}

export interface Round {
  /** From the first power-on until the last PC has read Writer. */
  readonly lesson: Span;
  readonly writer: Span;
}

const loginOf = (index: number): string => `u${index}`;
const uidOf = (index: number): number => 2000 + index;

/** Throws if a PC fails. */
export async function runRound(side: LessonSide, room: Room, plan: Plan): Promise<Round> {
  const { network } = room;
  room.log(side.name);
  makeEmptyHomes(side.homes.directory, network.pcs.length);
  await side.start(network.pcs);
  const end = new AbortController();
  setMaxListeners(0, end.signal);
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(
    () => reject(new Error(`not over after ${plan.timeoutSeconds} s`)),
    plan.timeoutSeconds * 1000,
  );
  const play = async (): Promise<Round> => {
    const endLesson = await beginSpan(room);
    const openers = await Promise.all(
      network.pcs.map(async (host, index) => {
        // Even on one power switch, ROMs start a millisecond apart.
        await delay(index * Math.max(1, plan.apartSeconds * 1000), undefined, { signal: end.signal });
        return playUntilWriter(new Pc(host, room, end.signal), index, side, plan);
      }),
    );
    room.log('everybody opens Writer');
    const endWriter = await beginSpan(room);
    await Promise.all(openers.map((openWriter) => openWriter()));
    const [writer, lesson] = await Promise.all([endWriter(), endLesson()]);
    return { lesson, writer };
  };
  try {
    return await Promise.race([play(), late]);
  } finally {
    clearTimeout(timer);
    room.log('the lesson is over');
    end.abort(new Error('the lesson is over'));
    await reset(network);
  }
}

function makeEmptyHomes(directory: string, count: number): void {
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  for (let index = 0; index < count; index++) {
    const home = join(directory, loginOf(index));
    mkdirSync(home, { mode: 0o700 });
    chownSync(home, uidOf(index), uidOf(index));
  }
}

/** Returns the function that ends the span. */
async function beginSpan({ network }: Room): Promise<() => Promise<Span>> {
  const bytesBefore = await network.serverBytes();
  const meter = new UsageMeter(network.server.namespace);
  const startedAt = performance.now();
  return async () => {
    const seconds = (performance.now() - startedAt) / 1000;
    return { seconds, ...meter.stop(), serverBytes: (await network.serverBytes()) - bytesBefore };
  };
}

/** Returns the function that opens Writer. */
async function playUntilWriter(pc: Pc, index: number, side: LessonSide, plan: Plan): Promise<() => Promise<void>> {
  const menu = await pc.startInitramfs();
  const readStep = await side.openRoot(pc, menu);
  const read = async (phase: Phase): Promise<void> => {
    for (const step of plan.steps) if (step.phase === phase) await readStep(step);
    pc.log(`has read: ${phase}`);
  };
  await pc.report(menu, '/stage?stage=root');
  await read('boot');
  await pc.report(menu, '/stage?stage=up');
  await read('desktop');
  await Promise.all([read('firefox'), useHome(pc, index, side, plan)]);
  return () => read('writer');
}

async function useHome(pc: Pc, index: number, { homes }: LessonSide, { replayHome }: Plan): Promise<void> {
  using mount = await mountNfs(pc.host, homes.source, pc.signal);
  const client = mount.client.as({ uid: uidOf(index), gid: uidOf(index) });
  const { handle, status } = await client.lookup(mount.handle, loginOf(index));
  if (handle === undefined) throw new Error(`NFS lookup of the home failed with status ${status}`);
  await replayHome(
    async (procedure, args) => (await client.call(nfsProgram, procedure, (to) => to.put(args))).rest(),
    handle,
  );
  pc.log('has used its home');
}
