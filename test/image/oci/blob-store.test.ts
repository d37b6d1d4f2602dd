// Tests that the owner of images/ can use blobs that root has pulled.
import { chownSync, lstatSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { blobStoreName, cacheBlob } from '../../../src/image/oci/blob-store.ts';
import { needs } from '../../support/needs.ts';

it('blobs pulled by root belong to the owner of images/', needs('root'), () => {
  const images = mkdtempSync(join(tmpdir(), 'farm-blobs-'));
  const store = join(images, blobStoreName);
  chownSync(images, 1234, 5678);
  for (const what of ['whole', 'beginning'] as const) {
    writeFileSync(join(images, what), '');
    cacheBlob(store, what, join(images, what), what);
  }
  for (const path of ['.', 'whole', 'beginning.part'])
    expect(lstatSync(join(store, path))).toMatchObject({ uid: 1234, gid: 5678 });
  rmSync(images, { recursive: true });
});
