// Gives passwords to the new users of a plan, writes it to farm.yaml and prints the result.

import { hashPasswords } from '../../../base/crypt/crypt.ts';
import { printConfigDiff } from '../../../cli/dry-run.ts';
import { warnOfOverlayErrors } from '../../../cli/overlay-warnings.ts';
import { openProgress } from '../../../cli/progress.ts';
import { report } from '../../../cli/report.ts';
import { hashSecrets } from '../../../cli/users/hash-secrets.ts';
import { choosePassword, type PasswordOptions } from '../../../cli/users/password-choice.ts';
import {
  failIfUnprinted,
  printNextSteps,
  printNotice,
  printSlips,
  userJson,
  userLines,
  usersNamed,
} from '../../../cli/users/user-output.ts';
import { makePassword } from '../../../users/passwords.ts';
import type { Person, Secret } from '../../../users/person.ts';
import { someNames } from '../import/login-names.ts';
import type { UsersPlan } from '../import/plan-users.ts';
import type { Hashes, UserImport } from '../import/user-import.ts';
import { groupLimitNotes } from '../teaching.ts';
import { changeLines, changesJson, folderNotes, keepFolderNotes } from './plan-output.ts';

export interface WriteOptions extends PasswordOptions {
  readonly json?: boolean;
  /** The plan and its notes were shown for confirmation. */
  readonly isShown?: boolean;
}

export async function writeUsers(
  directory: string,
  userImport: UserImport,
  options: WriteOptions,
  listNotes: readonly string[] = [],
): Promise<void> {
  const { dryRun = false, isShown = false } = options;
  const { hashes, generated } = await passwordsOf(
    userImport.plan.added.map(({ person }) => person),
    options,
  );
  const edited = await userImport.write(hashes, dryRun, options.mustChange);
  const { farm, plan } = edited;
  const made = new Map<string, string>();
  for (const { person, entry } of plan.added) {
    const password = generated.get(person.place);
    if (password !== undefined) made.set(entry.name, password);
  }
  const users = usersNamed(
    farm,
    plan.added.map(({ entry }) => entry.name),
  );
  const notes = [...listNotes, ...plan.notes];
  const limits = groupLimitNotes([...users, ...usersNamed(farm, plan.known)]);
  failIfUnprinted([...made.keys()]);
  const added = users.map((user) => userJson(user, made.get(user.name)));
  report(
    options,
    { added, known: plan.known, ...changesJson(plan), notes: [...notes, ...limits], applied: !dryRun },
    () => {
      if (!isShown) printChanges(plan, notes, dryRun);
      for (const note of limits) printNotice(note);
      if (dryRun) return printConfigDiff(edited);
      if (!isShown) (made.size > 0 ? process.stderr : process.stdout).write(userLines(users));
      printSlips(farm, made);
      printNextSteps(farm, users);
    },
  );
  if (!dryRun) warnOfOverlayErrors(directory, edited);
}

function printChanges(plan: UsersPlan, notes: readonly string[], dryRun: boolean): void {
  for (const note of notes) printNotice(note);
  process.stderr.write(changeLines(plan));
  for (const note of [...folderNotes(plan), ...keepFolderNotes(plan, dryRun)]) printNotice(note);
  const changed = new Set(plan.changes.keys().map(({ name }) => name));
  const unchanged = plan.known.filter((name) => !changed.has(name));
  if (unchanged.length > 0) printNotice(`these users exist already, and are unchanged: ${someNames(unchanged)}`);
}

async function passwordsOf(
  people: readonly Person[],
  options: WriteOptions,
): Promise<{
  readonly hashes: Hashes;
  readonly generated: ReadonlyMap<Person['place'], string>;
}> {
  const generated = new Map<Person['place'], string>();
  const secrets: Secret[] = [];
  // A dry run only shows where a hash would be.
  const [hash] = options.dryRun === true ? await hashPasswords([makePassword()]) : [];
  const throwaway = hash === undefined ? undefined : ({ kind: 'hash', hash } as const);
  for (const person of people) {
    const { secret, made } =
      person.secret === undefined
        ? await choosePassword(person.login ?? '', options)
        : { secret: person.secret, made: undefined };
    if (made !== undefined) generated.set(person.place, made);
    secrets.push(secret.kind === 'plain' ? (throwaway ?? secret) : secret);
  }
  const progress = openProgress(process.stderr);
  const hashes = await hashSecrets(secrets, (done, total) => {
    // With --json, a program may be reading errors from standard error.
    if (process.stderr.isTTY || options.json !== true)
      progress.show(`hashing ${total} passwords`, undefined, done / total);
  }).finally(progress.close);
  return { hashes: new Map(people.map((person, index) => [person.place, hashes[index]])), generated };
}
