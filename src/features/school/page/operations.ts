// API operations for teachers: their classes, handing out and collecting, and pupils' passwords.

import * as z from 'zod';
import { FarmError } from '../../../base/errors.ts';
import { readJson } from '../../../base/json/read.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import {
  type Call,
  emptySchema,
  getOperation,
  type Operation,
  parseQuery,
  postOperation,
} from '../../../web/api/operation.ts';
import { attendedClasses, classKey } from '../classes.ts';
import { sharesHomes } from '../homes.ts';
import { isResettable, pupilsByClass, teaches } from '../teaching.ts';
import type { SchoolClassView } from './schemas.ts';
import { classesSchema, handoutsSchema, previewSchema, reportSchema } from './schemas.ts';

const folderRequest = z.strictObject({ folder: z.string().regex(/^[^\0]{1,4096}$/, 'expected the path of a folder') });
const hiddenText = "also hand out hidden files and editors' backups";
const handOutRequest = folderRequest.extend({ hidden: z.boolean().optional().describe(hiddenText) });
const previewQuery = z.object({ ...folderRequest.shape, hidden: z.stringbool().optional().describe(hiddenText) });
const findQuery = z.object({
  find: z
    .string()
    .regex(/^[^\0]{0,4096}$/, 'expected words or a path')
    .default('')
    .describe('words that the paths in `folders` must contain'),
});
const passwordSchema = z.object({ password: z.string() });

export const classOperations: readonly Operation[] = [
  getOperation(
    {
      path: '/classes',
      summary: 'List classes with their pupils; a teacher gets her own',
      allowsLimitedLogin: true,
      answer: classesSchema,
    },
    listClasses,
  ),
  getOperation(
    {
      path: '/classes/{name}/handouts',
      summary: 'List folders to hand out and to collect (`farm user handouts`); the name is the group of the class',
      allowsLimitedLogin: true,
      querySchema: findQuery,
      answer: handoutsSchema,
    },
    (call) => runInLesson(call, handoutsSchema, ['handouts', `--find=${parseQuery(call, findQuery).find}`]),
  ),
  getOperation(
    {
      path: '/classes/{name}/preview',
      summary: 'List the files that handing out a folder would copy (`farm user hand-out --dry-run`)',
      allowsLimitedLogin: true,
      querySchema: previewQuery,
      answer: previewSchema,
    },
    (call) => {
      const { folder, hidden } = parseQuery(call, previewQuery);
      return runInLesson(call, previewSchema, [...handOutCommand(hidden), '--dry-run'], folder);
    },
  ),
  postOperation(
    {
      path: '/classes/{name}/hand-out',
      summary: "Hand out a folder of the user's home (`farm user hand-out`)",
      allowsLimitedLogin: true,
      requestSchema: handOutRequest,
      answer: reportSchema,
    },
    ({ folder, hidden }, call) => runInLesson(call, reportSchema, handOutCommand(hidden), folder),
  ),
  postOperation(
    {
      path: '/classes/{name}/collect',
      summary: "Collect a folder into the user's home (`farm user collect`)",
      allowsLimitedLogin: true,
      requestSchema: folderRequest,
      answer: reportSchema,
    },
    ({ folder }, call) => runInLesson(call, reportSchema, ['collect'], folder),
  ),
  postOperation(
    {
      path: '/pupils/{name}/password',
      summary: 'Give a pupil a generated password that must be changed (`farm user passwd`)',
      allowsLimitedLogin: true,
      requestSchema: emptySchema,
      answer: passwordSchema,
    },
    (_, call) => resetPassword(call),
  ),
];

/** An administrator may be a teacher too, under the same login name. */
function accountOf({ api, login }: Call): UserAccount | undefined {
  return api.live.published.farm.users.find(({ name }) => name === login?.user);
}

function isTaught(call: Call): (className: string) => boolean {
  const account = accountOf(call);
  return (className) => account !== undefined && teaches(account, className);
}

function isVisible(call: Call): (className: string) => boolean {
  return call.login?.limit === undefined ? () => true : isTaught(call);
}

function listClasses(call: Call): SchoolClassView[] {
  const { farm } = call.api.live.published;
  const now = call.api.clock.now();
  const pupils = pupilsByClass(farm.users);
  const maySee = isVisible(call);
  const isOwn = isTaught(call);
  return farm.classes
    .filter(({ name }) => maySee(name))
    .map(({ name, group }) => ({
      name,
      group,
      mayHandOut: isOwn(name) && sharesHomes(farm),
      pupils: (pupils.get(classKey(name)) ?? []).map((pupil) => ({
        login: pupil.name,
        fullName: pupil.fullName,
        mayReset: isResettable(pupil, now),
      })),
    }));
}

/** Returns teacher and class, as the commands take them. Throws `FarmError` `page.forbidden`. */
function lessonOf(call: Call): readonly [teacher: string, className: string] {
  const found = call.api.live.published.farm.classes.find(({ group }) => group === call.name);
  if (call.login === undefined || found === undefined || !isTaught(call)(found.name))
    throw new FarmError(
      'page.forbidden',
      'you do not teach this class',
      'an administrator can assign it to you with farm user teach',
    );
  return [call.login.user, found.name];
}

function handOutCommand(hidden = false): readonly string[] {
  return hidden ? ['hand-out', '--hidden'] : ['hand-out'];
}

/** Runs a subcommand of `farm user` for the caller and her class. */
async function runInLesson<Answer>(
  call: Call,
  schema: z.ZodType<Answer>,
  command: readonly string[],
  ...operands: readonly string[]
): Promise<Answer> {
  const [teacher, className] = lessonOf(call);
  const args = ['user', ...command, '--json', '--', teacher, className, ...operands];
  const { out } = await call.api.commands.runFor(teacher, ...args);
  return readJson(out, (value) => schema.parse(value));
}

async function resetPassword(call: Call): Promise<z.infer<typeof passwordSchema>> {
  const { api, name } = call;
  const pupil = api.live.published.farm.users.find((user) => user.name === name);
  if (pupil === undefined || !attendedClasses(pupil.school).some(isVisible(call)))
    throw new FarmError('page.forbidden', 'this is not a pupil of your classes');
  if (!isResettable(pupil, api.clock.now()))
    throw new FarmError(
      'page.forbidden',
      `${name} is locked, or has more rights than a pupil`,
      'an administrator can set the password with farm user passwd',
    );
  const { out } = await api.commands.run('user', 'passwd', '--make-password', '--must-change', '--json', '--', name);
  // The pupil tries the password as soon as it is shown.
  await api.live.readNow();
  return readJson(out, (value) => z.tuple([passwordSchema]).parse(value))[0];
}
