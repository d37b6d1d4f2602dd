// Loads and validates the TLS certificate and key, and reloads them on renewal.

import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { withPlainSpacing } from '../../base/files/plain-spacing.ts';
import { readInput } from '../../base/files/read-input.ts';
import type { Log } from '../../base/log.ts';
import { shellWord } from '../../base/shell.ts';

/** Each is a path or PEM text. The certificate may be followed by its issuer chain. */
export interface TlsFiles {
  readonly certificate: string;
  readonly key: string;
}

export interface TlsMaterial {
  readonly cert: string;
  readonly key: string;
  /** For display. */
  readonly subject: string;
  /** Start and end of the certificate's validity, in milliseconds since the epoch. */
  readonly validFrom: number;
  readonly validTo: number;
}

const pem = /-----BEGIN [A-Z0-9 ]+-----/;

/** A renewal writes two files in sequence, so they are loaded only once two polls agree. */
const pollIntervalMs = 5000;

/** Warn this long before expiry. certbot renews with 30 days left, so renewal has failed by then. */
const expiryWarningMs = 14 * 86_400_000;

const warningIntervalMs = 86_400_000;

/**
 * Reads certificate and key and checks both. Throws `FarmError`: `tls.absent`, `tls.unreadable`, `tls.certificate`,
 * `tls.key`, `tls.mismatch`.
 */
export function readTls(files: TlsFiles): TlsMaterial {
  const cert = readPem(files.certificate, 'certificate');
  const key = readPem(files.key, 'key');
  const certificate = parseCertificate(cert, files.certificate);
  if (!certificate.checkPrivateKey(parseKey(key, files.key))) {
    throw new FarmError(
      'tls.mismatch',
      `the key ${describeSource(files.key)} does not belong to the certificate ${describeSource(files.certificate)} (${certificate.subject.replaceAll('\n', ', ')})`,
      "use the key and the certificate of the same renewal; in a chain, put the server's own certificate first",
    );
  }
  try {
    createSecureContext({ cert, key }); // also parses the chain and rejects short keys
  } catch (error) {
    throw new FarmError(
      'tls.certificate',
      `${describeSource(files.certificate)} cannot be served: ${errorMessage(error)}`,
      'check each certificate in the file: one is damaged, or its key is too short',
      error,
    );
  }
  return {
    cert,
    key,
    subject: certificate.subject.replaceAll('\n', ', '),
    validFrom: Date.parse(certificate.validFrom),
    validTo: Date.parse(certificate.validTo),
  };
}

function readPem(source: string, what: string): string {
  if (pem.test(source)) return source;
  try {
    return withPlainSpacing(readInput(source, 'settings').toString());
  } catch (error) {
    if (systemCode(error) === 'ENOENT') {
      throw new FarmError(
        'tls.absent',
        `the TLS ${what} ${source} does not exist`,
        `put it there, or correct tls.${what} in farm.yaml`,
        error,
      );
    }
    throw new FarmError(
      'tls.unreadable',
      `the TLS ${what} ${source} cannot be read: ${errorMessage(error)}`,
      'give the server read permission',
      error,
    );
  }
}

function parseCertificate(cert: string, source: string): X509Certificate {
  try {
    return new X509Certificate(cert);
  } catch (error) {
    throw new FarmError(
      'tls.certificate',
      `${describeSource(source)} is not a PEM certificate: ${errorMessage(error)}`,
      'use a file that begins with -----BEGIN CERTIFICATE-----',
      error,
    );
  }
}

function parseKey(key: string, source: string): KeyObject {
  try {
    return createPrivateKey(key);
  } catch (error) {
    const isLocked = /ENCRYPTED/.test(key);
    throw new FarmError(
      'tls.key',
      isLocked
        ? `the key ${describeSource(source)} has a passphrase, which the server cannot prompt for`
        : `${describeSource(source)} is not a PEM private key: ${errorMessage(error)}`,
      isLocked
        ? `remove the passphrase with: openssl pkey -in ${shellWord(describeSource(source))} -out FILE`
        : 'use a file that begins with a line such as -----BEGIN PRIVATE KEY-----',
      error,
    );
  }
}

function describeSource(source: string): string {
  return pem.test(source) ? 'given as text' : source;
}

/** Returns a warning if the certificate is expired, not yet valid or about to expire. */
export function validityWarning(
  { subject, validFrom, validTo }: TlsMaterial,
  now: number,
): { readonly reason: string; readonly hint: string } | undefined {
  const day = (time: number) => new Date(time).toISOString().slice(0, 10);
  if (now > validTo)
    return {
      reason: `the certificate of ${subject} expired on ${day(validTo)}: clients refuse it`,
      hint: 'renew it; it is reloaded without a restart',
    };
  if (now < validFrom)
    return {
      reason: `the certificate of ${subject} is valid from ${day(validFrom)} on: clients refuse it`,
      hint: 'check the clock of this machine',
    };
  if (validTo - now < expiryWarningMs)
    return {
      reason: `the certificate of ${subject} expires on ${day(validTo)}`,
      hint: 'renew it; it is reloaded without a restart',
    };
  return undefined;
}

function logValidityWarning(material: TlsMaterial, log: Log, clock: Clock): void {
  const found = validityWarning(material, clock.now());
  if (found !== undefined)
    log(clock.now() > material.validTo || clock.now() < material.validFrom ? 'error' : 'warn', 'tls.doubtful', {
      ...found,
    });
}

export interface TlsWatch {
  readonly files: TlsFiles;
  /** The pair currently in use. */
  readonly served: TlsMaterial;
  /** Called with each new valid pair. */
  readonly renewed: (material: TlsMaterial) => void;
  readonly log: Log;
  readonly clock: Clock;
  /** Poll interval in milliseconds. */
  readonly every?: number | undefined;
}

/**
 * Reloads renewed files; an invalid pair is logged and ignored. Validity warnings are logged at start, on renewal and
 * daily. Polls, because the path is often a symlink chain into a directory that gets replaced. Returns a function that
 * stops watching.
 */
export function watchTls({ files, served, renewed, log, clock, every = pollIntervalMs }: TlsWatch): () => void {
  let current = served;
  let lastChecked = `${served.cert}\0${served.key}`;
  let last = lastChecked;
  let warnedAt = 0;

  function checkValidity(): void {
    logValidityWarning(current, log, clock);
    warnedAt = clock.now();
  }

  function poll(): void {
    if (Math.abs(clock.now() - warnedAt) >= warningIntervalMs) checkValidity(); // the clock may have stepped back
    const now = contents(files);
    const isStable = now === last;
    last = now;
    if (!isStable || now === lastChecked) return;
    lastChecked = now;
    try {
      current = readTls(files);
      renewed(current);
      log('info', 'tls.renewed', { subject: current.subject, until: new Date(current.validTo).toISOString() });
      checkValidity();
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      log('error', 'tls.refused', { code: error.code, reason: error.message, hint: error.hint });
    }
  }
  checkValidity();
  const timer = setInterval(poll, every).unref();
  return () => clearInterval(timer);
}

/** Returns the text of both files, or the reason why they cannot be read. */
function contents({ certificate, key }: TlsFiles): string {
  try {
    return `${readPem(certificate, 'certificate')}\0${readPem(key, 'key')}`;
  } catch (error) {
    return errorMessage(error);
  }
}
