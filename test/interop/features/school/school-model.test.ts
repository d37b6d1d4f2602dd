// Runs random sequences of imports, undos, removals and restores against a model with three rules: nobody can read what
// was never theirs, no file is lost, and an undo restores the state before. FARM_SEED and FARM_RUNS choose others.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import type { UserAccount } from '../../../../src/config/users/accounts.ts';
import { isLong } from '../../../support/long-form.ts';
import { SchoolFarm } from '../../../support/school-farm.ts';

/** Pupils start school in cohorts of four, and stay for three years. All cohorts have the same first names. */
const firstNames = ['Ada', 'Ben', 'Cleo', 'Dan'];
const grades = [7, 8, 9];
const idOf = (cohort: number, seat: number): number => 100 + 10 * cohort + seat;
const familyOf = (cohort: number): string => `M${String.fromCharCode(97 + cohort).repeat(3)}`;
/** The model knows people by their names, so an account that goes to another child shows as a leak. */
const personOf = ({ fullName = '' }: UserAccount): string => fullName;
const cohortOf = (user: UserAccount): string => personOf(user).split(' ')[1] ?? '';

const importStep = fc.record({
  kind: fc.constant('import' as const),
  yearsLater: fc.constantFrom(0, 0, 1, 1, -1),
  listed: fc.oneof(fc.constant(grades), fc.subarray(grades, { minLength: 1 })),
  suffix: fc.constantFrom('a', 'a', 'a', ' Blue'),
  options: fc.constantFrom('', '', '--new-year --yes', '--new-year --yes --force'),
  slip: fc.constantFrom('none', 'none', 'repeated', 'mistyped', 'cut before the write', 'cut after the write'),
});
const otherStep = fc.record({
  kind: fc.constantFrom(...(['undo', 'undo', 'undo-year', 'remove', 'back up', 'restore', 'old farm.yaml'] as const)),
  pick: fc.nat(20),
});
type ValueOf<Source> = Source extends fc.Arbitrary<infer Value> ? Value : never;
type ImportStep = ValueOf<typeof importStep>;

interface AccountState {
  readonly uid: number;
  readonly account: string;
  readonly readable: readonly string[];
}

interface Model {
  year: number;
  /** The people or cohorts who may read each file, by its text. */
  readonly files: Map<string, readonly string[]>;
  /** The state before each import in force; undefined once an older farm.yaml has undone a part of it. */
  imports: { readonly isNewYear: boolean; readonly before: readonly AccountState[] | undefined }[];
  readonly people: Map<number, string>;
  /** The cohorts that first used each class folder, by gid. It stays theirs while they are in another class. */
  readonly founders: Map<number, readonly string[]>;
  state: readonly AccountState[];
}

class Run {
  private readonly school: SchoolFarm;
  private model: Model = { year: 0, files: new Map(), imports: [], people: new Map(), founders: new Map(), state: [] };
  private backup: Model | undefined;
  private readonly configs: string[] = [];

  constructor(school: SchoolFarm) {
    this.school = school;
  }

  async step(step: ImportStep | ValueOf<typeof otherStep>): Promise<void> {
    if (step.kind === 'import') await this.import(step);
    else if (step.kind === 'undo' || step.kind === 'undo-year') await this.undo(step.kind);
    else if (step.kind === 'remove') await this.remove(step.pick);
    else if (step.kind === 'old farm.yaml') await this.restoreConfig(step.pick);
    else if (step.kind === 'back up' || this.backup === undefined) this.backUp();
    else await this.restore(this.backup);
    this.configs.push(this.config());
    this.writeFiles();
    this.checkFiles();
  }

  private async import({ yearsLater, listed, suffix, options, slip }: ImportStep): Promise<void> {
    const { school, model } = this;
    model.year = Math.max(0, model.year + yearsLater);
    const rows = listed.flatMap((grade) => {
      const cohort = model.year + 9 - grade;
      // Beside two cohorts, a third can be as few as the new pupils whom a class lets into its folder.
      const others = this.pupils().filter(({ school: record }) => record?.className === `${grade}${suffix}`);
      if (new Set([...others.map(cohortOf), familyOf(cohort)]).size > 2) return [];
      // Parallel classes that merge share a folder on purpose.
      const parallel = `${grade}${suffix === 'a' ? ' Blue' : 'a'}`;
      const merges = this.pupils().some(
        (user) => cohortOf(user) === familyOf(cohort) && user.school?.className === parallel,
      );
      if (merges && others.length > 0) return [];
      return firstNames.map((name, seat) => `${idOf(cohort, seat)},${name} ${familyOf(cohort)},${grade}${suffix}`);
    });
    // The id is that of the pupil with the same first name in a neighbouring cohort.
    if (slip === 'mistyped' && rows[1] !== undefined)
      rows[1] = rows[1].replace(/\d+/, (id) => String(Number(id) + (yearsLater === 1 ? -10 : 10)));
    const words = options.split(' ').filter(Boolean);
    const before = this.config();
    const obstacle = school.path('farm.yaml.new');
    const rosters = school.path('state/accounts/folders.json');
    const formerRosters = slip === 'cut after the write' ? readFileSync(rosters) : undefined;
    if (slip === 'cut before the write') mkdirSync(obstacle);
    const { status, stderr } = await school.import(rows, ...words);
    rmSync(obstacle, { recursive: true, force: true });
    if (status !== 0) {
      expect(stderr).toMatch(/or new\?|would close|farm\.yaml\.new|no person/);
      expect(this.config()).toBe(before);
    }
    const after = this.config();
    if (after === before) return;
    model.imports.push({ isNewYear: words.length > 0, before: model.state });
    if (formerRosters !== undefined) {
      const log = school.path('state/accounts/imports');
      const last = Math.max(...readdirSync(log).map((name) => Number.parseInt(name, 10)));
      renameSync(join(log, `${last}.done.json`), join(log, `${last}.pending.json`));
      writeFileSync(rosters, formerRosters);
    }
    if (slip === 'repeated') {
      await school.import(rows, ...words);
      expect(this.config(), 'a repeated import changes nothing').toBe(after);
    }
  }

  private async undo(command: string): Promise<void> {
    const { imports } = this.model;
    const index = imports.findLastIndex(({ isNewYear }) => command === 'undo' || isNewYear);
    const { status, stderr } = await this.school.run('user', command);
    if (status !== 0) expect(stderr).toContain('to undo');
    const before = index < 0 ? undefined : imports.splice(index)[0]?.before;
    if (before === undefined) return;
    const expected = before
      .filter(({ uid }) => this.school.farm.users.some((user) => user.uid === uid))
      .map((state) => ({ ...state, readable: expect.arrayContaining([...state.readable]) }));
    expect(this.observe(), 'an undo restores the state before').toEqual(expected);
  }

  /** The home leaves the farm too, as when an administrator tidies up. The pupil's files in class folders stay. */
  private async remove(pick: number): Promise<void> {
    const candidates = this.pupils().filter((user) => personOf(user).startsWith('Dan'));
    const user = candidates[pick % candidates.length];
    if (user === undefined) return;
    expect((await this.school.run('user', 'remove', user.name)).status).toBe(0);
    renameSync(this.school.path(`shared${user.home}`), this.school.path(`shared/tidied-${this.configs.length}`));
  }

  private async restoreConfig(pick: number): Promise<void> {
    writeFileSync(this.school.path('farm.yaml'), this.configs[pick % this.configs.length] ?? '');
    this.model.imports = this.model.imports.map((each) => ({ ...each, before: undefined }));
    await this.school.settle();
  }

  private backUp(): void {
    replaceTree(this.school.directory, join(this.school.top, 'backup'));
    this.backup = structuredClone(this.model);
  }

  private async restore(backup: Model): Promise<void> {
    replaceTree(join(this.school.top, 'backup'), this.school.directory);
    this.model = structuredClone(backup);
    this.configs.fill(this.config());
    await this.school.settle();
  }

  /** A new pupil writes a file at home and a private one in the class folder. Each class writes one for all. */
  private writeFiles(): void {
    const { files, people, founders } = this.model;
    const file = (folder: string, readers: readonly string[]): string => {
      const text = `file-${files.size}`;
      files.set(text, readers);
      return `echo ${text} >${folder}/${text}`;
    };
    const pupils = this.pupils();
    for (const user of pupils) {
      const folder = `classes/${user.groups[0]}`;
      const members = pupils.filter(({ groups }) => groups[0] === user.groups[0]);
      const { gid } = statSync(this.school.path(`shared/home/${folder}`));
      const first = founders.get(gid) ?? members.map(cohortOf);
      founders.set(gid, first);
      const lines = members[0] === user ? [file(folder, [...first, ...members.map(cohortOf)])] : [];
      if (!people.has(user.uid)) {
        people.set(user.uid, personOf(user));
        lines.push(file(user.name, [personOf(user)]), 'umask 077', file(folder, [personOf(user)]));
      }
      if (lines.length > 0) this.school.as(user.name, lines.join(';'));
    }
  }

  private checkFiles(): void {
    const { files } = this.model;
    this.model.state = this.observe();
    for (const [index, user] of this.pupils().entries()) {
      const isTheirs = (text: string) =>
        files.get(text)?.some((reader) => [personOf(user), cohortOf(user)].includes(reader));
      const foreign = this.model.state[index]?.readable.filter((text) => !isTheirs(text));
      expect(foreign, `${user.name} reads only what is theirs`).toEqual([]);
    }
    const { stdout } = spawnSync('grep', ['-rh', '.', this.school.path('shared')], { encoding: 'utf8' });
    expect(stdout.split('\n').slice(0, -1).sort(), 'no file is lost').toEqual([...files.keys()].sort());
  }

  private observe(): readonly AccountState[] {
    return this.pupils().map((user) => ({
      uid: user.uid,
      account: JSON.stringify(user),
      readable: this.school.readable(user.name),
    }));
  }

  private pupils(): readonly UserAccount[] {
    return this.school.farm.users.filter(({ locked }) => !locked);
  }

  private config(): string {
    return readFileSync(this.school.path('farm.yaml'), 'utf8');
  }
}

function replaceTree(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  execFileSync('cp', ['--archive', from, to]);
}

const firstList: ImportStep = { kind: 'import', yearsLater: 0, listed: grades, suffix: 'a', options: '', slip: 'none' };
const numRuns = Number(process.env['FARM_RUNS'] ?? (isLong ? 200 : 3));

it('no sequence of slips shows a file to a stranger, loses one, or spoils an undo', {
  timeout: numRuns * 60_000,
}, async () => {
  const step = fc.oneof({ arbitrary: importStep, weight: 3 }, { arbitrary: otherStep, weight: 2 });
  const property = fc.property(fc.array(step, { minLength: 10, maxLength: 14 }), async (steps) => {
    const school = await SchoolFarm.create();
    try {
      const run = new Run(school);
      for (const [index, each] of [firstList, ...steps].entries()) {
        await run.step(each).catch((cause: unknown) => {
          throw new Error(`step ${index} breaks a rule`, { cause });
        });
      }
    } finally {
      school.remove();
    }
  });
  await fc.assert(property, { numRuns, endOnFailure: true });
});
