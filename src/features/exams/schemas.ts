// An exam as it is stored, and the requests and answers about it on the control socket and in the web UI's API.
import * as z from 'zod';
import { confirmationsSchema, maxMinutes, sitesSchema } from '../offline/schemas.ts';

const time = z.number().describe('milliseconds since 1970');
const minutes = z.number().positive().max(maxMinutes);
const logins = z.array(z.string()).min(1).optional();

export const startSchema = z.strictObject({
  class: z.string(),
  folder: z.string().regex(/^[^\0]{1,4096}$/, 'expected the path of a folder'),
  pupils: logins.describe('those who write; by default the whole class'),
  minutes: minutes.optional().describe('the time for which the desktops give their warnings'),
  sites: sitesSchema.optional(),
  spelling: z.boolean().optional().describe('true leaves the dictionaries of the spelling check'),
});

export const endSchema = z.strictObject({ pupils: logins.describe('by default all') });

export const extendSchema = endSchema.extend({ minutes });

const workSchema = z.object({
  folder: z.string().describe("where it is in the teacher's home"),
  at: time,
  fileCount: z.int(),
  bytes: z.int(),
  files: z
    .array(z.object({ path: z.string(), bytes: z.int(), sha256: z.string() }))
    .describe('the first files that are not hidden; SHA256SUMS in the folder has all'),
  leftOut: z.array(z.string()).describe('each with its reason'),
  keptIn: z.string().optional().describe('the home on the server, if it may have more than was collected'),
});

const pupilSchema = z.object({
  login: z.string(),
  uid: z.int(),
  state: z.enum(['writing', 'ended', 'collected']),
  seat: z.string().optional().describe('the node of her last login'),
  until: time.optional(),
  savedAt: time.optional().describe('of the last file that she has saved; absent if there is none'),
  failure: z.string().optional().describe('why her home is not collected yet'),
  work: workSchema.optional(),
});

export const examSchema = z.object({
  id: z.string().regex(/^[\w-]+$/),
  room: z.string(),
  teacher: z.string(),
  class: z.string(),
  name: z.string().describe('of the folder with the tasks'),
  startedAt: time,
  sites: z.array(z.string()),
  spelling: z.boolean(),
  collection: z.string().optional().describe("the name of its folder among the teacher's collections"),
  pupils: z.array(pupilSchema),
});

export const examViewSchema = examSchema.extend({
  ...confirmationsSchema.shape,
  pupils: z.array(
    pupilSchema.extend({ fullName: z.string().optional(), isPresent: z.boolean().describe('logged in at her seat') }),
  ),
});

export const roomExamSchema = z.object({ exam: examViewSchema.optional().describe("the room's latest") });

export type Start = z.infer<typeof startSchema>;
export type Work = z.infer<typeof workSchema>;
export type Exam = z.infer<typeof examSchema>;
export type Pupil = z.infer<typeof pupilSchema>;
export type ExamView = z.infer<typeof examViewSchema>;
export type RoomExam = z.infer<typeof roomExamSchema>;
