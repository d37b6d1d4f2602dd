// farm unit: generates or installs the systemd service and its socket units.

import { readFileSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../config/config.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { loadParts } from '../../config/features.ts';
import type { Feature } from '../../feature.ts';
import { socketUnits } from '../../host/systemd/socket-units.ts';
import { type ServiceUnits, serviceUnits } from '../../host/systemd/unit.ts';
import type { UnitFile } from '../../host/systemd/unit-file.ts';
import {
  installedOptions,
  installUnits,
  leftoverUnits,
  unitsDirectory,
  writeUnits,
} from '../../host/systemd/unit-install.ts';
import { farmDirectory } from '../options.ts';
import { farmCommandLine } from '../package.ts';
import { firstInaccessible, lookUpUserIds } from '../path-access.ts';
import { printWarnings } from '../print-warnings.ts';
import { linkedDisks } from './linked-disks.ts';

export interface UnitOptions {
  readonly user?: string;
  readonly sockets?: boolean;
  readonly out?: string;
  readonly install?: boolean;
}

export function unitCommand(features: readonly Feature[]): Command {
  return new Command('unit')
    .description('print or install the systemd service for this farm')
    .option(
      '--user <name>',
      'run as this user with the required capabilities; the user must own the farm directory',
      userArgument,
    )
    .option(
      '--sockets',
      'add socket units, so systemd binds the ports and the server runs unprivileged (default user: farm)',
    )
    .option('--out <dir>', 'write the units to this directory, e.g. /etc/systemd/system')
    .option('--install', `install the units in ${unitsDirectory}, then enable and start them`)
    .action(async (options: UnitOptions, command: Command) => {
      const farm = farmOfUnits(command);
      const { units, needless, installRefusal } = await serverUnits(farm, features, options);
      if (options.install === true && installRefusal !== undefined) throw installRefusal;
      warnOfReturnToRoot(farm, options);
      await deliverUnits(farm, units, options, needless);
      if (options.install === true) console.log('next: farm status, farm log --follow');
    });
}

/** Units name the farm by its real path. */
export function farmOfUnits(command: Command): Farm {
  return loadFarm(realpathSync(farmDirectory(command)));
}

/** Warns if the unit to be replaced has another user, and the options would give the service to root unasked. */
function warnOfReturnToRoot({ directory }: Farm, options: UnitOptions): void {
  const isWritten = options.install === true || options.out !== undefined;
  if (!isWritten || options.user !== undefined || options.sockets === true) return;
  const { user, sockets } = installedOptions(directory, options.out);
  if (user === undefined || user === 'root') return;
  const again = `--user ${user}${sockets === true ? ' --sockets' : ''}`;
  printWarnings([
    {
      message: `the old farm.service runs as ${user}; without --user or --sockets, the new one runs as root`,
      hint: `to go back, repeat this command with ${again}; first run ${chownHint(user)}`,
    },
  ]);
}

/** chown must not follow a link, whose target may also hold the users' homes. */
function chownHint(user: string): string {
  return `in the farm's directory: chown ${user}: . && chown -R ${user}: farm.yaml images overlays state`;
}

/** Installs, writes or prints the units, as the options say. */
export async function deliverUnits(
  farm: Farm,
  units: readonly UnitFile[],
  options: UnitOptions,
  needless: readonly string[] = [],
): Promise<void> {
  const { out } = options;
  if (options.install === true) return install(farm, units, options, needless);
  if (out === undefined) return print(units);
  printWarnings(writeUnits(farm.directory, units, out));
  for (const { name } of units) console.log(join(out, name));
  printWarnings(
    leftoverUnits(farm.directory, units, out, needless).map((name) => ({
      message: `this farm no longer needs ${join(out, name)}`,
      hint: `remove it; where it is installed, first run: systemctl disable --now ${name}`,
    })),
  );
}

function print(units: readonly UnitFile[]): void {
  if (units.length === 1) process.stdout.write(units[0]?.text ?? '');
  else process.stdout.write(units.map((unit) => `# ${unit.name}\n${unit.text}`).join('\n'));
}

/** Does what `farm unit --install` does. */
export async function installService(
  { directory }: Farm,
  features: readonly Feature[],
  options: UnitOptions,
): Promise<void> {
  const farm = loadFarm(realpathSync(directory));
  const { units, needless, installRefusal } = await serverUnits(farm, features, { ...options, install: true });
  if (installRefusal !== undefined) throw installRefusal;
  await install(farm, units, options, needless);
}

/** Returns the units of `farm serve`, of its optional sockets and of the features. Throws `unit.closed`, `unit.user`. */
export async function serverUnits(
  farm: Farm,
  features: readonly Feature[],
  options: UnitOptions,
): Promise<ServiceUnits> {
  const program = farmCommandLine();
  const sockets = options.sockets === true ? socketUnits(farm) : [];
  const user = options.user ?? (options.sockets === true ? 'farm' : undefined);
  if (user !== undefined && options.install === true) assertUserOwnsFarm(user, farm.directory);
  if (user !== undefined) assertUserHasAccess(user, program, farm.directory);
  const parts = await loadParts(features.map(({ units }) => units));
  const hasShadowGroup = /^shadow:/m.test(readFileSync('/etc/group', 'utf8'));
  const { units, ...rest } = serviceUnits(farm, parts, {
    program,
    user,
    hasShadowGroup,
    linked: linkedDisks(farm),
    sockets: sockets.map(({ name }) => name),
  });
  return { units: units.toSpliced(1, 0, ...sockets), ...rest };
}

async function install(
  { directory }: Farm,
  units: readonly UnitFile[],
  options: UnitOptions,
  needless: readonly string[],
): Promise<void> {
  const { paths, removed, started, without } = await installUnits(
    directory,
    units,
    options.out ?? unitsDirectory,
    needless,
  );
  for (const path of paths) console.log(path);
  for (const path of removed) console.log(`stopped and removed, since this farm no longer needs it: ${path}`);
  for (const { name, why } of without) process.stderr.write(`${name} did not start; continuing without it: ${why}\n`);
  console.log(`started, now and at every boot: ${started.join(', ')}`);
}

/** Refuses to install a service whose user does not exist, or does not own the farm. */
function assertUserOwnsFarm(user: string, farm: string): void {
  const { uid } = lookUpUserIds(user);
  if (uid === undefined)
    throw new FarmError(
      'unit.user',
      `this machine has no user ${user}`,
      `create it with useradd --system ${user}, and then run ${chownHint(user)}`,
    );
  const foreign = [farm, stateDirectory(farm)].find((path) => uid !== 0 && statSync(path).uid !== uid);
  if (foreign === undefined) return;
  const target = realpathSync(foreign);
  const linkHint = `it is a link: give ${target} and farm's files in it to ${user}, but no shared path`;
  throw new FarmError(
    'unit.user',
    `${foreign} does not belong to ${user}`,
    target === foreign ? chownHint(user) : linkHint,
  );
}

/**
 * Throws unless the user can reach the program and the farm's parent directory. The farm itself may be chowned later.
 */
function assertUserHasAccess(user: string, [node = '', command = '']: readonly string[], farm: string): void {
  const who = lookUpUserIds(user);
  const requiredPaths: readonly (readonly [string, string])[] = [
    [node, 'install Node.js system-wide, such as in /usr/local: farm docs getting-started/installation'],
    [command, 'install it system-wide: from source in /opt, from the npm pack tarball, or as the Debian package'],
    [dirname(farm), 'move the farm to a world-accessible directory, such as /srv'],
  ];
  for (const [path, hint] of requiredPaths) {
    const closed = firstInaccessible(path, who);
    if (closed !== undefined)
      throw new FarmError('unit.closed', `${user} may not enter ${closed}, and so cannot reach ${path}`, hint);
  }
}

/** Validates a user name by the rules of useradd(8). */
function userArgument(text: string): string {
  if (!/^[a-z_][a-z0-9_.-]{0,31}$/i.test(text))
    throw new InvalidArgumentError('Write the name of a user of this machine.');
  return text;
}
