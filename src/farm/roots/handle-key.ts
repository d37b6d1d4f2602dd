// Derives the key of NFS file handles from the farm's secret.
import { createHmac } from 'node:crypto';

/** Returns the key that signs NFS file handles. */
export function handleKey(key: Buffer): Buffer {
  return createHmac('sha256', key).update('nfs handles').digest();
}
