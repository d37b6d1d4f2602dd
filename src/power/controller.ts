// Reads the address, user and password of a management controller from farm.yaml and a password file.
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import { FarmError, systemCode } from '../base/errors.ts';
import { readInput } from '../base/files/read-input.ts';
import { shellWord } from '../base/shell.ts';
import type { IpmiPower, Power, RedfishPower } from './setting.ts';

export interface Controller {
  readonly address: string;
  readonly user: string;
  /** Absolute path of the password file, whose first line is the password. */
  readonly passwordFile: string;
  readonly password: string;
}

const keys = ['address', 'user', 'password_file'] as const;

/** Says what a BMC's settings lack, as they do after an import. Its node is woken over the LAN until they are complete. */
export function missingSettings(power: Power): string | undefined {
  const missing = power.kind === 'wol' ? [] : keys.filter((key) => power[key] === undefined);
  return missing.length === 0 ? undefined : `\`power.${power.kind}\` has no ${missing.join(', no ')}`;
}

/**
 * Returns a node's BMC settings. `directory` is the farm directory. Throws `power.incomplete`, or `power.password` if
 * the file is missing, empty or accessible to others.
 */
export function controllerOf(power: IpmiPower | RedfishPower, directory: string): Controller {
  const { address, user, password_file: file } = power;
  if (address === undefined || user === undefined || file === undefined) {
    throw new FarmError(
      'power.incomplete',
      missingSettings(power) ?? '',
      'add what is missing to the node or its profile in farm.yaml',
    );
  }
  const passwordFile = resolve(directory, file);
  return { address, user, passwordFile, password: passwordIn(passwordFile) };
}

function passwordIn(path: string): string {
  let text: string;
  try {
    if ((statSync(path).mode & 0o077) !== 0)
      throw new FarmError('power.password', `others may read the password in ${path}`, `chmod 600 ${shellWord(path)}`);
    text = readInput(path, 'settings').toString();
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    throw new FarmError(
      'power.password',
      `there is no password file ${path}`,
      'write the password of the management controller to it, and chmod 600',
      error,
    );
  }
  const [password = ''] = text.split(/[\r\n]/, 1);
  if (password === '')
    throw new FarmError(
      'power.password',
      `the first line of ${path} is empty`,
      'write the password of the management controller on that line',
    );
  return password;
}
