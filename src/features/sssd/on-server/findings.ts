// Checks for `farm doctor` that the server of a sealed farm has SSSD, that it runs, and that it can reach the directory.

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { errorMessage, FarmError, unlessError } from '../../../base/errors.ts';
import { readInput } from '../../../base/files/read-input.ts';
import { installCommand } from '../../../base/installed/packages.ts';
import type { Farm } from '../../../config/farm.ts';
import type { Finding } from '../../../doctor/finding.ts';
import type { FarmStatus } from '../../../nodes/machines/status.ts';
import { sssdDirectory } from '../settings.ts';
import { SssdClient } from './client.ts';
import { socketsOf } from './daemon.ts';

const check = 'sssd';
const timeoutMs = 5000;
const libraryDirectories = ['/usr/lib/x86_64-linux-gnu', '/usr/lib/aarch64-linux-gnu', '/usr/lib64'];

const bad = (message: string, hint: string): Finding => ({ check, state: 'bad', message, hint });

export async function serverFindings(farm: Farm, status: Pick<FarmStatus, 'serving'>): Promise<readonly Finding[]> {
  const directory = sssdDirectory(farm.directory);
  // A user who may not read the file cannot check it.
  const text = unlessError(['EACCES'], () => readInput(join(directory, 'sssd.conf'), 'settings').toString()) ?? '';
  const valuesOf = (key: string) =>
    [...text.matchAll(new RegExp(`^[ \\t]*${key}[ \\t]*=[ \\t]*(\\S(?:.*\\S)?)`, 'gm'))].map(([, value = '']) => value);
  const missing = [...new Set(valuesOf('id_provider'))]
    .filter((name) => !libraryDirectories.some((path) => existsSync(`${path}/sssd/libsss_${name}.so`)))
    .map((name) => `sssd-${name}`);
  if (missing.length > 0)
    return [bad(`the server asks the directory, and lacks ${missing.join(', ')}`, installCommand(...missing))];
  const authorities = valuesOf('ldap_tls_cacert').map((path) => path.replace(/^\/etc\/sssd(?=\/)/, () => directory));
  const absent = authorities.find((path) => !existsSync(path));
  const addresses = valuesOf('ldap_uri').flatMap((list) => list.split(/\s*,\s*/));
  const findings = [
    ...(absent === undefined
      ? (await Promise.all(addresses.map((address) => addressFindings(address, authorities)))).flat()
      : [bad(`there is no ${absent}`, 'copy the certificate that sssd.conf names there')]),
    ...(/^\s*access_provider\s*=|^\s*id_provider\s*=\s*ad\b/m.test(text) || text === '' ? [] : [admitsAll]),
    ...(status.serving ? await daemonFindings(farm) : []),
  ];
  return findings.length > 0 ? findings : [{ check, state: 'ok', message: 'nothing is missing' }];
}

const admitsAll: Finding = {
  check,
  state: 'warn',
  message: 'sssd.conf has no access_provider, so accounts that have expired can log in too',
  hint: 'for an example, see: farm docs nodes/ldap',
};

async function daemonFindings({ directory }: Farm): Promise<readonly Finding[]> {
  const sssd = new SssdClient(socketsOf(directory), AbortSignal.timeout(timeoutMs));
  try {
    await Promise.all([sssd.greet('nss'), sssd.greet('pam')]);
    return [];
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const hint =
      'if farm is a service, run farm unit --install, and see farm log --unit farm-sssd; otherwise see its log';
    return [bad(error.message, hint)];
  }
}

/** Connects to an LDAP server. It checks the certificate only against `authorities`, the files that sssd.conf names. */
async function addressFindings(address: string, authorities: readonly string[]): Promise<readonly Finding[]> {
  const url = URL.parse(address);
  if (url === null || !/^ldaps?:$/.test(url.protocol)) return [];
  const isSecure = url.protocol === 'ldaps:';
  const to = { host: url.hostname.replace(/^\[|\]$/g, ''), port: Number(url.port || (isSecure ? 636 : 389)) };
  const ca = isSecure ? authorities.map((path) => readInput(path, 'settings')) : [];
  const socket = ca.length > 0 ? connectTls({ ...to, ca }) : connect(to);
  try {
    await once(socket, ca.length > 0 ? 'secureConnect' : 'connect', { signal: AbortSignal.timeout(timeoutMs) });
    return [];
  } catch (error) {
    const message = `the server cannot connect to ${address}: ${errorMessage(error)}`;
    return [
      { check, state: 'warn', message, hint: 'check the address and the certificate in sssd.conf, and the network' },
    ];
  } finally {
    socket.destroy();
  }
}
