// A teacher with one of her classes: their homes in the shared /home, and the room that is left in them.

import { existsSync, fstatSync, statfsSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, systemCode } from '../../../base/errors.ts';
import type { Language } from '../../../base/language.ts';
import { sharedDirectory } from '../../../config/directory.ts';
import type { Farm } from '../../../config/farm.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import { farmLanguage } from '../../../overlays/image-language.ts';
import { userQuotas } from '../../../roots/user-quotas.ts';
import { inSharedPath } from '../../../users/directory-fds.ts';
import { homesPath } from '../../../users/homes.ts';
import { fdPath } from '../../../vfs/disk/descriptors.ts';
import { countUsage } from '../../../vfs/disk/owner-usage.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import { classesName, classKey, type SchoolClass } from '../classes.ts';
import { sharesHomes } from '../homes.ts';
import { classNamed, pupilsByClass, teaches } from '../teaching.ts';
import { collectedNames, folderInHome, handoutsNames } from './folder-names.ts';
import { Receipts } from './receipts.ts';
import { below, reasonOf } from './source-folder.ts';

export class Lesson {
  readonly teacher: UserAccount;
  readonly schoolClass: SchoolClass;
  readonly pupils: readonly UserAccount[];
  readonly receipts: Receipts;
  private readonly farm: Farm;
  private readonly language: Language;
  private classFolderUsage: Promise<ReadonlyMap<number, number>> | undefined;

  /** Throws `FarmError` `users.no-class`, `users.not-teacher`, `handout.no-home`. */
  constructor(farm: Farm, login: string, className: string) {
    this.farm = farm;
    this.language = farmLanguage(farm);
    this.schoolClass = classNamed(farm, className);
    const teacher = farm.users.find(({ name }) => name === login);
    if (teacher === undefined || !teaches(teacher, className))
      throw new FarmError(
        'users.not-teacher',
        `${login} does not teach ${this.schoolClass.name}`,
        'farm user classes shows who does, and farm user teach changes it',
      );
    this.teacher = teacher;
    this.receipts = new Receipts(farm.directory, teacher);
    this.pupils = pupilsByClass(farm.users).get(classKey(className)) ?? [];
    if (!sharesHomes(farm))
      throw new FarmError('handout.no-home', 'no profile shares /home', 'write `shared: [/home]` in farm.yaml');
    this.inHome(teacher, () => undefined);
  }

  inHomes<Result>(act: (top: number) => Result): Result {
    return inSharedPath(this.farm.directory, homesPath, act);
  }

  /** Throws `FarmError` `handout.no-home`. */
  inHome<Result>(user: UserAccount, act: (home: number) => Result): Result {
    let isOpen = false;
    try {
      return this.inHomes((top) =>
        below(top, homeComponents(user), (home) => {
          if (fstatSync(home).uid !== user.uid) throw noHome(user, 'belongs to somebody else');
          isOpen = true;
          return act(home);
        }),
      );
    } catch (error) {
      if (isOpen || error instanceof FarmError) throw error;
      throw noHome(user, systemCode(error) === 'ENOENT' ? 'does not exist yet' : `is unusable: ${reasonOf(error)}`);
    }
  }

  /** Returns the teacher's folder in a pupil's home, which need not exist. Throws `FarmError` `handout.no-home`. */
  handoutsPath(pupil: UserAccount): Components {
    return this.inHome(pupil, (home) => folderInHome(home, handoutsNames, this.language, this.teacher.name));
  }

  /** Returns the `handoutsPath` that most pupils have, for a message about the whole class. */
  usualHandoutsPath(): Components {
    const paths = this.pupils.flatMap((pupil) => unlessHomeless(() => [this.handoutsPath(pupil)]) ?? []);
    const [most] = [...Map.groupBy(paths, ([name]) => name).values()].sort((a, b) => b.length - a.length);
    return most?.[0] ?? [handoutsNames[this.language], this.teacher.name];
  }

  /** Returns the class's folder in the teacher's home, which need not exist. */
  collectedPath(): Components {
    return this.inHome(this.teacher, (home) =>
      folderInHome(home, collectedNames, this.language, this.schoolClass.group),
    );
  }

  /** Returns the bytes that may still be written to the disk. */
  diskRoom(): number {
    const { bsize, bavail } = this.inHomes((top) => statfsSync(fdPath(top)));
    return Math.max(0, bsize * bavail - this.farm.reserve);
  }

  /**
   * Returns what is left of a user's quota. Counts the home and the class folders, since the homes of a whole school
   * would take minutes. Throws `FarmError` `handout.no-home`, `quota.uncounted`.
   */
  async quotaRoom(user: UserAccount): Promise<number> {
    const quota = userQuotas({ users: [user], userQuota: this.farm.userQuota }).get(user.uid);
    if (quota === undefined) return Number.POSITIVE_INFINITY;
    this.inHome(user, () => undefined);
    const homes = sharedDirectory(this.farm.directory, homesPath);
    const classes = join(homes, classesName);
    this.classFolderUsage ??= existsSync(classes) ? countUsage(classes) : Promise.resolve(new Map());
    const counts = [await this.classFolderUsage, await countUsage(join(homes, ...homeComponents(user)))];
    const used = counts.reduce((sum, count) => sum + (count.get(user.uid) ?? 0), 0);
    return Math.max(0, quota - used);
  }

  /** Removes the teacher's home from the start of a path. */
  relativePath(given: string): string {
    const { home } = this.teacher;
    return given.startsWith(`${home}/`) ? given.slice(home.length + 1) : given;
  }

  /** Splits a path in the teacher's home, relative or as nodes see it. Throws `FarmError` `handout.folder`. */
  folderPath(given: string): Components {
    const { home } = this.teacher;
    const relative = this.relativePath(given);
    const names = Buffer.from(relative)
      .toString('latin1')
      .split('/')
      .filter((name) => name !== '' && name !== '.');
    if (names.length > 0 && !relative.startsWith('/') && !names.includes('..')) return names;
    throw new FarmError(
      'handout.folder',
      `${given} is not a folder in ${home}`,
      'name one such as Documents/fractions',
    );
  }
}

/** Returns undefined if `act` finds a user's home unusable. */
export function unlessHomeless<Result>(act: () => Result): Result | undefined {
  try {
    return act();
  } catch (error) {
    if (error instanceof FarmError && error.code === 'handout.no-home') return undefined;
    throw error;
  }
}

function homeComponents(user: UserAccount): Components {
  if (!user.home.startsWith(`${homesPath}/`)) throw noHome(user, `is not in ${homesPath}`);
  return user.home.split('/').slice(2);
}

function noHome({ name }: UserAccount, reason: string): FarmError {
  const hint = 'farm serve creates the homes; farm doctor shows what is missing';
  return new FarmError('handout.no-home', `the home of ${name} ${reason}`, hint);
}
