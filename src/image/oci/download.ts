// Downloads and verifies a blob, resuming with range requests (RFC 9110 14).
import { closeSync, fsyncSync, ftruncateSync, openSync, rmSync, statSync, writeSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { cacheBlob, dropBlob, takeCachedBlob } from './blob-store.ts';
import { type Blob, DigestVerifier } from './digest.ts';
import { type Span, spanBytes } from './layer.ts';
import { TransientError } from './registry-http.ts';
import { type RetryOptions, withRetries } from './retry.ts';

export interface DownloadOptions extends RetryOptions {
  /** Directory for the blobs; the caller has to remove it. */
  readonly directory: string;
  /** Blob cache directory; undefined disables caching. */
  readonly store?: string | undefined;
  /** Called with the number of bytes received since the last call. */
  readonly onBytes: (count: number) => void;
}

type Get = (headers: Readonly<Record<string, string>>) => Promise<IncomingMessage>;

/**
 * Resumes from the cache and after connection failures, while attempts make progress. Throws `FarmError`
 * (`image.digest`, `registry.*`) or an error from `get`.
 */
export async function download(
  options: DownloadOptions,
  blob: Blob & { readonly digest: string },
  get: Get,
): Promise<Span> {
  const name = blob.digest.replace(':', '-');
  const path = join(options.directory, name);
  const cached =
    options.store === undefined ? undefined : await readCached(options.store, name, path, blob, options.signal);
  if (cached !== undefined) options.onBytes(cached.check.size);
  if (cached?.isWhole === true) return { path, offset: 0, size: cached.check.size };
  let check = cached?.check ?? new DigestVerifier(blob);
  const fd = openSync(path, cached === undefined ? 'w' : 'r+', 0o600);
  const attempt = async (): Promise<void> => {
    if (check.size === blob.size) return; // the connection broke after the last byte
    const response = await get(check.size === 0 ? {} : { range: `bytes=${check.size}-` });
    if (check.size > 0 && !resumesAt(response, check.size)) {
      ftruncateSync(fd, 0); // no range support: start over
      check = new DigestVerifier(blob);
    }
    await receive(response, blob.digest, (bytes) => {
      check.add(bytes);
      for (let done = 0; done < bytes.length;)
        done += writeSync(fd, bytes, done, bytes.length - done, check.size - bytes.length + done);
      options.onBytes(bytes.length);
    });
    if (blob.size !== undefined && check.size < blob.size)
      throw new TransientError(`the blob ${blob.digest} ended after ${check.size} of ${blob.size} bytes`);
  };
  try {
    await withRetries(options, attempt, () => check.size);
    check.end();
    fsyncSync(fd);
    if (options.store !== undefined) cacheBlob(options.store, name, path, 'whole');
  } catch (error) {
    // Do not cache corrupt data, which the next attempt would resume from.
    if (options.store !== undefined && !(error instanceof FarmError && error.code === 'image.digest'))
      cacheBlob(options.store, name, path, 'beginning');
    throw error;
  } finally {
    closeSync(fd);
  }
  return { path, offset: 0, size: check.size };
}

/** Verifies the cached part of a blob. Returns undefined if it is absent or corrupt. */
async function readCached(
  store: string,
  name: string,
  path: string,
  blob: Blob,
  signal: AbortSignal,
): Promise<{ readonly check: DigestVerifier; readonly isWhole: boolean } | undefined> {
  if (takeCachedBlob(store, name, path) === 'nothing') return undefined;
  const check = new DigestVerifier(blob);
  try {
    for await (const bytes of spanBytes({ path, offset: 0, size: statSync(path).size }, signal)) check.add(bytes);
    const isWhole = check.size === blob.size;
    if (isWhole) check.end();
    return { check, isWhole };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    // Local corruption: pull the blob again.
    dropBlob(store, name);
    rmSync(path);
    return undefined;
  }
}

function resumesAt({ statusCode, headers }: IncomingMessage, from: number): boolean {
  return statusCode === 206 && headers['content-range']?.startsWith(`bytes ${from}-`) === true;
}

/** Reads the response. Errors from `onChunk` (bad digest, full disk) are not treated as connection failures. */
async function receive(response: IncomingMessage, digest: string, onChunk: (bytes: Buffer) => void): Promise<void> {
  const chunks = response[Symbol.asyncIterator]();
  try {
    for (;;) {
      const next = await chunks.next().catch((error: unknown) => {
        throw new TransientError(`the blob ${digest} broke off: ${errorMessage(error)}`, undefined, error);
      });
      if (next.done === true) return;
      onChunk(next.value);
    }
  } finally {
    response.destroy();
  }
}
