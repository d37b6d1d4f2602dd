// Tests the check of a service user's paths against the kernel's ACLs. Needs root.
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, mkdirSync, mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { firstInaccessible } from '../../../src/cli/path-access.ts';

it.skipIf(process.getuid?.() !== 0)('admits a user or a group that only an ACL admits', () => {
  // TMPDIR may be closed to other users.
  const top = realpathSync(mkdtempSync('/tmp/farm-access-'));
  onTestFinished(() => rmSync(top, { recursive: true }));
  const closed = join(top, 'closed');
  mkdirSync(closed, { mode: 0o700 });
  chmodSync(top, 0o711);
  execFileSync('setfacl', ['-m', 'user:2001:x,group:3001:x', closed]);

  expect(firstInaccessible(closed, { uid: 2001, groups: [100] })).toBeUndefined();
  expect(firstInaccessible(closed, { uid: 2002, groups: [100, 3001] })).toBeUndefined();
  expect(firstInaccessible(closed, { uid: 2002, groups: [100] })).toBe(closed);

  // A service may lack the capability by which root enters everything.
  chownSync(closed, 2003, 2003);
  expect(firstInaccessible(closed, { uid: 0, groups: [0] })).toBe(closed);
});
