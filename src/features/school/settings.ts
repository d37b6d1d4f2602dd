// The school's keys in farm.yaml: those of pupils, teachers and classes, `printer` and `veyon`.
import * as z from 'zod';
import { defineSettings } from '../../config/feature-settings.ts';
import { daySchema, type UserAccount } from '../../config/users/accounts.ts';
import {
  classErrors,
  classesByKey,
  classesOfUser,
  classKey,
  labelSchema,
  type SchoolClass,
  type SchoolRecord,
} from './classes.ts';
import { veyonErrors } from './veyon.ts';
import { veyonValues } from './veyon-values.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    readonly classes: readonly SchoolClass[];
    /** The IPP address to which nodes print. */
    readonly printer: string | undefined;
    /** True if teachers see and lock the nodes' screens. */
    readonly veyon: boolean;
  }
}

declare module '../../config/users/accounts.ts' {
  interface UserAccount {
    readonly school?: SchoolRecord;
    /** The values of farm.yaml, without what classes and `left` add to them. */
    readonly asWritten?: { readonly groups: readonly string[]; readonly locked: true | undefined };
  }
}

const printerMessage =
  'expected a printer such as ipp://10.11.0.5/ipp/print, or a CUPS queue such as ipp://10.11.0.1/printers/laser';

/** The address is embedded in a systemd unit and a shell command, so it has no character that is special to them. */
const printerSchema = z
  .string({ error: printerMessage })
  .regex(/^ipps?:\/\/[a-z0-9][a-z0-9.-]*(:\d{1,5})?\/[\w./+-]*$/i, printerMessage);

const userKeys = {
  school_id: labelSchema.optional(),
  born: daySchema.optional(),
  class: labelSchema.optional(),
  also_in: z.array(labelSchema).optional(),
  teaches: z.array(labelSchema).optional(),
  left: daySchema.optional(),
  undone: z.boolean().optional(),
};

export const settings = defineSettings({
  keys: { printer: printerSchema.optional(), veyon: z.boolean().default(false).meta({ public: true }) },
  userKeys,
  groupKeys: { class: labelSchema.optional() },
  toFarm({ printer, veyon, users, groups }, farm) {
    const classes = Object.entries(groups).flatMap(([group, { gid, class: name }]) =>
      name === undefined ? [] : [{ name, group, gid }],
    );
    const byKey = classesByKey(classes);
    return { printer, veyon, classes, users: farm.users.map((user) => withSchool(user, users[user.name], byKey)) };
  },
  check: (_, farm) => [...veyonErrors(farm.veyon, farm.profiles), ...classErrors(farm)],
  namedAddresses: ({ printer }) =>
    printer === undefined ? [] : [{ host: printer.split(/[/:]+/)[1] ?? '', role: 'the printer' }],
  templateValues: (farm) => ({
    ...(farm.printer !== undefined && { printer: farm.printer }),
    ...(farm.veyon && { veyon: veyonValues(farm) }),
  }),
  describeUser: ({ school: { className, alsoIn, teaches, schoolId, born, left } = {} }) => ({
    json: { class: className, alsoIn, teaches, schoolId, born, left },
    label: className,
    distinction: born ?? schoolId,
  }),
});

/** Adds the school's record and the groups of the user's classes, and closes a leaver's account. */
function withSchool(
  user: UserAccount,
  text: z.output<z.ZodObject<typeof userKeys>> | undefined,
  classes: ReadonlyMap<string, SchoolClass>,
): UserAccount {
  const { school_id: schoolId, born, class: className, also_in: alsoIn, teaches, left, undone } = text ?? {};
  if ((schoolId ?? born ?? className ?? alsoIn ?? teaches ?? left) === undefined) return user;
  const school = {
    schoolId,
    born,
    className,
    alsoIn,
    teaches,
    left,
    isUndone: left === undefined ? undefined : undone,
  };
  const groups = classesOfUser(school).flatMap((name) => classes.get(classKey(name))?.group ?? []);
  return {
    ...user,
    groups: [...new Set([...user.groups, ...groups])],
    school,
    asWritten: { groups: user.groups, locked: user.locked },
    ...(left !== undefined && { locked: true, hasLeft: true }),
  };
}
