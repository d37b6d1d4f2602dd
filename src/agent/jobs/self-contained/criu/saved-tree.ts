// The checkpoint of an ordinary job is a process tree without namespaces. It is restored inside a new self-contained
// job, where its pids are free. Its standard streams are the pipes 1, 2 and 3 of the images.
import { open, readFile, writeFile } from 'node:fs/promises';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { errorMessage, ignoreGone } from '../../../../base/errors.ts';
import { readJson } from '../../../../base/json/read.ts';
import { integer, listOf, object, objectParser, text } from '../../../../base/json/schemas.ts';
import { perlProgram } from '../../../../base/perl/perl.ts';
import { shellProgram } from '../../../../base/shell.ts';
import type { JobSpec } from '../../../../cluster/messages/job-spec.ts';
import { innerPidOf } from '../../proc/processes.ts';
import { commonCriuOptions, createMountPoints } from './criu.ts';
import { criuError, findRootError } from './criu-log.ts';
import { wrapperArgs } from './init.ts';
import { type EnginePaths, type JobSlot, mountSources } from './job-resources.ts';
import { launch } from './launch.ts';
import type { PipeEnds } from './pipe-holder.ts';
import { checkSameFiles } from './same-files.ts';
import restoreMain from './scripts/job-restore-main.sh' with { type: 'text' };
import restoreProgram from './scripts/job-restore-tree.pl' with { type: 'text' };

const recordName = 'tree.json';
const readRecord = objectParser(() => ({
  /** The first process comes first. */
  pids: listOf(2 ** 22, integer),
  /** The terminal's modes as from `stty -g`, or empty. */
  modes: text,
  /** In seconds. */
  clocks: object({ monotonic: integer, boottime: integer }),
}));
type SavedTree = ReturnType<typeof readRecord> & { readonly directory: string };

const readClocks = () => ({
  monotonic: Number(process.hrtime.bigint() / 1_000_000_000n),
  boottime: Math.floor(uptime()),
});

export function writeSavedTree({ directory, ...tree }: Omit<SavedTree, 'clocks'>): Promise<void> {
  return writeFile(join(directory, recordName), JSON.stringify({ ...tree, clocks: readClocks() }), { mode: 0o600 });
}

/** Returns undefined for the checkpoint of a self-contained job. */
export async function readSavedTree(directory: string): Promise<SavedTree | undefined> {
  const json = await readFile(join(directory, recordName), 'utf8').catch(ignoreGone);
  return json === undefined ? undefined : { ...readJson(json, readRecord), directory };
}

/** Returns the pid of the job's init. Throws `FarmError` `job.unrestorable`, `job.start`. */
export async function restoreTree(
  places: EnginePaths,
  spec: JobSpec,
  slot: JobSlot,
  ends: PipeEnds,
  { directory, pids, modes, clocks }: SavedTree,
): Promise<number> {
  if (spec.home === places.self) await createMountPoints(mountSources(places, spec, '/'));
  const images = join(directory, 'images');
  const isRestored = (pid: number): boolean => pids.includes(innerPidOf(pid));
  const now = readClocks();
  const offsets = (['monotonic', 'boottime'] as const).map((name) => `${name} ${clocks[name] + 1 - now[name]} 0\n`);
  await using handle = await open(images);
  try {
    return await launch(places, spec, slot, ends, {
      main: shellProgram(restoreMain),
      words: [
        // CRIU needs the agent's rights, and gives each process its own credentials and limits.
        ...wrapperArgs({ ...spec, uid: 0, gid: 0, groups: process.getgroups?.() ?? [], limits: [] }),
        'perl',
        '-e',
        perlProgram(restoreProgram),
        '--',
        String(pids[0]),
        String(spec.uid),
        modes,
        ...commonCriuOptions,
        '--cpu-cap=none',
        '-d',
        '--restore-sibling',
        '--shell-job',
      ],
      environment: { FARM_CLOCKS: offsets.join('') },
      fds: [handle.fd],
      check: () => checkSameFiles(images, slot.cgroup.pids().filter(isRestored)),
    });
  } catch (error) {
    const log = errorMessage(error).replaceAll('Error (', '\nError (');
    throw findRootError(log) === undefined ? error : criuError('job.unrestorable', 'restored', log);
  }
}
