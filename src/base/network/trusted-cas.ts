// Decides which CAs farm trusts as a TLS client: those that curl on this machine trusts, and those of Node.js. Most
// builds of Node.js ignore the system's, among which is a site's own.
import { createSecureContext, getCACertificates, type SecureContext, setDefaultCACertificates } from 'node:tls';
import { systemCode } from '../errors.ts';

let context: SecureContext | undefined;

/** Returns the `secureContext` for a connection to a server outside the farm. Node.js reads the system's CAs once. */
export function trustedCas(): SecureContext {
  if (context === undefined) {
    const certificates = [...getCACertificates('default'), ...getCACertificates('system')];
    // Node.js uses no other CAs than these for the connection to an https:// proxy.
    setDefaultCACertificates(certificates);
    context = contextTrusting(certificates);
  }
  return context;
}

/** Like curl, this accepts an intermediate CA without its root, since a site often hands out only its issuing CA. */
export function contextTrusting(ca: string | string[]): SecureContext {
  return createSecureContext({ ca, allowPartialTrustChain: true });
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
