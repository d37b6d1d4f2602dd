// Installs, enables and starts units with systemctl(1).
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, realpathSync, statSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError, hasCode, systemCode, unlessError, unlessGone } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import { makeDirectory } from '../../base/files/make-directory.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { isServed } from '../../config/edit/control-client.ts';
import type { UnitFile } from './unit-file.ts';

export const unitsDirectory = '/etc/systemd/system';

const service = 'farm.service';
const madeBy = '# Made by: farm unit';
/** Optional sockets, whose ports may be owned by the system's rpcbind or NTP daemon. */
const optional: readonly string[] = ['farm-portmap.socket', 'farm-ntp.socket'];

export interface Installed {
  readonly paths: readonly string[];
  readonly started: readonly string[];
  /** The paths of leftover units. */
  readonly removed: readonly string[];
  /** Optional sockets that failed to start, with systemctl's message. */
  readonly without: readonly { readonly name: string; readonly why: string }[];
}

/**
 * Installs the farm's units into `directory`, and removes its leftover ones. Throws `unit.*`; only `unit.failed`
 * leaves changes behind.
 */
export async function installUnits(
  farm: string,
  units: readonly UnitFile[],
  directory: string,
  needless: readonly string[] = [],
): Promise<Installed> {
  const names = units.map(({ name }) => name);
  requireSystemd();
  const refusal = names.map((name) => foreignUnitError(join(directory, name), farm)).find(Boolean);
  if (refusal !== undefined) throw refusal;
  if (names.includes(service)) await refuseOtherServer(farm);
  const paths = write(units, directory);
  const removed = leftoverUnits(farm, units, directory, needless).map((name) => {
    const path = join(directory, name);
    runSystemctl(
      ['disable', '--now', name],
      `this farm no longer needs it; stop it, remove ${path}, and run this again`,
    );
    unlinkSync(path);
    return path;
  });
  // Timer-activated services are not started directly. Sockets start first, since systemd refuses them once their
  // service is running.
  const timers = names.filter((name) => name.endsWith('.timer'));
  const sockets = names.filter((name) => name.endsWith('.socket'));
  const wanted = timers.length > 0 ? timers : [...sockets, ...names.filter((name) => name.endsWith('.service'))];
  runSystemctl(['daemon-reload'], 'the units are written; to try again, run as root: systemctl daemon-reload');
  runSystemctl(
    ['enable', ...wanted],
    `the units are written, but systemd has to find them: they belong in ${unitsDirectory}`,
  );
  if (sockets.length > 0)
    runSystemctl(['stop', ...wanted], 'the units are written and enabled; stop them by hand, and run this again');
  const without: Installed['without'][number][] = [];
  for (const name of wanted) {
    if (optional.includes(name)) {
      const { ok, output } = systemctl(['restart', name]);
      if (!ok) without.push({ name, why: output });
    } else
      runSystemctl(
        ['restart', name],
        `it is written and enabled; journalctl -u ${name} and farm doctor show what is missing, then: systemctl restart ${name}`,
      );
  }
  return { paths, removed, started: wanted.filter((name) => !without.some((each) => each.name === name)), without };
}

/**
 * Writes the units without installing them, after copying each old one that is not this farm's. Returns a warning for
 * each copy, and for each link to /dev/null, which stays.
 */
export function writeUnits(
  farm: string,
  units: readonly UnitFile[],
  directory: string,
): readonly { readonly message: string; readonly hint: string }[] {
  const warnings = units.flatMap(({ name }) => {
    const path = join(directory, name);
    const foreign = foreignUnitError(path, farm);
    if (foreign === undefined) return [];
    const { message, hint } = foreign;
    const stats = statSync(path);
    if (!stats.isFile()) return [{ message, hint: `${hint}; then repeat this command` }];
    return stats.size === 0 ? [] : [{ message, hint: `it is replaced; the old file is ${copyAside(path)}` }];
  });
  write(units, directory);
  return warnings;
}

/** Copies a file to a free name that systemd ignores, and returns that. */
function copyAside(path: string): string {
  let number = 1;
  while (existsSync(`${path}.old${number}`)) number += 1;
  const copy = `${path}.old${number}`;
  replaceFile(copy, readFileSync(path), statSync(path).mode & 0o777);
  return copy;
}

/**
 * Returns the names in `directory` that `units` make obsolete: the farm's `needless` units, and the sockets that its
 * service no longer takes. Such a socket would keep its port, and start a server that was stopped.
 */
export function leftoverUnits(
  farm: string,
  units: readonly UnitFile[],
  directory: string,
  needless: readonly string[],
): readonly string[] {
  const names = units.map(({ name }) => name);
  const sockets = (names.includes(service) ? listDirectory(directory) : [])
    .filter((name) => /^farm(?:-.+)?\.socket$/.test(name) && !names.includes(name))
    .filter((name) => unlessGone(() => readFileSync(join(directory, name), 'utf8'))?.startsWith(madeBy));
  return [...needless.filter((name) => isUnitOf(farm, join(directory, name))), ...sockets];
}

/** Returns true if `farm unit` has made this file for this farm. */
export function isUnitOf(farm: string, path: string): boolean {
  const text = unlessGone(() => readFileSync(path, 'utf8')) ?? '';
  return text.startsWith(madeBy) && namesFarm(text, farm);
}

function namedFarm(unitText: string): string | undefined {
  return /^AssertPathExists=(.*)\/farm\.yaml$/m.exec(unitText)?.[1]?.replaceAll('%%', '%');
}

/** A farm may have been moved since its unit was made, with a link left in its place. `farm` is a real path. */
export function namesFarm(unitText: string, farm: string): boolean {
  const path = namedFarm(unitText);
  if (path === undefined) return false;
  return path === farm || unlessError(['ENOENT', 'ENOTDIR', 'EACCES', 'ELOOP'], () => realpathSync(path)) === farm;
}

/** Returns true if this farm's timer `farm-JOB` is installed. Its service is checked, because only that names the farm. */
export function hasTimer(farm: string, job: string, directory = unitsDirectory): boolean {
  return isUnitOf(realpathSync(farm), join(directory, `farm-${job}.service`));
}

/** Returns true if systemd starts this farm's server at every boot. */
export function isServiceEnabled(farm: string): boolean {
  const link = join(unitsDirectory, 'multi-user.target.wants', service);
  return unlessError(['EACCES'], () => isUnitOf(realpathSync(farm), link)) === true;
}

/** Returns the options of `farm unit` with which this farm's service is installed; none if it is not. */
export function installedOptions(
  farm: string,
  directory = unitsDirectory,
): { readonly user?: string; readonly sockets?: boolean } {
  const path = join(directory, service);
  // A user who may not read the unit cannot replace it either.
  const isOwn = unlessError(['EACCES'], () => isUnitOf(realpathSync(farm), path)) === true;
  const text = isOwn ? readFileSync(path, 'utf8') : '';
  const [, user] = /^User=(.+)$/m.exec(text) ?? [];
  return { ...(user !== undefined && { user }), sockets: /^Sockets=/m.test(text) };
}

function requireSystemd(): void {
  const { output } = systemctl(['is-system-running']);
  if (/^(?:initializing|starting|running|degraded|maintenance)$/m.test(output)) return;
  throw noSystemd(`this machine is not running systemd (systemctl says: ${output})`);
}

function noSystemd(why: string): FarmError {
  return new FarmError(
    'unit.no-systemd',
    why,
    'have your service manager run farm serve; farm unit shows the arguments and permissions',
  );
}

/** Returns why the unit at `path` is not this farm's: it is masked, hand-written, or another farm's. */
function foreignUnitError(path: string, farm: string): FarmError | undefined {
  const text = unlessGone(() => readFileSync(path, 'utf8'));
  if (text === undefined) return undefined;
  if (text === '')
    return new FarmError(
      'unit.foreign',
      `${path} is masked`,
      `to let it run again: systemctl unmask ${path.split('/').at(-1)}`,
    );
  if (!text.startsWith(madeBy)) {
    return new FarmError(
      'unit.foreign',
      `${path} was not made by farm unit`,
      'move it away; to keep settings of your own, add them with systemctl edit',
    );
  }
  const other = namedFarm(text);
  if (other === undefined || namesFarm(text, farm)) return undefined;
  return new FarmError(
    'unit.foreign',
    `${path} belongs to the farm in ${other}`,
    `to stop serving that farm, run systemctl stop ${path.split('/').at(-1)}, and remove the file`,
  );
}

async function refuseOtherServer(farm: string): Promise<void> {
  const { output } = systemctl(['is-active', service]);
  const served = await isServed(farm);
  if (served && !/^(?:active|activating|reloading)$/.test(output)) {
    throw new FarmError(
      'serve.running',
      'this farm is served already, by a farm serve that is not a service',
      'stop it with Ctrl-C and run this again; the nodes wait in the meantime',
    );
  }
  if (!served && output === 'active')
    throw new FarmError(
      'unit.foreign',
      `${service} runs, and serves another farm`,
      `to stop serving that farm, run: systemctl stop ${service}`,
    );
}

function write(units: readonly UnitFile[], directory: string): readonly string[] {
  try {
    makeDirectory(directory);
    // The first unit needs the others, so a full disk must leave its old version in place.
    for (const { name, text } of units.toReversed()) replaceFile(join(directory, name), text, 0o644);
  } catch (error) {
    if (!hasCode(error, ['EACCES', 'EPERM'])) throw error;
    throw new FarmError(
      'unit.denied',
      `this user may not write into ${directory}`,
      'run it again as root, or with sudo',
      error,
    );
  }
  return units.map(({ name }) => join(directory, name));
}

export function runSystemctl(args: readonly string[], hint: string): void {
  const { ok, output } = systemctl(args);
  if (!ok) throw new FarmError('unit.failed', `systemctl ${args.join(' ')} failed: ${output}`, hint);
}

function systemctl(args: readonly string[]): { readonly ok: boolean; readonly output: string } {
  const { status, stdout, stderr, error } = spawnSync('systemctl', args, {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  if (systemCode(error) === 'ENOENT') throw noSystemd('this machine has no systemctl');
  if (error !== undefined)
    throw new FarmError(
      'unit.failed',
      `systemctl cannot be started: ${errorMessage(error)}`,
      'run it again as root, or with sudo',
      error,
    );
  // Prefer stdout: stderr may hold only warnings.
  return { ok: status === 0, output: stdout.trim() === '' ? stderr.trim() : stdout.trim() };
}
