// The API's answers about classes and handouts. operations.ts gives them, and ../browser/ shows them.
import * as z from 'zod';

const classSchema = z.object({
  name: z.string(),
  group: z.string().describe('identifies the class in paths'),
  mayHandOut: z.boolean().describe('true if the user teaches the class, and /home is shared'),
  pupils: z.array(z.object({ login: z.string(), fullName: z.string().optional(), mayReset: z.boolean() })),
});
export const classesSchema = z.array(classSchema);

const pupilReportSchema = z.object({
  login: z.string(),
  copied: z.int().describe('files'),
  kept: z.int().describe('files that the pupil had already, and that were not touched'),
  leftOut: z.array(z.string()).describe('each with its reason; at most ten, then their number'),
  different: z.array(z.string()).optional().describe("kept files of which the pupil never got the teacher's version"),
  empty: z.boolean().optional().describe('the pupil has the folder, but no file to collect'),
  failed: z.string().optional().describe('why nothing was copied'),
});

const hiddenSchema = z.array(z.string()).describe('hidden and backup files that stay with the teacher');
const ownerOnlySchema = z.array(z.string()).describe('files that go out although only the teacher may read them');

export const reportSchema = z.object({
  folder: z.string().describe("where the copies are: in each pupil's home, or in the teacher's"),
  leftOut: z.array(z.string()).describe("of the teacher's folder"),
  hidden: hiddenSchema.optional(),
  ownerOnly: ownerOnlySchema.optional(),
  pupils: z.array(pupilReportSchema),
});

export const previewSchema = z.object({
  folder: z.string().describe("where the copies would be in each pupil's home"),
  files: z.array(z.object({ path: z.string(), bytes: z.int() })).describe('at most 1,000'),
  fileCount: z.int(),
  leftOut: z.array(z.string()).describe('each with its reason'),
  hidden: hiddenSchema,
  ownerOnly: ownerOnlySchema,
});

const handoutSchema = z.object({
  name: z.string(),
  pupils: z.int().describe('how many have it'),
  incomplete: z.int().describe('how many of those did not get all of it'),
  at: z.number().describe('when it was last handed out, in milliseconds since the epoch'),
});

export const handoutsSchema = z.object({
  folders: z.array(z.string()).describe("in the teacher's home"),
  moreFolders: z.boolean().describe('true if `folders` may be incomplete'),
  handedOut: z.array(handoutSchema).describe('the newest first'),
  moreHandedOut: z.boolean().describe('true if `handedOut` is incomplete'),
});

export type Preview = z.infer<typeof previewSchema>;
export type Handout = z.infer<typeof handoutSchema>;
export type PupilReport = z.infer<typeof pupilReportSchema>;
export type Report = z.infer<typeof reportSchema>;
export type Handouts = z.infer<typeof handoutsSchema>;
export type SchoolClassView = z.infer<typeof classSchema>;
