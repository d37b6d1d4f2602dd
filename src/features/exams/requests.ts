// The requests with which commands and the web UI read and change the exams.
import * as z from 'zod';
import { parser } from '../../base/json/schemas.ts';
import { askServer, refuseWithoutServer } from '../../config/edit/control-requests.ts';
import { type ExamView, endSchema, examViewSchema, extendSchema, startSchema } from './schemas.ts';

export const examRequestPath = '/exams';

const room = z.string().optional();

export const readRequest = parser(() =>
  z.discriminatedUnion('action', [
    z.object({ action: z.literal('list'), room }),
    startSchema.extend({ action: z.literal('start'), room, teacher: z.string() }),
    extendSchema.extend({ action: z.literal('extend'), room }),
    endSchema.extend({ action: z.literal('end'), room, by: z.string() }),
  ]),
);
export type ExamRequest = ReturnType<typeof readRequest>;

const read = parser(() => z.array(examViewSchema));

/** The longest wait, which is for copying the homes of a class on a slow disk. */
const timeoutMs = 30 * 60_000;

/** Returns the exams that the request is about, the latest last. Throws `serve.*`, and the server's refusals. */
export async function askExams(directory: string, body: ExamRequest): Promise<readonly ExamView[]> {
  const exams = await askServer(directory, { path: examRequestPath, body, read, timeoutMs });
  return exams ?? refuseWithoutServer('holds the exams');
}
