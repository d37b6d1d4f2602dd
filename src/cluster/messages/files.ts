// The header of a stream to the files of another node (docs/jobs/mfs.md).
// NFS calls follow on the stream, with the numbers that agent/mfs/remote-files.ts gives them.

import { flag } from '../../base/fields.ts';
import { shape } from './shapes.ts';

export const filesPurpose = 'mfs';

/** `away`: the caller is a job away from home, and the files are its root: such a job is not refused by `nomfs`. */
export const readFilesHeader = shape({ away: flag });
export type FilesHeader = ReturnType<typeof readFilesHeader>;
