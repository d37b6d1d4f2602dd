// Builds the room, replays the lesson from each side, and prints the comparison.
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage } from '../../src/base/errors.ts';
import { commandPath } from '../../src/cli/package.ts';
import { isIsolated, runIsolated } from '../storm/isolate.ts';
import { loadSetns } from '../storm/namespace.ts';
import { Network } from '../storm/network.ts';
import { openRoom } from '../storm/pc.ts';
import { makeLessonImage } from './image.ts';
import type { Lesson } from './lesson.ts';
import { summary, table } from './report.ts';
import { type Plan, type Round, runRound } from './round.ts';
import { scaleLesson } from './scale.ts';
import { type LessonSide, sideMakers } from './sides.ts';

const portBitsPerSecond = 1e9;

export interface Options extends Omit<Plan, 'steps'> {
  readonly pcs: number;
  readonly scale: number;
  readonly rounds: number;
  readonly sides: readonly (keyof typeof sideMakers)[];
}

/** Returns the exit status. */
export async function bench(options: Options, lesson: Lesson): Promise<number> {
  const name = [options.pcs, options.apartSeconds, ...options.sides].join('-');
  const logDirectory = join(commandPath, '../../.farm/bench/lesson', name);
  const work = join(logDirectory, 'work');
  try {
    if (isIsolated) {
      await compare(options, lesson, work, logDirectory);
      return 0;
    }
    rmSync(logDirectory, { recursive: true, force: true });
    mkdirSync(work, { recursive: true });
    // With a streamed root, each PC talks to all others.
    const status = await runIsolated(options.pcs, options.pcs + 32);
    rmSync(work, { recursive: true });
    return status;
  } catch (error) {
    console.error(`bench: ${errorMessage(error)}\n  the logs are in ${logDirectory}`);
    return 1;
  }
}

async function compare(options: Options, lesson: Lesson, work: string, logDirectory: string): Promise<void> {
  const { pcs, scale, rounds, apartSeconds } = options;
  const scaled = scaleLesson(lesson, scale);
  const images = join(work, 'images');
  const image = await makeLessonImage(images, lesson.image, scaled, scale);
  const network = new Network(loadSetns(work), pcs, portBitsPerSecond / scale);
  await network.build();
  const room = await openRoom(network, image.pack, work, logDirectory);
  const results: { readonly name: string; readonly side: LessonSide; readonly rounds: Round[] }[] = [];
  for (const name of options.sides) {
    const side = await sideMakers[name]({ work, logDirectory, images, image, network, scale });
    results.push({ name: side.name, side, rounds: [] });
  }
  // The sides take turns, so that a change in the machine's load meets all of them.
  for (let number = 1; number <= rounds; number++)
    for (const result of results) {
      const round = await runRound(result.side, room, { ...options, steps: scaled.steps });
      console.error(`round ${number}, ${result.name}: ${summary(round, pcs, scale)}`);
      result.rounds.push(round);
    }
  const start = apartSeconds === 0 ? 'together' : `${apartSeconds} s apart`;
  const scaling = scale === 1 ? '' : `; speeds and sizes divided by ${scale}, bytes multiplied again`;
  console.log(`${pcs} PCs that start ${start}, ports of 1 Gbit/s${scaling}; rounds: ${rounds}\n`);
  console.log(table(results, pcs, scale));
}
