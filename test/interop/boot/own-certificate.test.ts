// Tests reuse, renewal and failed renewal of farm's generated certificate.
import { X509Certificate } from 'node:crypto';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { ensureSelfSignedCertificate } from '../../../src/server/own-certificate.ts';
import { fakeProgram } from '../../support/on-path.ts';

const day = 86_400_000;

it('is renewed near expiry, for a new address or when corrupt, and kept if renewal fails', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-certificate-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, 'state'));
  const path = join(directory, 'state/tls.pem');
  const events = [] as string[];
  const made = async (address: string, days = 0): Promise<string> => {
    const farm = parseFarm(
      `name: lab\ntls: {}\nsealed: false\nnetworks: { main: { interface: eth1, address: ${address}/24 } }\n`,
      directory,
    );
    await ensureSelfSignedCertificate(farm, Date.now() + days * day, (_level, event) => events.push(event));
    return readFileSync(path, 'utf8');
  };
  const first = await made('10.11.0.1');
  expect(statSync(path).mode & 0o777).toBe(0o600);
  expect(await made('10.11.0.1', 700)).toBe(first);
  expect(await made('10.11.0.1', 800)).not.toBe(first);
  expect(new X509Certificate(await made('10.12.0.1')).subjectAltName).toBe('IP Address:10.12.0.1');
  writeFileSync(path, '');
  const last = await made('10.12.0.1');
  expect(last).toContain('BEGIN CERTIFICATE');
  onTestFinished(fakeProgram('openssl', 'process.exit(1)').remove);
  expect([await made('10.12.0.1', 800), events]).toEqual([last, ['tls.unrenewed']]);
});
