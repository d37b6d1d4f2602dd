// Writes the memory of a stopped QEMU machine to a file, and fills a machine from such a file (QEMU's migration, docs/devel/migration).
// The bytes go through a FIFO to a zstd(1) of ours, because QEMU does not tell whether a program that it started has succeeded.
import { rmSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { FarmError, sentence } from '../base/errors.ts';
import { run } from '../base/processes.ts';
import { quoted } from '../base/shell.ts';
import type { Qmp } from './qmp.ts';

const versionSchema = z.object({ qemu: z.object({ major: z.number(), minor: z.number() }) });
const migrationSchema = z.object({ status: z.string().optional() });
const statusSchema = z.object({ status: z.string() });

/** Pause between two questions how far QEMU is, in milliseconds. */
const lookInterval = 20;

/** Returns QEMU's version without its last number. All QEMUs of one such version make the same board, so they can read one another's files. */
export async function qemuVersion(qmp: Qmp): Promise<string> {
  const { qemu } = versionSchema.parse(await qmp.execute('query-version'));
  return `${qemu.major}.${qemu.minor}`;
}

/** Writes everything that a stopped machine has in its memory and its devices to `file`. `fifo` is a free path. Throws `lab.save` with zstd's or QEMU's reason. */
export async function writeMemory(qmp: Qmp, file: string, fifo: string): Promise<void> {
  try {
    await through(fifo, /* sh */ 'exec zstd --quiet --force -1 < "$0" > "$1"', file, async () => {
      await qmp.execute('migrate', { uri: `exec:exec cat > ${quoted(fifo)}` });
      for (;;) {
        const { status } = migrationSchema.parse(await qmp.execute('query-migrate'));
        if (status === 'completed') return;
        if (status === 'failed' || status === 'cancelled') throw new Error('QEMU broke off');
        await delay(lookInterval);
      }
    });
  } catch (error) {
    throw new FarmError('lab.save', `${file} cannot be written: ${sentence(error)}`, 'save the lab on a disk with more room: df shows it', error);
  }
}

/** Fills a machine that was started with `-incoming defer`, and leaves it stopped. Throws `lab.memory` if the file is missing or damaged; QEMU has ended then. */
export async function readMemory(qmp: Qmp, file: string, fifo: string): Promise<void> {
  try {
    await through(fifo, /* sh */ 'exec zstd --quiet --decompress --stdout "$1" > "$0"', file, async () => {
      await qmp.execute('migrate-incoming', { uri: `exec:exec cat < ${quoted(fifo)}` });
      while (statusSchema.parse(await qmp.execute('query-status')).status === 'inmigrate') await delay(lookInterval);
    });
  } catch (error) {
    throw new FarmError('lab.memory', `${file} cannot be read: ${sentence(error)}`, 'the file is damaged: save the lab again', error);
  }
}

/** Runs `script` with the paths of a new FIFO and of `file`, and `migrate`, which makes QEMU open the other end. Throws the error of the script, or else of `migrate`. */
async function through(fifo: string, script: string, file: string, migrate: () => Promise<void>): Promise<void> {
  await run('mkfifo', ['--mode=600', fifo]);
  const stuck = new AbortController();
  const packing = run('sh', ['-c', script, fifo, file], { signal: stuck.signal });
  try {
    const [packed, migrated] = await Promise.allSettled([
      packing,
      migrate().catch((error: unknown) => {
        stuck.abort(error); // perhaps nobody opens the FIFO's other end
        throw error;
      }),
    ]);
    for (const end of [packed, migrated]) if (end.status === 'rejected') throw end.reason;
  } finally {
    rmSync(fifo, { force: true });
  }
}
