// Detects and decompresses streams: gzip (RFC 1952) and zstd (RFC 8878) in process; xz and bzip2 with external programs.
import { Readable, type Transform } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { constants, createGunzip, createZstdDecompress } from 'node:zlib';
import { FarmError, systemCode } from '../../base/errors.ts';
import { failureOf, startProgram } from '../../base/processes.ts';

type Compression = 'gzip' | 'xz' | 'zstd' | 'bzip2';

/** Magic numbers, in hex. */
const magics: readonly (readonly [magic: string, packer: Compression])[] = [
  ['1f8b', 'gzip'],
  ['fd377a585a00', 'xz'],
  ['28b52ffd', 'zstd'],
  ['502a4d18', 'zstd'], // skippable frame, which zstd:chunked could start with
  ['425a68', 'bzip2'],
];

/** Bytes that `detectCompression` needs. */
export const magicBytes = 6;

export function detectCompression(start: Buffer): Compression | undefined {
  const hex = start.toString('hex');
  return magics.find(([magic]) => hex.startsWith(magic))?.[1];
}

/** Both allow 256 MiB, since a hostile stream can demand excessive memory. */
const limits = { xz: ['--memlimit-decompress=256MiB'], bzip2: [] } as const;
const zstdOptions = { params: { [constants.ZSTD_d_windowLogMax]: 28 }, rejectGarbageAfterEnd: true };

/**
 * Unrecognized data passes through unchanged. Throws `FarmError` `program.missing`, `image.packed` or an error from
 * `chunks`.
 */
export async function* decompressed(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
  const source = chunks[Symbol.asyncIterator]();
  const first: Uint8Array[] = [];
  for (let have = 0; have < magicBytes;) {
    const { done, value } = await source.next();
    if (done === true) break;
    first.push(value);
    have += value.length;
  }
  const all = (async function* (): AsyncGenerator<Uint8Array> {
    yield* first;
    yield* { [Symbol.asyncIterator]: () => source };
  })();
  const compression = detectCompression(Buffer.concat(first).subarray(0, magicBytes));
  if (compression === undefined) yield* all;
  else if (compression === 'gzip') yield* inProcess(all, compression, createGunzip());
  else if (compression === 'zstd') yield* inProcess(all, compression, createZstdDecompress(zstdOptions));
  else yield* byProgram(all, compression, limits[compression]);
}

async function* inProcess(
  chunks: AsyncIterable<Uint8Array>,
  compression: Compression,
  unpacker: Transform,
): AsyncGenerator<Uint8Array> {
  const fed = pipeline(Readable.from(chunks, { objectMode: false }), unpacker);
  fed.catch(() => {}); // rethrown by the loop below
  try {
    for await (const chunk of unpacker) yield chunk;
  } catch (error) {
    if (!/^(?:Z_|ZSTD_|ERR_TRAILING_JUNK_)/.test(systemCode(error) ?? '')) throw error;
    throw new FarmError(
      'image.packed',
      `the ${compression} data is damaged: ${error instanceof Error ? error.message : ''}`,
      undefined,
      error,
    );
  }
}

async function* byProgram(
  chunks: AsyncIterable<Uint8Array>,
  program: string,
  args: readonly string[],
): AsyncGenerator<Uint8Array> {
  const { stdin, stdout, ended, kill } = startProgram(program, ['--decompress', '--stdout', '--quiet', ...args]);
  const fed = pipeline(Readable.from(chunks, { objectMode: false }), stdin);
  fed.catch(() => stdout.destroy());
  let stoppedEarly = true;
  try {
    for await (const chunk of stdout) yield chunk;
    stoppedEarly = false;
  } catch (error) {
    if (systemCode(error) !== 'ERR_STREAM_PREMATURE_CLOSE') throw error; // the underlying error is thrown below
  } finally {
    if (stoppedEarly) kill();
  }
  const [feeding] = await Promise.allSettled([fed]);
  const failure = await failureOf(ended);
  // The exit status is more informative than EPIPE.
  if (feeding.status === 'rejected' && systemCode(feeding.reason) !== 'EPIPE') throw feeding.reason;
  if (failure !== undefined)
    throw new FarmError('image.packed', `the ${program} data is damaged: ${failure.stderr.join('\n').slice(0, 500)}`);
}
