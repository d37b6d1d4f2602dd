// Turns a plain process into a job: CRIU copies it into new namespaces, and the original becomes its deputy. See
// docs/jobs/adoption.md. The copy stays frozen until the deputy is in place. Any earlier failure, even an agent crash,
// leaves the program unchanged.

import { closeSync, constants, existsSync, openSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { errorMessage, FarmError, ignoreGone } from '../../../base/errors.ts';
import { integer, readJson, signed, text } from '../../../base/fields.ts';
import type { Log } from '../../../base/log.ts';
import { perlProgram } from '../../../base/perl.ts';
import { run } from '../../../base/processes.ts';
import { isJobId, type JobId } from '../../../cluster/job-id.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { objectSchema, optional } from '../../../cluster/messages/schema.ts';
import deputyScript from '../../../helpers/adoption/deputy.pl' with { type: 'text' };
import framesScript from '../../../helpers/adoption/frames.pl' with { type: 'text' };
import freezeScript from '../../../helpers/adoption/freeze.sh' with { type: 'text' };
import injectScript from '../../../helpers/adoption/inject.pl' with { type: 'text' };
import relayScript from '../../../helpers/adoption/relay.pl' with { type: 'text' };
import { Cgroup } from '../criu/cgroup.ts';
import { commonCriuOptions } from '../criu/criu.ts';
import { criuError } from '../criu/criu-log.ts';
import type { JobEngineService } from '../criu/engine.ts';
import { locksOf } from '../criu/inspect.ts';
import { removeJobRecord } from '../criu/job-record.ts';
import {
  cgroupOf,
  dumpCgroupOf,
  type EnginePaths,
  holdersCgroupName,
  type JobSlot,
  systemPath,
} from '../criu/job-resources.ts';
import { type InitProgram, launch } from '../criu/launch.ts';
import { passLocks } from '../criu/lock-handover.ts';
import { clearTerminalSession, patchImages } from '../criu/patch-images.ts';
import type { PipeEnds } from '../criu/pipe-holder.ts';
import { readTextOrEmpty, statOf } from '../criu/processes.ts';
import { checkSameFiles } from '../criu/same-files.ts';
import { restartSleeps, sleepersOf } from '../criu/sleepers.ts';
import { deputyOf } from '../home/specification.ts';
import { replaceFile } from '../job/state-file.ts';
import type { RunningJob } from '../job/types.ts';
import { type Channel, channelWord } from './channels.ts';
import { cgroupsTop, holdTree, releaseTree } from './holding.ts';
import { commonNice, hurriedNice, renice } from './hurrying.ts';
import { numbersIn, treeOf } from './plain-process.ts';
import { checkTree, survey } from './survey.ts';

export interface AdoptOptions {
  readonly engine: Pick<JobEngineService, 'make' | 'places'>;
  /** Directory for the FIFOs of adopted programs' deputies. Writable only by root. */
  readonly deputies: string;
  readonly log: Log;
}

/**
 * Parses the state needed to roll back an adoption: the original cgroup and, once reniced, the start time and original
 * nice value.
 */
const readOrigin = objectSchema({ origin: text, start: optional(integer), nice: optional(signed) });
type Origin = ReturnType<typeof readOrigin>;

/** Files in the job directory during adoption: the rollback state, and a marker that the deputy is in place. */
const [originName, doneName] = ['origin.json', 'adopted'];
/** How long a killed agent's CRIU or injector may use no CPU before the next agent kills it. */
const helperIdleTimeoutMs = 60_000;

/**
 * Adopts process `spec.deputy` (start time `start`) and its descendants; resolves once the job runs. Calls `copied`
 * before the process becomes the deputy. Throws `FarmError` `process.immovable`, `job.immovable` or `job.unrestorable`,
 * leaving the program running.
 */
export async function adopt(
  spec: JobSpec,
  start: number,
  copied: () => void,
  options: AdoptOptions,
): Promise<RunningJob> {
  const { places } = options.engine;
  const pid = spec.deputy;
  const origin = join(cgroupsTop(), checkTree(pid, start)[0].cgroup);
  const held = heldIn(origin, spec.id);
  let channels: readonly Channel[] = [];
  let nice: number | undefined;

  const copy = async (place: JobSlot, ends: PipeEnds): Promise<number> => {
    await makeDeputyFiles(options.deputies, spec);
    writeOrigin(place, { origin });
    const before = sleepersOf(treeOf(pid).flatMap((each) => numbersIn(`/proc/${each}/task`)));
    await holdTree(pid, held);
    channels = await survey(checkTree(pid, start, held));
    nice = commonNice(held.threads());
    writeOrigin(place, { origin, start, nice });
    if (nice !== undefined) renice(held.threads(), hurriedNice);
    const images = join(place.directory, 'images');
    const successor = await passLocks(await locksOf(held.pids(), true), (passing) =>
      places.passLocks(spec.home, passing),
    );
    const sleepers = sleepersOf(held.threads(), before);
    await dump(spec, held, images, channels, helpersOf(places, spec.id)).finally(() => restartSleeps(sleepers));
    await patchImages(images, sleepers);
    const first = await restore(places, spec, place, ends, { images, channels, heir: successor });
    const threads = place.cgroup.threads().filter((thread) => thread !== first);
    if (nice !== undefined) renice(threads, nice);
    await rm(images, { recursive: true });
    return first;
  };
  const replace = async ({ directory, cgroup }: JobSlot): Promise<void> => {
    copied();
    const deputy = [
      '/usr/bin/perl',
      scriptIn(options.deputies),
      options.deputies,
      String(nice ?? ''),
      ...channels.map(channelWord),
    ];
    const argv = [
      '-e',
      perlProgram(injectScript),
      '--',
      String(pid),
      origin,
      join(directory, doneName),
      channels.map(({ fd }) => fd).join(','),
      ...deputy,
    ];
    await apart(helpersOf(places, spec.id), 'perl', argv).catch((error: unknown) => {
      throw new FarmError(
        'process.immovable',
        `no deputy can take its place: ${errorMessage(error).split('\n').at(-1)?.trim()}`,
        'try again',
        error,
      );
    });
    await cgroup
      .thaw()
      .catch((error: unknown) => options.log('error', 'adoption.stuck', { job: spec.id, reason: errorMessage(error) }));
  };

  let isAdopted = false;
  try {
    const job = await options.engine.make(spec, copy, replace);
    isAdopted = true;
    return job;
  } finally {
    await finish(spec.id, { origin, start, nice }, isAdopted, options);
  }
}

const heldIn = (origin: string, id: JobId): Cgroup => new Cgroup(join(origin, `farm-adopted-${id}`));
const helpersOf = (places: EnginePaths, id: JobId): Cgroup =>
  dumpCgroupOf({ cgroup: cgroupOf(places, id), spec: { id } });
const scriptIn = (deputies: string): string => join(deputies, '..', 'deputy.pl');

const writeOrigin = ({ directory }: JobSlot, origin: Origin): void =>
  replaceFile(join(directory, originName), JSON.stringify(origin));

/** Runs a program in a cgroup that outlives the agent. Killing CRIU or the injector midway would destroy its target. */
async function apart(group: Cgroup, program: string, args: readonly string[]): Promise<void> {
  await group.create();
  await run('sh', ['-c', /* sh */ 'echo 0 > "$0/cgroup.procs" && exec "$@"', group.path, program, ...args], {
    env: { PATH: systemPath },
  });
}

/** Creates the deputy's files in advance, so that nothing can fail after it replaces the program. */
async function makeDeputyFiles(deputies: string, { deputy, uid, gid, id }: JobSpec): Promise<void> {
  await writeFile(`${scriptIn(deputies)}.${id}`, perlProgram(framesScript + deputyScript), { mode: 0o644 });
  await rename(`${scriptIn(deputies)}.${id}`, scriptIn(deputies));
  const directory = join(deputies, `new.${deputy}`);
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { mode: 0o711 });
  await run(
    'sh',
    ['-c', /* sh */ 'mkfifo -m 600 in out err ctl ret && chown "$0" in out err ctl ret', `${uid}:${gid}`],
    { cwd: directory },
  );
}

async function dump(
  { deputy }: JobSpec,
  held: Cgroup,
  images: string,
  channels: readonly Channel[],
  helpers: Cgroup,
): Promise<void> {
  await mkdir(images, { mode: 0o700 });
  const external = [...new Set(channels.flatMap((each) => each.external ?? []))].flatMap((name) => [
    '--external',
    name,
  ]);
  const argv = [
    '-t',
    String(deputy),
    '-D',
    images,
    '-o',
    'criu.log',
    '--shell-job',
    '--freeze-cgroup',
    held.path,
    '--leave-running',
    ...external,
  ];
  await apart(helpers, 'criu', ['dump', ...commonCriuOptions, ...argv]).catch((error: unknown) => {
    throw criuError('job.immovable', 'made', `${logIn(images)}\n${errorMessage(error)}`);
  });
  if (channels.some(({ isTerminal }) => isTerminal)) await clearTerminalSession(images);
  // CRIU would restore a time namespace separate from the job's, and could then never dump the job. On the home node
  // the clocks match anyway.
  await rm(join(images, 'timens-0.img'), { force: true });
  await rm(join(images, 'criu.log'));
}

interface Dumped extends Pick<InitProgram, 'heir'> {
  readonly images: string;
  readonly channels: readonly Channel[];
}

/**
 * Starts the relay, the job's first process, which restores the program. Returns the relay's pid with the job frozen.
 */
async function restore(
  places: EnginePaths,
  spec: JobSpec,
  place: JobSlot,
  ends: PipeEnds,
  { images, channels, heir: successor }: Dumped,
): Promise<number> {
  await writeFile(join(images, 'standing'), freezeScript, { mode: 0o700 });
  const { path } = place.cgroup;
  const cgroupFiles = [
    join(path, 'cgroup.procs'),
    join(path, 'cgroup.freeze'),
    join(places.cgroups, holdersCgroupName, 'cgroup.procs'),
  ];
  const fds = [openSync(images, 'r'), ...cgroupFiles.map((file) => openSync(file, constants.O_WRONLY))];
  const criu = [...commonCriuOptions, '-o', 'criu.log', '-d', '--restore-sibling', '--shell-job', '--auto-dedup'];
  const argv = [
    ...[spec.deputy, spec.uid, spec.gid, channels.length].map(String),
    ...channels.map((each) => `${channelWord(each)}=${each.inherited}`),
    ...criu,
  ];
  try {
    const main = /* sh */ 'exec perl -e "$FARM_RELAY" -- "$@"';
    const first = await launch(places, spec, place, ends, {
      main,
      words: argv,
      environment: { FARM_RELAY: perlProgram(framesScript + relayScript) },
      fds,
      heir: successor,
    });
    await checkSameFiles(images, place.cgroup.pids());
    await place.cgroup.addProcess(first);
    return first;
  } catch (error) {
    const log = logIn(images);
    throw log.includes('Error') ? criuError('job.unrestorable', 'made', log) : error;
  } finally {
    for (const fd of fds) closeSync(fd);
  }
}

/** Returns CRIU's log, or an empty string if it wrote none. */
function logIn(images: string): string {
  return readTextOrEmpty(join(images, 'criu.log'));
}

/**
 * On success, kills the original descendants and publishes the deputy's directory. On failure, resumes the original
 * processes.
 */
async function finish(
  id: JobId,
  { origin, start, nice }: Origin,
  isAdopted: boolean,
  { engine, deputies }: AdoptOptions,
): Promise<void> {
  const held = heldIn(origin, id);
  const made = join(deputies, `new.${deputyOf(id)}`);
  if (isAdopted) {
    await held.kill();
    // A killed agent may have renamed it already.
    await rename(made, join(deputies, deputyOf(id))).catch(ignoreGone);
  } else {
    // A failed injection has already moved the top process out of `held`.
    const pid = Number(deputyOf(id));
    if (nice !== undefined)
      renice([...held.threads(), ...(statOf(pid)?.start === start ? numbersIn(`/proc/${pid}/task`) : [])], nice);
    await releaseTree(held, new Cgroup(origin));
    await rm(made, { recursive: true, force: true });
  }
  await held.remove();
  await helpersOf(engine.places, id).remove();
  await rm(join(engine.places.jobs, id, originName), { force: true });
}

/**
 * Completes or rolls back the previous agent's unfinished adoptions. Runs before the engine recovers that agent's jobs.
 */
export async function settleAdoptions(options: AdoptOptions): Promise<void> {
  const { places } = options.engine;
  for (const id of (await readdir(places.jobs)).filter(
    (name) => isJobId(name) && existsSync(join(places.jobs, name, originName)),
  )) {
    const directory = join(places.jobs, id);
    const origin = readJson(await readFile(join(directory, originName), 'utf8'), readOrigin);
    if (!(await helpersOf(places, id).whenEmptyOrIdle(helperIdleTimeoutMs))) await helpersOf(places, id).kill();
    const isAdopted = existsSync(join(directory, doneName));
    if (!isAdopted) await removeJobRecord(directory); // the engine removes a copy that has no record
    await finish(id, origin, isAdopted, options);
    options.log('info', 'adoption.settled', { job: id, adopted: isAdopted });
  }
}
