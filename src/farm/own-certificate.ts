// Makes the certificate of a farm whose `tls` names none: signed by itself, by openssl-req(1).
import { X509Certificate } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { giveToOwner } from '../base/owner.ts';
import { run } from '../base/processes.ts';
import { ownCertificate } from './config/directory.ts';
import type { Farm } from './config/farm.ts';
import { replaceFile } from './edit/edit-config.ts';

/** Days for which the certificate is valid: Apple's systems take no longer ones. */
const validDays = 825;
/** Milliseconds before its end at which the certificate is made anew. */
const renewal = 60 * 86_400_000;

/** Makes the file with key and certificate, unless it is good for all of the server's addresses. Throws `program.missing`, `program.failed`. */
export async function makeOwnCertificate({ directory, name, networks, tls }: Farm, now: number): Promise<void> {
  const path = ownCertificate(directory);
  if (tls?.certificate !== path) return;
  const addresses = [...new Set(networks.map(({ server }) => server))];
  if (existsSync(path)) {
    const made = new X509Certificate(readFileSync(path));
    if (Date.parse(made.validTo) - now > renewal && addresses.every((address) => made.checkIP(address) !== undefined)) return;
  }
  const pair = await run('openssl', [
    ...['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', '-', '-days', String(validDays)],
    ...['-subj', `/CN=${name}`, '-addext', `subjectAltName=${addresses.map((address) => `IP:${address}`).join(',')}`],
    ...['-addext', 'basicConstraints=critical,CA:FALSE', '-addext', 'extendedKeyUsage=serverAuth'],
  ]);
  replaceFile(path, pair.toString(), 0o600);
  giveToOwner(path, directory);
}
