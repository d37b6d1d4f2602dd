// Tests extracting the file handle's owner from a call.
import { expect, test } from 'vitest';
import { ByteReader } from '../../../src/base/bytes.ts';
import { FileHandles } from '../../../src/protocols/nfs/handles.ts';
import { claimedOwner } from '../../../src/protocols/nfs/routing.ts';
import { padHandle } from '../../../src/protocols/nfs/v2/handle.ts';

const handle = new FileHandles(Buffer.from('key')).encode({ owner: 0x8123_4567, generation: 1, object: 2 });
const length = (bytes: number) => Buffer.from([0, 0, 0, bytes]);
const nfs = { program: 100_003, version: 3, procedure: 1 };

test.each([
  ['version 3', nfs, Buffer.concat([length(24), handle, Buffer.from('more')]), 0x8123_4567],
  ['version 2', { ...nfs, version: 2 }, padHandle(handle), 0x8123_4567],
  ['NFS_ACL', { ...nfs, program: 100_227 }, Buffer.concat([length(24), handle]), 0x8123_4567],
  ['a handle of another length', nfs, Buffer.concat([length(28), handle, Buffer.alloc(4)]), undefined],
  ['a handle that is cut off', nfs, Buffer.concat([length(24), handle]).subarray(0, 27), undefined],
  ['a handle of version 2 that is cut off', { ...nfs, version: 2 }, handle.subarray(0, 23), undefined],
  ['nothing', nfs, Buffer.alloc(0), undefined],
  ['NULL, with rubbish behind it', { ...nfs, procedure: 0 }, Buffer.concat([length(24), handle]), undefined],
  ['another program', { ...nfs, program: 100_005 }, Buffer.concat([length(24), handle]), undefined],
])('the owner in a call is found: %s', (_, call, args, owner) => {
  expect(claimedOwner(call, new ByteReader(args))).toBe(owner);
});
