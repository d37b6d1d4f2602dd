// Makes the certificate of a farm whose `tls` names none: signed by itself, by openssl-req(1).
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { sentence, systemCode } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { giveToOwner } from '../base/owner.ts';
import { run } from '../base/processes.ts';
import { ownCertificate } from '../farm/config/directory.ts';
import type { Farm } from '../farm/config/farm.ts';
import { replaceFile } from '../farm/edit/edit-config.ts';

/** Days for which the certificate is valid: Apple's systems take no longer ones. */
const validDays = 825;
/** Milliseconds before its end at which the certificate is made anew. */
const renewal = 60 * 86_400_000;

/**
 * Makes the file with key and certificate, unless it is good for all of the server's addresses. Throws `program.missing`, `program.failed` and errors of the
 * file system, but only if there is no older certificate to go on with.
 */
export async function makeOwnCertificate({ directory, name, networks, tls }: Farm, now: number, log: Log): Promise<void> {
  const path = ownCertificate(directory);
  if (tls?.certificate !== path) return;
  const addresses = [...new Set(networks.map(({ server }) => server))];
  const old = readCertificate(path);
  if (old !== undefined && Date.parse(old.validTo) - now > renewal && addresses.every((address) => old.checkIP(address) !== undefined)) return;
  try {
    replaceFile(path, await newPair(name, addresses), 0o600);
    giveToOwner(path, directory);
  } catch (error) {
    if (old === undefined) throw error;
    log('warn', 'tls.unrenewed', { path, reason: sentence(error) });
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
    ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', '-', '-days', String(validDays)],
    ...['-subj', `/CN=${name}`, '-addext', `subjectAltName=${addresses.map((address) => `IP:${address}`).join(',')}`],
    ...['-addext', 'basicConstraints=critical,CA:FALSE', '-addext', 'extendedKeyUsage=serverAuth'],
  ]);
}
