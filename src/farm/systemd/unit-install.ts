// Writes units where systemd finds them, enables and starts them, or says why not: systemctl(1).
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, sentence, systemCode } from '../../base/errors.ts';
import { makeDirectory } from '../../base/make-directory.ts';
import { isServed } from '../edit/ask-server.ts';
import { replaceFile } from '../edit/edit-config.ts';
import type { UnitFile } from './socket-units.ts';
import { specifiers } from './unit.ts';

export const unitsDirectory = '/etc/systemd/system';

const service = 'farm.service';
/** Sockets whose ports the system's own rpcbind or time server may have. The farm works without them. */
const optional: readonly string[] = ['farm-portmap.socket', 'farm-ntp.socket'];

export interface Installed {
  readonly paths: readonly string[];
  readonly started: readonly string[];
  /** Sockets that did not start, and that the farm does not need, with the words of systemctl. */
  readonly without: readonly { readonly name: string; readonly why: string }[];
}

/** Installs the units of the farm in `farm` into `directory`. Throws `unit.*`; nothing is changed unless it is `unit.failed`. */
export async function installUnits(farm: string, units: readonly UnitFile[], directory: string): Promise<Installed> {
  const names = units.map(({ name }) => name);
  requireSystemd();
  for (const name of names) refuseForeign(join(directory, name), farm);
  if (names.includes(service)) await refuseOtherServer(farm);
  const paths = write(units, directory);
  // The service of a timer is started by the timer alone. Sockets go first: systemd opens none for a service that runs.
  const timers = names.filter((name) => name.endsWith('.timer'));
  const sockets = names.filter((name) => name.endsWith('.socket'));
  const wanted = timers.length > 0 ? timers : [...sockets, ...names.filter((name) => name.endsWith('.service'))];
  order(['daemon-reload'], 'the units are written; systemctl daemon-reload as root tries again');
  order(['enable', ...wanted], `the units are written, but systemd has to find them: they belong into ${unitsDirectory}`);
  if (sockets.length > 0) order(['stop', ...wanted], 'the units are written and enabled; stop them by hand, and say this again');
  const without: Installed['without'][number][] = [];
  for (const name of wanted) {
    if (optional.includes(name)) {
      const { ok, said } = systemctl(['restart', name]);
      if (!ok) without.push({ name, why: said });
    } else order(['restart', name], `it is written and enabled; journalctl -u ${name} and farm doctor say what it lacks, then: systemctl restart ${name}`);
  }
  return { paths, started: wanted.filter((name) => !without.some((each) => each.name === name)), without };
}

function requireSystemd(): void {
  const { said } = systemctl(['is-system-running']);
  if (/^(?:initializing|starting|running|degraded|maintenance)$/m.test(said)) return;
  throw noSystemd(`systemd does not run this machine (systemctl says: ${said})`);
}

function noSystemd(why: string): FarmError {
  return new FarmError('unit.no-systemd', why, 'let whatever starts services here run farm serve; farm unit shows with which words and rights');
}

/** Refuses to replace a unit that a person wrote or masked, or that belongs to another farm. */
function refuseForeign(path: string, farm: string): void {
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return;
    throw error;
  }
  if (text === '') throw new FarmError('unit.foreign', `${path} is masked`, `if it may run again: systemctl unmask ${path.split('/').at(-1)}`);
  if (!text.startsWith('# Made by: farm unit')) {
    throw new FarmError('unit.foreign', `${path} was not made by farm unit`, 'move it away; settings of your own stay if they are made with systemctl edit');
  }
  const [, other] = /^AssertPathExists=(.*)\/farm\.yaml$/m.exec(text) ?? [];
  if (other === undefined || other === specifiers(farm)) return;
  throw new FarmError(
    'unit.foreign',
    `${path} belongs to the farm in ${other.replaceAll('%%', '%')}`,
    `to give that one up: systemctl stop ${path.split('/').at(-1)}, and remove the file`,
  );
}

async function refuseOtherServer(farm: string): Promise<void> {
  const { said } = systemctl(['is-active', service]);
  const served = await isServed(farm);
  if (served && !/^(?:active|activating|reloading)$/.test(said)) {
    throw new FarmError(
      'serve.running',
      'this farm is served already, by a farm serve that is no service',
      'end that with Ctrl-C and say this again: nodes wait meanwhile',
    );
  }
  if (!served && said === 'active')
    throw new FarmError('unit.foreign', `${service} runs, and serves another farm`, `to give that one up: systemctl stop ${service}`);
}

function write(units: readonly UnitFile[], directory: string): readonly string[] {
  try {
    makeDirectory(directory);
    for (const { name, text } of units) replaceFile(join(directory, name), text, 0o644);
  } catch (error) {
    if (!['EACCES', 'EPERM'].includes(systemCode(error) ?? '')) throw error;
    throw new FarmError('unit.denied', `this user may not write into ${directory}`, 'say it again as root, or with sudo', error);
  }
  return units.map(({ name }) => join(directory, name));
}

function order(words: readonly string[], hint: string): void {
  const { ok, said } = systemctl(words);
  if (!ok) throw new FarmError('unit.failed', `systemctl ${words.join(' ')} failed: ${said}`, hint);
}

function systemctl(words: readonly string[]): { readonly ok: boolean; readonly said: string } {
  const { status, stdout, stderr, error } = spawnSync('systemctl', words, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
  if (systemCode(error) === 'ENOENT') throw noSystemd('this machine has no systemctl');
  if (error !== undefined) throw new FarmError('unit.failed', `systemctl cannot be started: ${sentence(error)}`, 'say it again as root, or with sudo', error);
  // The answer to a question is on standard output, and warnings may stand beside it.
  return { ok: status === 0, said: stdout.trim() === '' ? stderr.trim() : stdout.trim() };
}
