// The warning of `farm doctor` and `farm image import` about credentials in an image.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { imageSecretFindings } from '../../src/doctor/images/image-secrets.ts';
import { findVersion } from '../../src/image-store/stored-images.ts';
import { makeImage } from '../support/made-image.ts';

async function findingsFor(files: Readonly<Record<string, string>>, mode = 0o644) {
  const farm = mkdtempSync(join(tmpdir(), 'farm-secrets-'));
  await makeImage(join(farm, 'images'), { name: 'server', files, mode });
  return imageSecretFindings(findVersion(farm, 'server'));
}

test.each([
  ['etc/shadow', 'root:*:1::::::\nann:$y$j9T$salt$hash:1::::::\n'],
  ['etc/shadow-', 'ann:!$6$salt$hash:1::::::\n'],
  ['etc/krb5.keytab', 'key'],
  ['etc/ssh/ssh_host_ed25519_key', 'key'],
  ['etc/ssl/private/web.key', 'key'],
  ['root/.ssh/id_rsa', 'key'],
  ['var/lib/dkms/mok.key', 'key'],
  ['etc/apt/auth.conf.d/acme.conf', 'password'],
  ['etc/apt/sources.list.d/acme.sources', 'URIs: https://ann:secret@apt.example.org/\n'],
])('reports /%s', async (path, text) => {
  expect(await findingsFor({ [path]: text })).toMatchObject([
    { state: 'warn', message: expect.stringMatching(`: /${path}$`) },
  ]);
});

test('ignores closed files, which nobody can download', async () => {
  expect(await findingsFor({ 'etc/krb5.keytab': 'key' }, 0o600)).toEqual([]);
});

test('ignores accounts without a password, and public keys', async () => {
  const files = {
    'etc/shadow': 'root:*:1::::::\nsshd:!*:1::::::\n',
    'etc/ssh/ssh_host_ed25519_key.pub': 'key',
    'root/.ssh/id_rsa.pub': 'key',
  };
  expect(await findingsFor(files)).toEqual([]);
});
