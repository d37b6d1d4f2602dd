// The rules for an exam's pupils, and their consequences for each node. Pure.
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { noInternetLines, teacherUids } from '../offline/firewall-lines.ts';
import type { Exam, Pupil } from './schemas.ts';

export function writersOf<Each extends Pupil>({ pupils }: { readonly pupils: readonly Each[] }): readonly Each[] {
  return pupils.filter(({ state }) => state === 'writing');
}

/** An exam runs, and holds its room, until it has ended for the last pupil. */
export function isRunning(exam: Exam): boolean {
  return exam.pupils.some(({ state }) => state === 'writing');
}

export function runningIn(exams: readonly Exam[], room: string): Exam | undefined {
  return exams.find((exam) => exam.room === room && isRunning(exam));
}

/** Returns those of `all` that have the `logins`, or all without any. Throws `FarmError` `exam.pupil`. */
export function choose<Each>(
  all: readonly Each[],
  logins: readonly string[] | undefined,
  loginOf: (each: Each) => string,
): readonly Each[] {
  const stranger = logins?.find((login) => !all.some((each) => loginOf(each) === login));
  if (stranger === undefined) return all.filter((each) => logins?.includes(loginOf(each)) ?? true);
  const message = `${printable(stranger.slice(0, 63))} is not one of the pupils`;
  throw new FarmError('exam.pupil', message, `these are: ${all.map(loginOf).join(', ')}`);
}

/** Throws `FarmError` `exam.running` if the room or one of the pupils has an exam. */
export function refuseSecondExam(exams: readonly Exam[], room: string, uids: readonly number[]): void {
  if (runningIn(exams, room) !== undefined)
    throw new FarmError('exam.running', 'this room has an exam', 'end the exam first');
  for (const exam of exams) {
    const busy = writersOf(exam).find(({ uid }) => uids.includes(uid));
    if (busy !== undefined)
      throw new FarmError('exam.running', `${busy.login} writes an exam in room ${exam.room}`, 'end the exam first');
  }
}

/** Returns the state for templates/usr/lib/farm/exam/follow-exams, which explains its lines. */
export function stateLines(farm: Farm, exams: readonly Exam[], node: Node): readonly string[] {
  const closed = exams.flatMap(writersOf).map(({ uid }) => uid);
  if (closed.length === 0) return [];
  const exam = runningIn(exams, node.room.name);
  if (exam === undefined) return [`closed ${closed.join(' ')}`];
  const seated = writersOf(exam).filter(({ seat }) => seat === node.name);
  const teachers = teacherUids(farm).filter((uid) => !closed.includes(uid));
  return [
    `exam ${exam.id}`,
    `closed ${closed.join(' ')}`,
    `teachers ${teachers.join(' ')}`,
    ...seated.map(({ uid, until = 0 }) => `seated ${uid} ${Math.round(until / 1000)}`),
    ...(exam.spelling ? ['spelling on'] : []),
    ...noInternetLines(farm, node, exam.sites),
  ];
}
