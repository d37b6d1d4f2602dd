// The API operations on a room's exam. Any teacher may watch and end it, since a colleague may take over.
import { type Call, getOperation, type Operation, postOperation } from '../../web/api/operation.ts';
import { classKey } from '../school/classes.ts';
import { confirmedSchema, refuseOtherLesson } from '../school/page/other-lesson.ts';
import { pupilsByClass } from '../school/teaching.ts';
import { askExams, type ExamRequest } from './requests.ts';
import { endSchema, extendSchema, type RoomExam, roomExamSchema, type Start, startSchema } from './schemas.ts';

const head = { allowsLimitedLogin: true, answer: roomExamSchema } as const;
const confirmed = { confirmed: confirmedSchema };

async function ask({ api }: Call, request: ExamRequest): Promise<RoomExam> {
  return { exam: (await askExams(api.live.directory, request)).at(-1) };
}

const latest = (call: Call): Promise<RoomExam> => ask(call, { action: 'list', room: call.name });

async function refuseOtherExam(call: Call, isConfirmed: boolean | undefined): Promise<void> {
  refuseOtherLesson(call, { room: call.name, confirmed: isConfirmed, setBy: (await latest(call)).exam?.teacher });
}

/** Returns the rooms in which the start would end a session of the chosen pupils. */
function roomsOfPupils({ api }: Call, start: Start): readonly string[] {
  const pupils = pupilsByClass(api.live.published.farm.users).get(classKey(start.class)) ?? [];
  const logins = new Set(start.pupils ?? pupils.map(({ name }) => name));
  const { machines, uses } = api.audiences.admins.room();
  return [...machines].flatMap(([name, { room }]) =>
    uses.get(name)?.people.some((login) => logins.has(login)) ? room : [],
  );
}

export const examOperations: readonly Operation[] = [
  getOperation({ ...head, path: '/rooms/{name}/exam', summary: "Get a room's latest exam (`farm exam list`)" }, latest),
  postOperation(
    {
      ...head,
      path: '/rooms/{name}/exam',
      summary: "Start an exam with a folder of the user's home (`farm exam start`)",
      requestSchema: startSchema.extend(confirmed),
    },
    ({ confirmed: isConfirmed, ...start }, call) => {
      for (const room of new Set([call.name, ...roomsOfPupils(call, start)]))
        refuseOtherLesson(call, { room, confirmed: isConfirmed });
      return ask(call, { ...start, action: 'start', room: call.name, teacher: call.login?.user ?? '' });
    },
  ),
  postOperation(
    {
      ...head,
      path: '/rooms/{name}/exam/extend',
      summary: 'Give pupils more time (`farm exam extend`)',
      requestSchema: extendSchema.extend(confirmed),
    },
    async ({ confirmed: isConfirmed, ...extension }, call) => {
      await refuseOtherExam(call, isConfirmed);
      return ask(call, { ...extension, action: 'extend', room: call.name });
    },
  ),
  postOperation(
    {
      ...head,
      path: '/rooms/{name}/exam/end',
      summary: 'End an exam for some or all pupils, and collect their homes (`farm exam end`)',
      requestSchema: endSchema.extend(confirmed),
    },
    async ({ confirmed: isConfirmed, pupils }, call) => {
      await refuseOtherExam(call, isConfirmed);
      return ask(call, { action: 'end', room: call.name, pupils, by: call.login?.user ?? '' });
    },
  ),
];
