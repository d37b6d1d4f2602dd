// The school's keys in farm.yaml: a class is a group with a `class` name, to which pupils and teachers refer.
import * as z from 'zod';
import { didYouMean, type ValidationIssue } from '../../../base/validation-errors.ts';

export interface SchoolClass {
  /** As the school writes it: `7a`, `1º ESO A`. */
  readonly name: string;
  readonly group: string;
  readonly gid: number;
}

/** A user's data from the school's lists. Only the server has it. */
export interface SchoolRecord {
  /** The school's number or mail address for this person. */
  readonly schoolId?: string | undefined;
  /** Date of birth, such as 2014-05-31. */
  readonly born?: string | undefined;
  /** A pupil's class; a leaver's last one. */
  readonly className?: string | undefined;
  readonly teaches?: readonly string[] | undefined;
  /** The day on which the user left. The account is locked and its home archived. */
  readonly left?: string | undefined;
}

export const labelPattern = /^\P{Cc}{1,128}$/u;
const labelMessage = 'expected a text of at most 128 characters';
/** A class name or an id. YAML reads an unquoted 7 as a number. */
export const labelSchema = z.union([z.string().regex(labelPattern, labelMessage), z.int().transform(String)], {
  error: labelMessage,
});

/** Class names vary: one school system writes 07A where another writes 7a. */
export function classKey(name: string): string {
  return name.toLowerCase().replace(/^0+(?=\d)| /g, '');
}

/** Returns the classes by `classKey`, and adds an error for each name that two groups have. */
export function classesOf(
  groups: Readonly<Record<string, { readonly gid: number; readonly class?: string | undefined }>>,
  errors: ValidationIssue[],
): ReadonlyMap<string, SchoolClass> {
  const classes = new Map<string, SchoolClass>();
  for (const [group, { gid, class: name }] of Object.entries(groups)) {
    if (name === undefined) continue;
    const other = classes.get(classKey(name));
    if (other === undefined) classes.set(classKey(name), { name, group, gid });
    else errors.push({ path: ['groups', group, 'class'], message: `class ${name} is group ${other.group} already` });
  }
  return classes;
}

/** Returns the groups of a user's classes, and adds an error for each class that does not exist. */
export function classGroups(
  login: string,
  { className, teaches = [], left }: SchoolRecord,
  classes: ReadonlyMap<string, SchoolClass>,
  errors: ValidationIssue[],
): readonly string[] {
  if (left !== undefined) return [];
  return [...(className === undefined ? [] : [className]), ...teaches].flatMap((name) => {
    const found = classes.get(classKey(name));
    if (found !== undefined) return [found.group];
    const names = [...classes.values()].map((each) => each.name);
    errors.push({
      path: ['users', login, name === className ? 'class' : 'teaches'],
      message: `no group in \`groups\` has \`class: ${name}\`${didYouMean(name, names)}`,
    });
    return [];
  });
}
