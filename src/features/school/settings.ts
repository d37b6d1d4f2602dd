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
import { allPrinters, type Printer, printerSchema, printersOf } from './printers.ts';
import { isTeacher } from './teaching.ts';
import { veyonErrors } from './veyon.ts';
import { veyonValues } from './veyon-values.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    readonly classes: readonly SchoolClass[];
    /** The printers of the rooms that have none of their own. */
    readonly printers: readonly Printer[];
    /** True if teachers see and lock the nodes' screens. */
    readonly veyon: boolean;
  }
  interface Room {
    /** Read this with `printersOf`. */
    readonly printers?: readonly Printer[];
  }
}

declare module '../../config/users/accounts.ts' {
  interface UserAccount {
    readonly school?: SchoolRecord;
    /** The values of farm.yaml, without what classes and `left` add to them. */
    readonly asWritten?: { readonly groups: readonly string[]; readonly locked: true | undefined };
  }
}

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
  roomKeys: { printer: printerSchema.optional() },
  userKeys,
  groupKeys: { class: labelSchema.optional() },
  toFarm({ printer: printers = [], veyon, users, groups }, farm) {
    const classes = Object.entries(groups).flatMap(([group, { gid, class: name }]) =>
      name === undefined ? [] : [{ name, group, gid }],
    );
    const byKey = classesByKey(classes);
    return { printers, veyon, classes, users: farm.users.map((user) => withSchool(user, users[user.name], byKey)) };
  },
  toRoom: ({ printer }) => (printer === undefined ? {} : { printers: printer }),
  check: (_, farm) => [...veyonErrors(farm.veyon, farm.profiles), ...classErrors(farm)],
  namedAddresses: (farm) =>
    allPrinters(farm).map(({ address }) => ({ host: address.split(/[/:]+/)[1] ?? '', role: 'the printer' })),
  templateValues(farm) {
    const teachers = farm.users.filter(isTeacher).map(({ name }) => name);
    const [first] = allPrinters(farm);
    const printers = farm.rooms.flatMap((room) => printersOf(farm, room).map((each) => ({ ...each, room: room.name })));
    return {
      ...(first !== undefined && { printer: first.address, printers }),
      ...(farm.veyon && { veyon: veyonValues(farm) }),
      teachers,
      ...(farm.tls !== undefined && teachers.length > 0 && { teachersPort: farm.tls.port }),
    };
  },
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
