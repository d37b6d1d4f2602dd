// Shows an exam to teachers and commands, and words it for `farm status`, which is public and so names no user.
import type { Farm } from '../../config/farm.ts';
import { nodesIn } from '../../config/rooms.ts';
import { type FarmStatus, isReporting, type StatusProblem } from '../../nodes/machines/status.ts';
import type { ServerContext } from '../../server/feature-server.ts';
import type { NodeStates } from '../offline/node-states.ts';
import type { Confirmations } from '../offline/schemas.ts';
import { clockText } from '../offline/text.ts';
import { unconfirmedProblems } from '../offline/unconfirmed.ts';
import { isRunning, writersOf } from './rules.ts';
import type { Exam, ExamView } from './schemas.ts';

export const check = 'exams';

/** An exam that runs for longer than this has been forgotten. */
const longestMs = 12 * 3_600_000;

function reportingNodes({ nodes }: FarmStatus): ReadonlySet<string> {
  return new Set(nodes.filter(isReporting).map(({ name }) => name));
}

/** The running nodes of other rooms count too, since they must close the pupils' usual accounts. */
export function confirmationsOf(exam: Exam, farm: Farm, states: NodeStates, status: FarmStatus): Confirmations {
  if (!isRunning(exam)) return { unconfirmed: [], off: [] };
  const reporting = reportingNodes(status);
  const elsewhere = farm.nodes.filter(({ name, room }) => room.name !== exam.room && reporting.has(name));
  return states.confirmations([...nodesIn(farm, exam.room), ...elsewhere], status, true);
}

export function viewOf(exam: Exam, states: NodeStates, { live, bootTracker, status }: ServerContext): ExamView {
  const { farm } = live.published;
  const now = status();
  const reporting = reportingNodes(now);
  const fullNames = new Map(farm.users.map(({ uid, fullName }) => [uid, fullName]));
  const pupils = exam.pupils.map((pupil) => {
    const { uid, seat = '', state } = pupil;
    const isPresent =
      state === 'writing' && reporting.has(seat) && bootTracker.reportOf(seat)?.people.includes(uid) === true;
    return { ...pupil, fullName: fullNames.get(uid), isPresent };
  });
  return { ...exam, ...confirmationsOf(exam, farm, states, now), pupils };
}

export function examText(exam: Exam): string {
  const counts = `${writersOf(exam).length} of ${exam.pupils.length} pupils write`;
  return `room ${exam.room}: an exam runs since ${clockText(exam.startedAt)}; ${counts}`;
}

export function examProblems(exam: Exam, confirmations: Confirmations, now: number): readonly StatusProblem[] {
  const { room, pupils, startedAt } = exam;
  const problems = [...unconfirmedProblems(confirmations, check, `the exam in room ${room}`)];
  if (pupils.some(({ failure }) => failure !== undefined))
    problems.push({
      check,
      reason: `the work of an exam in room ${room} cannot be collected, and stays on the server`,
      hint: 'farm tries again every minute; for the reason, run: farm exam list',
      isUrgent: true,
    });
  if (isRunning(exam) && now - startedAt > longestMs)
    problems.push({
      check,
      reason: `the exam in room ${room} was never ended, so its pupils cannot reach their files`,
      hint: `end it: farm exam end ${room}`,
      isUrgent: true,
    });
  return problems;
}
