// Copies a teacher's folder to the pupils of a class. What a pupil has already stays as it is, so it can be repeated.

import { unlessError } from '../../../base/errors.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import { lstatAt } from '../../../vfs/disk/descriptors.ts';
import { minChargedBytes } from '../../../vfs/disk/owner-usage.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import type { PupilReport, Report } from '../page/schemas.ts';
import { type Copied, copyEntries, makePath } from './copy-folder.ts';
import { HomeWriter, withStaging } from './home-writer.ts';
import { describePlan, type HandoutPlan, type HandoutRequest, planHandout } from './plan-handout.ts';
import type { QuotaCharges } from './quota-charges.ts';
import { pathDigest, type Receipt } from './receipts.ts';
import { failedReport, omissionTexts, pathTexts } from './report.ts';
import { below, type Entry, reasonOf, SourceFolder, totalBytes } from './source-folder.ts';
import { type HandoutFile, hasSameCopy } from './versions.ts';

export interface TransferOptions extends HandoutRequest {
  /** Receives what was added to each user's files, even if the transfer fails. */
  readonly charges: QuotaCharges;
}

interface Delivery extends TransferOptions, HandoutPlan {
  readonly pupil: UserAccount;
  readonly quotaRoom: number;
}

/** Throws as `planHandout`. A pupil's failure is in the report. */
export async function handOut(options: TransferOptions): Promise<Report> {
  const { lesson } = options;
  const plan = planHandout(options);
  const pupils: PupilReport[] = [];
  for (const pupil of lesson.pupils) {
    try {
      const quotaRoom = await lesson.quotaRoom(pupil);
      const target = [...lesson.handoutsPath(pupil), plan.name];
      pupils.push(await deliver({ ...options, ...plan, target, pupil, quotaRoom }));
    } catch (error) {
      pupils.push(failedReport(pupil.name, reasonOf(error)));
    }
  }
  return { ...describePlan(plan), pupils };
}

async function deliver(delivery: Delivery): Promise<PupilReport> {
  const { lesson, pupil, path, name, entries, target } = delivery;
  const missing = lesson.inHome(pupil, (home) =>
    entries.filter((entry) => isMissing(home, [...target, ...entry.path])),
  );
  const earlier = lesson.receipts.read(name)[pupil.uid];
  const given = earlier?.versions ?? {};
  const refusal = lesson.inHome(pupil, (home) => refusalOf(home, missing, delivery));
  if (refusal !== undefined) {
    if (earlier !== undefined && missing.length > 0)
      await lesson.receipts.write(name, pupil, { ...earlier, isComplete: false });
    return failedReport(pupil.name, refusal);
  }
  const at = earlier === undefined || missing.length > 0 ? Date.now() : earlier.at;
  const receipt = { source: pathDigest(path), at, versions: given, isComplete: false };
  // This receipt remains if the command is killed.
  if (missing.length > 0) await lesson.receipts.write(name, pupil, receipt);
  const copied = lesson.inHome(pupil, (home) => copyMissing(home, missing, delivery));
  const { received, kept, different } = checkFiles(copied, given, delivery);
  const hasAll = different.length === 0 && copied.leftOut.length === 0;
  const isReached = hasAll || copied.files.length > 0;
  if (isReached || earlier !== undefined)
    await lesson.receipts.write(name, pupil, {
      ...receipt,
      versions: { ...given, ...versionsOf(received) },
      isComplete: hasAll && delivery.leftOut.length === 0,
    });
  return {
    login: pupil.name,
    copied: copied.files.length,
    kept: kept.length,
    leftOut: omissionTexts(copied.leftOut),
    different: different.length > 0 ? pathTexts(different.map((file) => file.path)) : undefined,
    failed: isReached ? undefined : 'nothing was copied',
  };
}

/** Returns the reason if the pupil can get nothing. */
function refusalOf(home: number, missing: readonly Entry[], delivery: Delivery): string | undefined {
  const { lesson, files, leftOut, skipped, target, quotaRoom } = delivery;
  if (files.length === 0 && leftOut.length + skipped.length > 0) return 'every file of the folder is left out';
  const newParents = target.filter((_, depth) => isMissing(home, target.slice(0, depth + 1)));
  const needed = totalBytes(missing) + newParents.length * minChargedBytes;
  if (needed > quotaRoom) return 'the quota is full';
  return needed > lesson.diskRoom() ? "the server's disk is full" : undefined;
}

function copyMissing(home: number, missing: readonly Entry[], delivery: Delivery): Copied {
  const { lesson, pupil, path, target, maxBytes, quotaRoom, charges } = delivery;
  const { teacher } = lesson;
  const copy = (staging: number): Copied => {
    const writer = new HomeWriter(home, staging, pupil);
    try {
      makePath(home, writer, target);
      return lesson.inHome(teacher, (from) =>
        copyEntries({
          source: new SourceFolder(from, path, teacher.uid),
          entries: missing,
          writer,
          target,
          maxBytes: Math.min(maxBytes, quotaRoom),
          tooLarge: 'it has grown too large',
          keepsExecutable: true,
        }),
      );
    } finally {
      charges.add(pupil.uid, writer.addedBytes);
    }
  };
  return lesson.inHomes((top) => withStaging(top, copy));
}

/** A kept file is `different` unless it is the teacher's version, or the pupil got that version and has worked on it. */
function checkFiles(copied: Copied, given: Receipt['versions'], { lesson, pupil, target, files }: Delivery) {
  const added = new Set(copied.files.map(pathDigest));
  const failed = new Set(copied.leftOut.map(({ path }) => pathDigest(path)));
  const present = files.filter(({ key }) => !failed.has(key));
  const kept = present.filter(({ key }) => !added.has(key));
  const different = new Set(
    kept.filter((file) => given[file.key] !== file.version && !hasSameCopy(lesson, pupil, target, file)),
  );
  return { received: present.filter((file) => !different.has(file)), kept, different: [...different] };
}

function versionsOf(files: readonly HandoutFile[]): Receipt['versions'] {
  return Object.fromEntries(files.map(({ key, version }) => [key, version]));
}

/** A path whose parent is no directory is missing too, and the copy reports it. */
function isMissing(home: number, path: Components): boolean {
  return (
    unlessError(
      ['ENOENT', 'ENOTDIR'],
      () => below(home, path.slice(0, -1), (parent) => lstatAt(parent, path.at(-1) ?? '')) === undefined,
    ) ?? true
  );
}
