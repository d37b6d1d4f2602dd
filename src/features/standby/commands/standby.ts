// farm standby: keeps a second machine a few minutes behind the server, and lets it take over.

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { Command, InvalidArgumentError } from 'commander';
import { systemClock } from '../../../base/clock.ts';
import { FarmError, unlessGone } from '../../../base/errors.ts';
import { isWithin } from '../../../base/files/paths.ts';
import { readJson } from '../../../base/json/read.ts';
import { printable } from '../../../base/printable.ts';
import { shellWord } from '../../../base/shell.ts';
import { openInterrupts } from '../../../cli/interrupts.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { farmCommandLine, version } from '../../../cli/package.ts';
import { openProgress } from '../../../cli/progress.ts';
import { installService } from '../../../cli/server/unit.ts';
import { formatDuration, sizeText } from '../../../cli/text.ts';
import { loadFarm } from '../../../config/config.ts';
import { standbyStore } from '../../../config/directory.ts';
import { cidrText, type Farm } from '../../../config/farm.ts';
import type { Feature } from '../../../feature.ts';
import { installUnits, namesFarm, runSystemctl, unitsDirectory } from '../../../host/systemd/unit-install.ts';
import { leftOutFile } from '../../backup/left-out.ts';
import { timeText } from '../../backup/restore.ts';
import { dropAddresses } from '../addresses.ts';
import { maxCopyAgeMs, standbyFinding } from '../findings.ts';
import { requestSchema } from '../messages.ts';
import { receive } from '../receive.ts';
import { standbyFile } from '../records.ts';
import { StandbyStore } from '../store.ts';
import { prepareStandby, type SyncOptions, syncStandby } from '../sync.ts';
import { syncTimer, syncUnits, watchUnit } from '../sync-units.ts';
import { takeOver } from '../take-over.ts';

interface Target {
  readonly host: string;
  readonly directory: string | undefined;
}

const watchIntervalMs = 1000;

export function standbyCommand(features: readonly Feature[]): Command {
  const part = (name: string, description: string, action: (command: Command) => Promise<void>): Command =>
    new Command(name).description(description).action((_options: unknown, command: Command) => action(command));
  const init = new Command('init')
    .description('make another machine the standby, copy the farm to it, and install a timer that syncs it')
    .argument('<host>', 'HOST as for ssh, or HOST:/DIR for another directory than here', targetArgument)
    .action((target: Target, _options: unknown, command: Command) => initStandby(farmDirectory(command), target));
  return new Command('standby')
    .description('keep a second server a few minutes behind this one, and let it take over')
    .addCommand(init)
    .addCommand(part('sync', "update the standby's copy now", (command) => sync(farmDirectory(command))))
    .addCommand(part('status', 'show the age of the copy, on either machine', showStatus))
    .addCommand(
      part('take-over', 'on the standby: serve the farm, unless the server still answers', (command) =>
        serveHere(command, features),
      ),
    )
    .addCommand(part('forget', 'stop syncing, and leave the copy where it is', forget))
    .addCommand(part('receive', 'run by init and sync on the standby, through ssh', answerServer))
    .addCommand(part('watch', "run by systemd on the standby: remove the server's address if it appears", watch));
}

function targetArgument(text: string): Target {
  const [, host, directory] = /^((?:\w[\w.-]*@)?\w[\w.-]*)(?::(\/.+))?$/.exec(text) ?? [];
  if (host === undefined) throw new InvalidArgumentError('Write HOST, USER@HOST or HOST:/DIR.');
  return { host, directory: directory === undefined ? undefined : resolve(directory) };
}

/** A standby's directory has no farm.yaml to be found by. */
function namedDirectory(command: Command): string {
  const { directory } = command.optsWithGlobals<{ directory?: string }>();
  return resolve(directory ?? process.env['FARM_DIR'] ?? '');
}

function eitherDirectory(command: Command): string {
  const named = namedDirectory(command);
  return realpathSync(existsSync(standbyStore(named)) ? named : farmDirectory(command));
}

/** Without systemd, prints what is left to do. */
async function withSystemd(work: () => Promise<unknown>, instead: string): Promise<readonly string[]> {
  try {
    await work();
    return [];
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'unit.no-systemd') throw error;
    return [`${error.message}: ${instead}`];
  }
}

function print(lines: readonly string[]): void {
  for (const line of lines) console.log(printable(line));
}

async function initStandby(named: string, { host, directory: there }: Target): Promise<void> {
  const directory = realpathSync(named);
  await sync(directory, async (options) => {
    print(await prepareStandby(options, { host, directory: there ?? directory }));
    print(outsideParts(options.farm));
  });
  const install = () => installUnits(directory, syncUnits(directory, farmCommandLine()), unitsDirectory);
  print(await withSystemd(install, 'run farm standby sync every few minutes'));
  console.log(`if this server fails, run on ${host}: farm -C ${shellWord(there ?? directory)} standby take-over`);
}

function outsideParts({ directory, tls, usersFromServer }: Farm): readonly string[] {
  const files = tls === undefined ? [] : [tls.certificate, tls.key].filter((path) => !isWithin(path, directory));
  return [
    ...files.map((path) => `${path} is outside the farm directory: copy it to the standby yourself`),
    ...(usersFromServer === undefined
      ? []
      : ['users_from_server: the standby needs the same accounts as this machine']),
  ];
}

async function sync(directory: string, first?: (options: SyncOptions) => Promise<void>): Promise<void> {
  const farm = loadFarm(directory);
  const interrupts = openInterrupts(new FarmError('backup.interrupted', 'interrupted', 'run it again'));
  const progress = openProgress(process.stdout);
  try {
    const options = {
      farm,
      version: version(),
      clock: systemClock,
      onProgress: progress.show,
      signal: interrupts.signal,
    };
    await first?.(options);
    const report = await syncStandby(options);
    const { files, totalBytes, addedBytes, keptLinks } = report;
    progress.done(`the standby has ${files} files, ${sizeText(totalBytes)}; its copy grew by ${sizeText(addedBytes)}`);
    for (const { path, target } of keptLinks)
      progress.done(printable(`${path} is copied as a symlink: the standby needs its own ${target}`));
  } finally {
    progress.close();
    interrupts.close();
  }
}

function copyText(time: number): string {
  return `the copy is ${formatDuration(Date.now() - time)} old, of ${timeText(time)} UTC`;
}

async function showStatus(command: Command): Promise<void> {
  const store = new StandbyStore(eitherDirectory(command));
  if (!store.hasFarm) {
    const time = store.copy.read()?.time;
    console.log(`this machine is the standby: ${time === undefined ? 'it has no copy yet' : copyText(time)}`);
    const isOld = time !== undefined && Date.now() - time > maxCopyAgeMs;
    // The exit status stays 0, which tells scripts that a take-over is possible.
    if (isOld) console.error('warning: the copy is out of date; on the server, journalctl -u farm-standby says why');
    if (time === undefined) process.exitCode = 1;
    return;
  }
  const finding = standbyFinding(store.farm, Date.now());
  const host = finding?.state === 'bad' ? undefined : standbyFile(store.farm).read()?.host;
  console.log(`${host === undefined ? '' : `${host}: `}${finding?.message ?? 'this farm has no standby'}`);
  if (finding?.hint !== undefined) console.log(`  ${finding.hint}`);
  if (finding?.state !== 'ok') process.exitCode = 1;
}

/** Returns the services that `farm unit` has installed for this directory. */
function installedServices(directory: string): readonly string[] {
  return ['farm.service', 'farm-batch.service', 'farm-sssd.service'].filter((name) =>
    namesFarm(unlessGone(() => readFileSync(join(unitsDirectory, name), 'utf8')) ?? '', directory),
  );
}

async function serveHere(command: Command, features: readonly Feature[]): Promise<void> {
  const directory = eitherDirectory(command);
  const time = await takeOver(directory, systemClock);
  console.log(`this machine is the server now: ${time === undefined ? 'it has its own files' : copyText(time)}`);
  if (time === undefined)
    console.log('warning: files written on the other machine since it took over exist only there');
  else if (existsSync(leftOutFile(directory)))
    console.log(`warning: the copy lacks the files that ${leftOutFile(directory)} names`);
  const start = async (): Promise<void> => {
    // A former server keeps its user and sockets.
    const units = installedServices(directory);
    if (!units.includes('farm.service')) return installService(loadFarm(directory), features, {});
    for (const verb of ['enable', 'restart'])
      runSystemctl([verb, ...units], 'journalctl -u farm says why; then: farm unit --install');
  };
  print(await withSystemd(start, `run farm -C ${shellWord(directory)} serve`));
  console.log('next: farm doctor, and farm standby init HOST when the other machine is back');
}

async function forget(command: Command): Promise<void> {
  standbyFile(farmDirectory(command)).remove();
  if (existsSync(join(unitsDirectory, syncTimer)))
    runSystemctl(['disable', '--now', syncTimer], 'run it again as root');
  console.log('this farm has no standby now');
}

async function answerServer(command: Command): Promise<void> {
  const directory = namedDirectory(command);
  const request = readJson(await readText(process.stdin), (value) => requestSchema.safeParse(value).data);
  if (request === undefined)
    throw new FarmError(
      'standby.remote',
      "the standby does not understand the server's request",
      'install the same version of farm on both machines',
    );
  const reply = await receive(directory, request, version(), systemClock);
  if (reply.role === 'standby' && request.step === 'prepare') {
    const install = async (): Promise<void> => {
      await installUnits(directory, [watchUnit(directory, farmCommandLine())], unitsDirectory);
      for (const name of installedServices(directory)) runSystemctl(['stop', name], 'stop it by hand');
    };
    reply.notes.push(
      ...(await withSystemd(install, "keep the server's address out of the standby's network settings")),
    );
  }
  console.log(JSON.stringify(reply));
}

async function watch(command: Command): Promise<void> {
  const store = new StandbyStore(eitherDirectory(command));
  while (!store.hasFarm) {
    for (const address of await dropAddresses(store.serverAddresses()))
      console.log(`removed ${cidrText(address)}, which belongs to the server`);
    await delay(watchIntervalMs);
  }
}
