// A BMC and a registry have certificates of a site's own CA, which is installed as an administrator would. Needs root.

import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { serverKey } from '../../boot/http/certificates.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { RedfishService } from '../../support/redfish-service.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-site-ca-'));
const bmc = new RedfishService();
const registry = createServer((request, response) => response.writeHead(request.url === '/v2/' ? 200 : 404).end('{}'));

const issueCertificate = /* sh */ `
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=Site -keyout ca.key -out ca.crt
  openssl req -new -key server.key -subj /CN=server -addext subjectAltName=IP:127.0.0.1 |
    openssl x509 -req -CA ca.crt -CAkey ca.key -copy_extensions copy -out server.crt
  openssl x509 -in ca.crt -outform der -out ca.der
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=Issuing -CA ca.crt -CAkey ca.key \\
    -keyout issuing.key -out issuing.crt
  openssl req -new -key server.key -subj /CN=server -addext subjectAltName=IP:127.0.0.1 |
    openssl x509 -req -CA issuing.crt -CAkey issuing.key -copy_extensions copy -out issued.crt
  openssl req -new -key server.key -subj /CN=server -addext subjectAltName=DNS:other.example.org |
    openssl x509 -req -CA ca.crt -CAkey ca.key -copy_extensions copy -out other-name.crt`;

/** Runs its arguments on a machine whose only CA is the site's. */
const withSiteCa = /* sh */ `
  mount -t tmpfs certificates /etc/ssl/certs
  cp ca.crt /etc/ssl/certs/ca-certificates.crt
  exec "$@"`;

/** Returns all that the command prints. The servers are in this process, so it must not block. */
function farm(script: string, ...words: readonly string[]): Promise<string> {
  const { SSL_CERT_FILE: _file, SSL_CERT_DIR: _directory, ...env } = process.env;
  const args = ['--mount', 'sh', '-ec', script, 'sh', command, ...words];
  return new Promise((settle) =>
    execFile('unshare', args, { cwd: directory, env }, (_error, stdout, stderr) => settle(stdout + stderr)),
  );
}

function present(file: string): void {
  const cert = readFileSync(join(directory, file), 'utf8');
  bmc.present(cert);
  registry.setSecureContext({ key: serverKey, cert });
}

const absentImage = (): string => `127.0.0.1:${(registry.address() as AddressInfo).port}/absent:1`;

beforeAll(async () => {
  execFileSync(command, ['init', directory, '--no-sealed', '--interface', 'eth1', '--address', '10.11.0.1/24']);
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/issue': 'farm\n' } });
  writeFileSync(join(directory, 'server.key'), serverKey);
  execFileSync('sh', ['-ec', issueCertificate], { cwd: directory, stdio: 'pipe' });
  await bmc.listen();
  await once(registry.listen(0, '127.0.0.1'), 'listening');
  writeFileSync(join(directory, 'bmc'), 'geheim\n', { mode: 0o600 });
  const power = `power={ redfish: { address: "${bmc.address}", user: admin, password_file: bmc } }`;
  execFileSync(command, ['-C', directory, 'add-node', '52:54:00:00:00:01']);
  execFileSync(command, ['-C', directory, 'node', 'set', 'n1', power]);
});
beforeEach(() => present('server.crt'));
afterAll(async () => {
  registry.close().closeAllConnections();
  await bmc.close();
  rmSync(directory, { recursive: true });
});

const untrusted = /the certificate of 127\.0\.0\.1\S* is not trusted/;
const unchanged = /* sh */ `exec "$@"`;

it("a BMC's certificate is named until the machine trusts its CA", async () => {
  expect(await farm(unchanged, 'power', 'status', 'n1')).toMatch(untrusted);
  expect(await farm(withSiteCa, 'power', 'status', 'n1')).toMatch(/^n1\b.*\boff\n/m);
});

it("a registry's certificate is named until the machine trusts its CA", async () => {
  const source = `docker://${absentImage()}`;
  expect(await farm(unchanged, 'image', 'import', 'site', source)).toMatch(untrusted);
  expect(await farm(withSiteCa, 'image', 'import', 'site', source)).toMatch(/has no \S+absent:1/);
});

it('a certificate for another name is not blamed on its CA', async () => {
  present('other-name.crt');
  expect(await farm(withSiteCa, 'power', 'status', 'n1')).toMatch(
    /another name.*\n +write the name in the certificate/,
  );
  expect(await farm(withSiteCa, 'image', 'import', 'site', absentImage())).toMatch(
    /another name.*\n +call the registry/,
  );
});

it('an issuing CA is enough without its root, as for curl', async () => {
  present('issued.crt');
  const withIssuingCa = /* sh */ `NODE_EXTRA_CA_CERTS=issuing.crt exec "$@"`;
  expect(await farm(withIssuingCa, 'image', 'import', 'site', absentImage())).toMatch(/has no \S+absent:1/);
  expect(await statusWithCa('issuing.crt')).toMatch(/^n1\b.*\boff\n/m);
  present('server.crt');
  expect(await statusWithCa('issuing.crt')).toContain('is not trusted: its CA is unknown');
});

it('a `ca` in DER format is named as the cause', async () => {
  expect(await statusWithCa('ca.der')).toContain('has no certificate in PEM format');
});

async function statusWithCa(ca: string): Promise<string> {
  const path = join(directory, 'farm.yaml');
  const text = readFileSync(path, 'utf8');
  writeFileSync(path, text.replace(/password_file: bmc/, `password_file: bmc, ca: ${ca}`));
  return farm(unchanged, 'power', 'status', 'n1').finally(() => writeFileSync(path, text));
}
