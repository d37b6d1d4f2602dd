// Stores a file that a node sends by PUT, such as a log or a crash dump.
import type { IncomingMessage } from 'node:http';
import type { Ipv4 } from '../../base/addresses.ts';
import { FarmError, systemCode } from '../../base/errors.ts';
import { openUpload, type UploadDirectory } from '../../base/upload.ts';

/** Returns a client's upload directory; undefined if it may not upload. */
export type UploadTo = (client: Ipv4) => UploadDirectory | undefined;

export type UploadResult =
  | { readonly kind: 'kept'; readonly name: string; readonly bytes: number }
  | { readonly kind: 'refused'; readonly status: 400 | 403 | 409 | 413; readonly message: string }
  /** The client disconnected; nothing is stored. */
  | { readonly kind: 'gone' };

/** Path of an upload: `/uploads/NAME`. */
const resource = /^\/uploads\/([\w+][\w.+-]{0,199})$/;

/**
 * Stores the body of a PUT of `path`. `progress` is called with the bytes so far. Throws `upload.failed` when the file
 * cannot be written.
 */
export async function receiveUpload(
  destination: UploadDirectory | undefined,
  path: string,
  request: IncomingMessage,
  progress: (bytes: number) => void,
): Promise<UploadResult> {
  if (destination === undefined)
    return { kind: 'refused', status: 403, message: 'This server does not accept uploads from you' };
  const name = resource.exec(path)?.[1];
  if (name === undefined)
    return {
      kind: 'refused',
      status: 400,
      message: 'Send it to /uploads/NAME, with letters, digits, dots and dashes in NAME',
    };
  try {
    return await receive(destination, name, request, progress);
  } catch (error) {
    if (error instanceof FarmError && error.code === 'upload.full')
      return { kind: 'refused', status: 413, message: error.message };
    if (error instanceof FarmError && error.code === 'upload.exists')
      return { kind: 'refused', status: 409, message: error.message };
    const reason = systemCode(error) ?? 'see cause';
    throw new FarmError(
      'upload.failed',
      `${destination.directory}/${name} cannot be written: ${reason}`,
      'free some disk space, or fix the permissions',
      error,
    );
  }
}

async function receive(
  destination: UploadDirectory,
  name: string,
  request: IncomingMessage,
  progress: (bytes: number) => void,
): Promise<UploadResult> {
  const file = await openUpload(
    { ...destination, name, replace: destination.replace ?? true },
    Number(request.headers['content-length'] ?? 0),
  );
  let bytes = 0;
  try {
    for await (const chunk of request.iterator({ destroyOnReturn: false })) {
      const buffer = Buffer.from(chunk);
      bytes += buffer.length;
      await file.write(buffer);
      progress(bytes);
    }
    await file.commit();
    return { kind: 'kept', name, bytes };
  } catch (error) {
    if (request.destroyed && !request.complete) return { kind: 'gone' };
    throw error;
  } finally {
    await file.discard();
  }
}
