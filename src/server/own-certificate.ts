// Generates a self-signed certificate with openssl-req(1) if `tls` names none.
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { errorMessage, systemCode } from '../base/errors.ts';
import { chownToDirectoryOwner } from '../base/files/owner.ts';
import { replaceFile } from '../base/files/replace-file.ts';
import type { Log } from '../base/log.ts';
import { run } from '../base/processes.ts';
import { ownCertificate } from '../config/directory.ts';
import type { Farm } from '../config/farm.ts';

/** The maximum that Apple systems accept. */
const validDays = 825;
const renewBeforeMs = 60 * 86_400_000;

/**
 * Generates key and certificate unless still valid for all server addresses. Throws `program.missing`, `program.failed`
 * or file system errors only if no older certificate exists.
 */
export async function ensureSelfSignedCertificate(
  { directory, name, networks, tls }: Farm,
  now: number,
  log: Log,
): Promise<void> {
  const path = ownCertificate(directory);
  if (tls?.certificate !== path) return;
  const addresses = [...new Set(networks.map(({ server }) => server))];
  const old = readCertificate(path);
  if (
    old !== undefined &&
    Date.parse(old.validTo) - now > renewBeforeMs &&
    addresses.every((address) => old.checkIP(address) !== undefined)
  )
    return;
  try {
    replaceFile(path, await newPair(name, addresses), 0o600);
    chownToDirectoryOwner(path, directory);
  } catch (error) {
    if (old === undefined) throw error;
    log('warn', 'tls.unrenewed', { path, reason: errorMessage(error) });
  }
}

/** Returns undefined if the file is missing or damaged. */
function readCertificate(path: string): X509Certificate | undefined {
  try {
    return existsSync(path) ? new X509Certificate(readFileSync(path)) : undefined;
  } catch (error) {
    if (systemCode(error)?.startsWith('ERR_OSSL') === true) return undefined;
    throw error;
  }
}

function newPair(name: string, addresses: readonly string[]): Promise<Buffer> {
  return run('openssl', [
    'req',
    '-x509',
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:prime256v1',
    '-nodes',
    '-keyout',
    '-',
    '-days',
    String(validDays),
    '-subj',
    `/CN=${name}`,
    '-addext',
    `subjectAltName=${addresses.map((address) => `IP:${address}`).join(',')}`,
    '-addext',
    'basicConstraints=critical,CA:FALSE',
    '-addext',
    'extendedKeyUsage=serverAuth',
  ]);
}
