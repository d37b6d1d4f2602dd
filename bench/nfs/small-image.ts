// Builds a small image for NFS smoke runs, with truncated versions of the files that a recorded boot reads.
import { makeImage } from '../../test/support/made-image.ts';

/** Applies to all files except the streamed one. */
const bytesMax = 65_536;
const streamed = { path: '/usr/lib/x86_64-linux-gnu/libc.so.6', bytes: 2 * 2 ** 20 };

/** Publishes the image in `images` as `debian-13`. */
export async function makeSmallImage(
  images: string,
  operations: readonly { readonly operation: string; readonly path: string }[],
): Promise<void> {
  const read = new Set(operations.filter(({ operation }) => operation === 'read').map(({ path }) => path));
  const files = Object.fromEntries(
    [...read].map((path) => [path.slice(1), 'x'.repeat(path === streamed.path ? streamed.bytes : bytesMax)]),
  );
  await makeImage(images, { name: 'debian-13', files });
}
