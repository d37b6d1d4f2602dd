// Reads an object's ACLs as a text that can be compared and recorded. It is empty if the object has none.
import type { BigIntStats } from 'node:fs';
import { type AclKind, readAcl, readAclSync } from '../../../base/disk/system-calls.ts';

/** Throws system errors. */
export async function aclText(path: Buffer, stat: BigIntStats): Promise<string> {
  return textOf(await Promise.all(kindsOf(stat).map((kind) => readAcl(terminated(path), kind))));
}

/** Throws system errors. */
export function aclTextSync(path: Buffer, stat: BigIntStats): string {
  return textOf(kindsOf(stat).map((kind) => readAclSync(terminated(path), kind)));
}

function kindsOf(stat: BigIntStats): readonly AclKind[] {
  if (stat.isSymbolicLink()) return [];
  return stat.isDirectory() ? ['access', 'default'] : ['access'];
}

function terminated(path: Buffer): Buffer {
  return Buffer.concat([path, Buffer.alloc(1)]);
}

function textOf(acls: readonly Buffer[]): string {
  return acls
    .map((acl) => acl.toString('base64'))
    .join(' ')
    .trimEnd();
}
