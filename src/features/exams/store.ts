// Keeps the exams in state/exams.json.
import { join } from 'node:path';
import * as z from 'zod';
import { SharedRun } from '../../base/disk/shared-run.ts';
import { errorMessage, FarmError, unlessError, WireError } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { readJson } from '../../base/json/read.ts';
import { parser } from '../../base/json/schemas.ts';
import { shellWord } from '../../base/shell.ts';
import { stateDirectory } from '../../config/directory.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import { type Exam, examSchema } from './schemas.ts';

const readList = parser(() => z.array(examSchema));

const fileOf = (directory: string): string => join(stateDirectory(directory), 'exams.json');

/** Throws `FarmError` `exam.damaged`. */
export function readExams(directory: string): Exam[] {
  const file = fileOf(directory);
  try {
    return readJson(unlessError(['ENOENT'], () => readState(file)) ?? '[]', readList);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    const hint = `remove it, which ends all exams and keeps their homes: rm ${shellWord(file)}`;
    throw new FarmError('exam.damaged', `${file} is damaged (${error.message})`, hint, error);
  }
}

/** A class logs in at once, so the changes that arrive during one write share the next. */
export class ExamStore {
  private readonly writes: SharedRun;

  constructor(directory: string, exams: () => readonly Exam[]) {
    this.writes = new SharedRun(() =>
      runInWorker('replaceFile', { path: fileOf(directory), text: JSON.stringify(exams()) }),
    );
  }

  /** Throws `FarmError` `exam.unstored`. */
  async save(): Promise<void> {
    try {
      await this.writes.run();
    } catch (error) {
      const message = `the server cannot store the exams: ${errorMessage(error)}`;
      throw new FarmError('exam.unstored', message, 'an administrator must free some space', error);
    }
  }
}
