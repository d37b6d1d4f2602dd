// farm user import.
import { basename } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { Command, Option } from 'commander';
import { FarmError } from '../../../base/errors.ts';
import { readFileArgument } from '../../../base/files/read-input.ts';
import { dryRunOption } from '../../../cli/dry-run.ts';
import { commandWithEncoding, encodingOption } from '../../../cli/encoding-option.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { promptLine, promptYesNo } from '../../../cli/prompt.ts';
import { mustChangeOption } from '../../../cli/users/password-choice.ts';
import { groupsOption } from '../../../cli/users/user-add.ts';
import { jsonOption, printNotice } from '../../../cli/users/user-output.ts';
import type { Person } from '../../../users/person.ts';
import { roles } from '../import/plan-roles.ts';
import type { UsersPlan } from '../import/plan-users.ts';
import { type Answers, newPerson, type Question, UnsureError } from '../import/questions.ts';
import { type ImportSettings, UserImport } from '../import/user-import.ts';
import { parseChosenColumns } from '../lists/columns.ts';
import { type UserList, type UserListFormat, userListFormats } from '../lists/people.ts';
import type { ListFile } from '../lists/read-list.ts';
import { printYear } from './plan-output.ts';
import { today } from './today.ts';
import { type WriteOptions, writeUsers } from './write-users.ts';

interface ImportOptions extends WriteOptions {
  readonly format?: UserListFormat;
  readonly shadow?: string;
  readonly groups?: readonly string[];
  readonly class?: string;
  readonly columns?: string;
  readonly encoding?: string;
  readonly match?: readonly string[];
  readonly role?: readonly string[];
  readonly keepFolder?: readonly string[];
  readonly force?: boolean;
  readonly newYear?: boolean;
  readonly yes?: boolean;
}

const largeListLength = 10_000;

const repeatable = (flags: string, description: string): Option =>
  new Option(flags, `${description}; repeatable`).argParser((text, earlier: readonly string[] = []) => [
    ...earlier,
    text,
  ]);

export function userImport(): Command {
  return new Command('import')
    .description('import users from a CSV class list, passwd file or LDIF, and print password slips')
    .argument('<file>', 'file to import, or - for standard input')
    .addOption(new Option('--format <format>', 'input format (default: autodetect)').choices(userListFormats))
    .option(...encodingOption)
    .option('--columns <columns>', 'columns by heading or number, e.g. given=Fornavn,family=2 (default: autodetect)')
    .option('--class <name>', 'class of the pupils for whom the list names none')
    .addOption(repeatable('--match <line=login>', `say which user a line means, or "${newPerson}"`))
    .addOption(repeatable('--role <line=role>', 'say whether a line means a "pupil" or a "teacher"'))
    .addOption(repeatable('--keep-folder <class>', 'leave this class its folder, even if it gets other pupils'))
    .option('--new-year', "the list has all of next year's pupils: close the others, and renew the class folders")
    .option('--yes', 'do not ask for confirmation')
    .option('--force', 'import a list even if it closes most accounts, or leaves a pupil behind without a class')
    .option('--shadow <file>', 'keep existing passwords from this shadow file')
    .addOption(groupsOption())
    .option('--no-password', 'do not generate passwords for users who have none')
    .addOption(mustChangeOption())
    .option(...dryRunOption)
    .option(...jsonOption)
    .action((file: string, options: ImportOptions, command: Command) =>
      runImport(farmDirectory(command), file, options),
    );
}

async function runImport(directory: string, file: string, options: ImportOptions): Promise<void> {
  const { dryRun = false, json = false, yes = false } = options;
  const { people, notes, source } = await readPeople(file, options);
  // V8 lets the heap grow to four times what is in use before it collects garbage.
  if (people.length > largeListLength) setFlagsFromString('--heap-growing-percent=50');
  const canAsk = process.stdin.isTTY === true && file !== '-' && !json;
  const answers = {
    match: parseAnswers(source, 'match', options.match),
    role: parseAnswers(source, 'role', options.role),
  };
  const plan = (newYear: string | undefined): Promise<UserImport> =>
    planAsking(directory, people, { source, answers, newYear, keepFolders: options.keepFolder }, canAsk);
  let isNewYear = options.newYear === true;
  let planned = await plan(isNewYear ? today() : undefined);
  if (!isNewYear && canAsk && !yes && seemsNextYear(planned.plan)) {
    printNotice(`${source} seems to be next year's list; to import it without closing accounts, add --yes`);
    isNewYear = true;
    planned = await plan(today());
  }
  const needsConfirmation = isNewYear && planned.plan.added.length + planned.plan.changes.size > 0;
  if (needsConfirmation && !json) printYear(planned.plan, notes);
  const isPreview = dryRun || (needsConfirmation && !yes && !canAsk);
  await confirmRisks(planned.plan, { json, yes, canAsk, isForced: isPreview || options.force === true });
  if (needsConfirmation && !json && dryRun) return;
  const isConfirmed =
    !needsConfirmation || dryRun || yes || (canAsk && (await promptYesNo('Start the new year?', process.stderr)));
  if (!isConfirmed) {
    process.exitCode = 1;
    if (!json) return printNotice('nothing was changed; --new-year --yes starts the new year without asking');
  }
  const writing = { ...options, makePassword: true, dryRun: dryRun || !isConfirmed, isShown: needsConfirmation };
  await writeUsers(directory, planned, writing, notes);
}

/** Scripts pass --yes every year, so it does not cover an incomplete list. Throws `users.risky`. */
async function confirmRisks(
  { risks, needsForce }: UsersPlan,
  { json, yes, canAsk, isForced }: Readonly<Record<'json' | 'yes' | 'canAsk' | 'isForced', boolean>>,
): Promise<void> {
  if (risks.length === 0) return;
  const isWaived = isForced || (!needsForce && (yes || !canAsk));
  if (!json && (isWaived || canAsk)) for (const risk of risks) printNotice(risk);
  if (isWaived || (canAsk && (await promptYesNo('Is that intended?', process.stderr)))) return;
  throw new FarmError(
    'users.risky',
    risks.join('\n'),
    'nothing was changed; correct the list, or add --force if this is intended',
  );
}

async function readPeople(file: string, options: ImportOptions): Promise<UserList & { readonly source: string }> {
  const { readUserList } = await import('../lists/read-list.ts');
  const { format, encoding, shadow, columns, groups } = options;
  const list = readListFile(file);
  const { people, notes } = readUserList(list, {
    format,
    encoding,
    commandWith: commandWithEncoding,
    className: options.class,
    today: today(),
    shadow: shadow === undefined ? undefined : readListFile(shadow),
    columns: columns === undefined ? undefined : parseChosenColumns(columns),
  });
  if (options.newYear === true && people.every(({ school }) => school?.className === undefined)) {
    const hint = 'name their column with --columns class=HEADING; nothing was changed';
    throw new FarmError('import.invalid', `${list.source} has no classes, which a new year needs`, hint);
  }
  const withGroups = (person: Person): Person =>
    groups === undefined ? person : { ...person, groups: [...(person.groups ?? []), ...groups] };
  return { people: people.map(withGroups), notes, source: list.source };
}

/** Returns true if the list has most of the school's pupils, and most of those in another class. */
function seemsNextYear({ known, absent, changes }: UsersPlan): boolean {
  const moved = [...changes].filter(([{ school }, change]) => school?.className !== undefined && 'class' in change);
  return moved.length > 1 && 2 * moved.length > known.length && known.length >= absent.length;
}

function readListFile(file: string): ListFile {
  return { source: file === '-' ? 'standard input' : basename(file), bytes: readFileArgument(file) };
}

const answerForms = {
  match: { form: 'LINE=LOGIN', examples: ['lmeier', newPerson] },
  role: { form: 'LINE=ROLE', examples: roles },
};

/** Returns the values of `--match` or `--role` by place. */
function parseAnswers(source: string, option: Question['option'], texts: readonly string[] = []): Map<string, string> {
  const { form, examples } = answerForms[option];
  return new Map(
    texts.map((text) => {
      const [, line, answer] = /^(\d+)=([\w.-]+)$/.exec(text) ?? [];
      if (answer !== undefined && (option === 'match' || roles.includes(answer))) return [`${source}:${line}`, answer];
      const hint = `for example: ${examples.map((example) => `--${option} 5=${example}`).join(', or ')}`;
      throw new FarmError('usage', `--${option} ${JSON.stringify(text)} is not ${form}`, hint);
    }),
  );
}

/** Plans the import, asking about the people who may have an account already, or may teach. Adds to the answers. */
async function planAsking(
  directory: string,
  people: readonly Person[],
  settings: ImportSettings & { readonly answers: Answers },
  canAsk: boolean,
): Promise<UserImport> {
  // Each round answers at least one line of the list.
  for (;;) {
    try {
      return new UserImport(directory, people, settings);
    } catch (error) {
      if (!canAsk || !(error instanceof UnsureError)) throw error;
      for (const question of error.questions) {
        const answer = await ask(question, settings.answers);
        if (answer === undefined) throw error;
        settings.answers[question.option].set(question.place, answer);
      }
    }
  }
}

/** Returns undefined for an empty answer. */
async function ask({ option, text, choices: all }: Question, answers: Answers): Promise<string | undefined> {
  const taken = new Set(option === 'match' ? answers.match.values() : []);
  const choices = all.filter((choice) => choice === newPerson || !taken.has(choice));
  if (choices.length === 1) return newPerson;
  printNotice(text);
  for (;;) {
    const answer = await promptLine(`Type ${choices.join(' or ')}:`, process.stderr);
    if (answer === '') return undefined;
    if (choices.includes(answer)) return answer;
  }
}
