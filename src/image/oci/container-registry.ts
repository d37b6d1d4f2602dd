// Pulls from a registry: OCI distribution-spec 1.1 ("Pulling manifests", "Pulling blobs"), with token authentication.
// With skopeo in its place, imports would fail on every server that lacks that program.
import type { IncomingMessage } from 'node:http';
import { FarmError } from '../../base/errors.ts';
import { readChallenge } from './challenge.ts';
import { type Blob, checkBytes, digestOf } from './digest.ts';
import { indexTypes, manifestTypes, maxDocumentBytes } from './documents.ts';
import { type DownloadOptions, download } from './download.ts';
import type { Span } from './layer.ts';
import { registryHost } from './reference.ts';
import { readResponseBody, sendRegistryRequest } from './registry-http.ts';
import { withRetries } from './retry.ts';
import { type AccessOptions, accessDeniedError, authorizationFor, checkResponse } from './token.ts';

export interface Registry {
  /**
   * Fetches a manifest and verifies its digest. Defaults to the reference's tag or digest; `digest` selects another in
   * the same repository.
   */
  readonly manifest: (digest?: string) => Promise<{ readonly bytes: Buffer; readonly digest: string }>;
  /** Fetches and verifies a small blob. */
  readonly document: (blob: Blob & { readonly digest: string }) => Promise<Buffer>;
  /** Downloads a blob to a file and verifies it. */
  readonly blob: (blob: Blob & { readonly digest: string }) => Promise<Span>;
}

export interface RegistryOptions extends AccessOptions, DownloadOptions {}

/** Creates a registry client. Its methods throw `FarmError` (`registry.*`, `image.digest`) or the abort reason. */
export function openRegistry(options: RegistryOptions): Registry {
  const { reference, plain, credential, env, signal } = options;
  const origin = `${plain ? 'http' : 'https'}://${registryHost(reference.domain)}`;
  const url = (kind: 'manifests' | 'blobs', name: string): URL =>
    new URL(`/v2/${reference.repository}/${kind}/${name}`, origin);
  const authority = { header: credential?.kind === 'bearer' ? `Bearer ${credential.token}` : undefined };

  const get = async (
    kind: 'manifests' | 'blobs',
    name: string,
    headers: Readonly<Record<string, string>>,
  ): Promise<IncomingMessage> => {
    for (let isRetry = false; ; isRetry = true) {
      const { header } = authority;
      const response = await sendRegistryRequest({
        url: url(kind, name),
        method: 'GET',
        headers: { ...headers, ...(header === undefined ? {} : { authorization: header }) },
        env,
        signal,
      });
      if (response.statusCode !== 401 || isRetry) return checkResponse(response, reference, credential);
      response.destroy();
      authority.header = await authorizationFor(readChallenge(response.headers['www-authenticate'] ?? ''), options);
      if (authority.header === undefined) throw accessDeniedError(reference, credential, '');
    }
  };
  const fetchDocument = (
    kind: 'manifests' | 'blobs',
    name: string,
    headers: Readonly<Record<string, string>>,
  ): Promise<Buffer> =>
    withRetries(options, async () =>
      readResponseBody(
        await get(kind, name, headers),
        maxDocumentBytes,
        `the ${kind === 'blobs' ? 'blob' : 'manifest'} ${name}`,
      ),
    );

  return {
    manifest: async (digest = reference.digest) => {
      const bytes = await fetchDocument('manifests', digest ?? reference.tag, {
        accept: [...indexTypes, ...manifestTypes].join(', '),
      });
      const found = digestOf(bytes, digest);
      if (digest === undefined || digest === found) return { bytes, digest: found };
      throw new FarmError(
        'image.digest',
        `${reference.domain} returned content with the digest ${found} for ${digest}`,
        'it was damaged or changed on its way: try again',
      );
    },
    document: async (blob) => {
      const bytes = await fetchDocument('blobs', blob.digest, {});
      checkBytes(bytes, blob);
      return bytes;
    },
    blob: (blob) => download(options, blob, (headers) => get('blobs', blob.digest, headers)),
  };
}
