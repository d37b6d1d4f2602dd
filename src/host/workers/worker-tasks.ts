// The tasks that a worker process or thread can run, and their outcome.
import type { FarmError } from '../../base/errors.ts';
import type { scanForConflicts } from '../../conflicts/scan/scan-task.ts';
import type { imageFaults } from '../../image-store/image-faults.ts';
import type { farmChangesReader } from '../../overlays/reading.ts';
import type { changePasswords } from '../../users/change-passwords.ts';
import type { makeHomes } from '../../users/make-homes.ts';

/** A feature adds its tasks by `declare module`. */
export interface WorkerTasks {
  readonly readFarmChanges: ReturnType<typeof farmChangesReader>;
  readonly imageFaults: typeof imageFaults;
  readonly scanForConflicts: typeof scanForConflicts;
  readonly changePasswords: typeof changePasswords;
  readonly makeHomes: typeof makeHomes;
  readonly replaceFile: (file: { readonly path: string; readonly text: string }) => void;
}

/** Functions that import a task, by its name. */
export type TaskLoaders = { readonly [Name in keyof WorkerTasks]?: () => Promise<WorkerTasks[Name]> };

export type WorkerOutcome<Result> =
  | { readonly kind: 'done'; readonly result: Result }
  | { readonly kind: 'refused'; readonly error: Pick<FarmError, 'code' | 'message' | 'hint'> };
