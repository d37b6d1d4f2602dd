// Checks that a restored job has the files that it had. criu opens them by their paths, as root, and follows symbolic links.
// So a user who puts a link in the place of a file between dump and restore would get what the link leads to. The kernel shows where a path has really led.
import { readdirSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { FarmError } from '../../../base/errors.ts';
import { mappedFiles } from './look.ts';
import { entriesOf, messageAt } from './protobuf.ts';

/** The fields `reg` of criu's file_entry, and `name` of its reg_file_entry. */
const [fileField, nameField] = [3, 6];

/** Paths that criu makes anew, so that no image has them: removed files, and the job's own devices and terminals. */
const madeAnew = / \(deleted\)$|\/\.nfs[0-9a-f]{16,}$|^\/dev\/(?:pts\/\w+|ptmx|tty)$/;

/** Throws `FarmError` `job.unrestorable` if one of these frozen processes has a file that the images in `directory` do not name. */
export async function checkSameFiles(directory: string, pids: readonly number[]): Promise<void> {
  const entries = entriesOf(await readFile(join(directory, 'files.img')));
  const names = new Set(
    entries.flatMap((entry) =>
      messageAt(entry, fileField).flatMap(([field, name]) => (field === nameField && Buffer.isBuffer(name) ? [name.toString('latin1')] : [])),
    ),
  );
  for (const pid of pids) {
    const links = ['cwd', 'exe', ...readdirSync(`/proc/${pid}/fd`).map((fd) => `fd/${fd}`)].map((name) => readlinkSync(`/proc/${pid}/${name}`, 'latin1'));
    const paths = [...links, ...mappedFiles(await readFile(`/proc/${pid}/maps`, 'latin1'))];
    if (paths.some((path) => path.startsWith('/') && !names.has(path) && !madeAnew.test(path)))
      throw new FarmError(
        'job.unrestorable',
        'the path of one of its files leads to another file now',
        'put no link in the place of a file that a job has open',
      );
  }
}
