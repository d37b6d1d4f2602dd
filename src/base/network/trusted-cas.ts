// Decides which CAs farm trusts as a TLS client: those that curl on this machine trusts, and those of Node.js. Most
// builds of Node.js ignore the system's, among which is a site's own.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';
import { systemCode, unlessError } from '../errors.ts';

/** The bundles that update-ca-certificates and update-ca-trust write on Debian, Red Hat and SUSE. */
const systemBundles = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/ca-bundle.pem',
];
const systemDirectory = '/etc/ssl/certs';

/** OpenSSL reads only the files of a directory that are named by a hash: openssl-rehash(1). */
const hashedName = /^[0-9a-f]{8}\.\d+$/;

/** OpenSSL also passes over such files. A certificate that needed one is then reported as untrusted. */
const unusable = ['ENOENT', 'ENOTDIR', 'EISDIR', 'EACCES'];

/** A server that runs for years must learn of a new CA, but a room's BMCs should not each cost a reading of all. */
const contextLifeMs = 10_000;

let cached: { readonly context: SecureContext; readonly madeAt: number } | undefined;

/** Returns the `secureContext` for a connection to a server outside the farm. */
export function trustedCas(): SecureContext {
  const now = performance.now();
  if (cached === undefined || now - cached.madeAt > contextLifeMs)
    cached = { context: contextTrusting(trustedCertificates(process.env)), madeAt: now };
  return cached.context;
}

/** Like curl, this accepts an intermediate CA without its root, since a site often hands out only its issuing CA. */
export function contextTrusting(ca: string | string[]): SecureContext {
  return createSecureContext({ ca, allowPartialTrustChain: true });
}

/** Returns each certificate apart, so that a damaged one does not hide those after it. */
function trustedCertificates(env: NodeJS.ProcessEnv): string[] {
  const bundles = env['SSL_CERT_FILE'] ? [env['SSL_CERT_FILE']] : systemBundles;
  const directories = env['SSL_CERT_DIR'] ? env['SSL_CERT_DIR'].split(':') : [systemDirectory];
  const extra = env['NODE_EXTRA_CA_CERTS'] ? [env['NODE_EXTRA_CA_CERTS']] : [];
  const files = [...bundles, ...directories.flatMap(hashedFiles), ...extra];
  return [...new Set([...rootCertificates, ...files.flatMap(certificatesIn)])];
}

function hashedFiles(directory: string): readonly string[] {
  const names = unlessError(unusable, () => readdirSync(directory)) ?? [];
  return names.filter((name) => hashedName.test(name)).map((name) => join(directory, name));
}

function certificatesIn(path: string): readonly string[] {
  const text = unlessError(unusable, () => readFileSync(path, 'latin1')) ?? '';
  return text.match(/-----BEGIN [A-Z0-9 ]*CERTIFICATE-----[^-]+-----END [A-Z0-9 ]*CERTIFICATE-----/g) ?? [];
}

/** The codes of "X509 certificate error codes" in the manual of Node.js, and that for a wrong host name. */
const certificateCodes =
  /CERT|CRL|^UNABLE_TO_|^(INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED|HOSTNAME_MISMATCH|UNSPECIFIED)$/;

/** Returns true if a connection failed because the server's certificate was not accepted. */
export function isCertificateError(error: unknown): boolean {
  return certificateCodes.test(systemCode(error) ?? '');
}

export interface CertificateProblem {
  /** `issuer` is the only kind that another CA can cure. */
  readonly kind: 'name' | 'date' | 'issuer';
  readonly reason: string;
}

const problems: Readonly<Record<string, CertificateProblem>> = {
  ERR_TLS_CERT_ALTNAME_INVALID: { kind: 'name', reason: 'it was issued for another name or address' },
  CERT_HAS_EXPIRED: { kind: 'date', reason: 'it or its CA has expired' },
  CERT_NOT_YET_VALID: { kind: 'date', reason: 'it or its CA is not valid yet' },
  DEPTH_ZERO_SELF_SIGNED_CERT: { kind: 'issuer', reason: 'it is self-signed' },
  SELF_SIGNED_CERT_IN_CHAIN: { kind: 'issuer', reason: 'its CA is unknown' },
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: { kind: 'issuer', reason: 'its CA is unknown' },
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: { kind: 'issuer', reason: 'its CA is unknown' },
};

/** Explains the code of a certificate error. A rare code is explained by `message`. */
export function certificateProblem(code: string, message: string = code): CertificateProblem {
  return problems[code] ?? { kind: 'issuer', reason: message };
}
