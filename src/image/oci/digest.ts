// Verifies content digests with the algorithms registered in OCI image-spec 1.1 (descriptor.md, "Digests").
import { createHash, type Hash } from 'node:crypto';
import { FarmError } from '../../base/errors.ts';

export const digestPattern: RegExp = /^(?:sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})$/;

/** A content-addressed blob. */
export interface Blob {
  /** Expected digest, if the archive specifies one. */
  readonly digest: string | undefined;
  /** Expected size in bytes, if the archive specifies one. */
  readonly size: number | undefined;
}

/** Returns the name of a digest's algorithm, `sha256` or `sha512`. */
function algorithm(digest: string): string {
  return digest.slice(0, digest.indexOf(':'));
}

export function digestOf(bytes: Uint8Array, like = 'sha256:'): string {
  const name = algorithm(like);
  return `${name}:${createHash(name).update(bytes).digest('hex')}`;
}

/** Verifies a blob's size and digest incrementally. */
export class DigestVerifier {
  readonly blob: Blob;
  size = 0;
  private readonly hash: Hash | undefined;

  constructor(blob: Blob) {
    this.blob = blob;
    this.hash = blob.digest === undefined ? undefined : createHash(algorithm(blob.digest));
  }

  /** Throws `FarmError` `image.digest` as soon as the size is exceeded. */
  add(chunk: Uint8Array): void {
    this.size += chunk.length;
    if (this.blob.size !== undefined && this.size > this.blob.size)
      throw this.mismatchError(`more than the ${this.blob.size} bytes it should have`);
    this.hash?.update(chunk);
  }

  /** Checks size and digest. Throws `FarmError` `image.digest`. */
  end(): void {
    if (this.blob.size !== undefined && this.size !== this.blob.size)
      throw this.mismatchError(`${this.size} bytes, not ${this.blob.size}`);
    if (this.hash === undefined || this.blob.digest === undefined) return;
    const found = `${algorithm(this.blob.digest)}:${this.hash.digest('hex')}`;
    if (found !== this.blob.digest) throw this.mismatchError(`the digest ${found}`);
  }

  private mismatchError(what: string): FarmError {
    return new FarmError(
      'image.digest',
      `the blob ${this.blob.digest ?? 'of the archive'} has ${what}`,
      'it was damaged or changed on its way: get it again',
    );
  }
}

/** Checks a whole blob. Throws `FarmError` `image.digest`. */
export function checkBytes(bytes: Uint8Array, blob: Blob): void {
  const check = new DigestVerifier(blob);
  check.add(bytes);
  check.end();
}

/** Passes chunks through while verifying them. */
export async function* verifyStream(chunks: AsyncIterable<Uint8Array>, blob: Blob): AsyncGenerator<Uint8Array> {
  const check = new DigestVerifier(blob);
  for await (const chunk of chunks) {
    check.add(chunk);
    yield chunk;
  }
  check.end();
}
