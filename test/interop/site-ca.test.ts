// A BMC and a registry have certificates of a site's own CA, which is installed as an administrator would. Needs root.

import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { serverKey } from '../boot/http/certificates.ts';
import { command } from '../support/farm-under-test.ts';
import { makeImage } from '../support/made-image.ts';
import { RedfishService } from '../support/redfish-service.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-site-ca-'));
const bmc = new RedfishService();
const registry = createServer((request, response) => response.writeHead(request.url === '/v2/' ? 200 : 404).end('{}'));

const issueCertificate = /* sh */ `
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=Site -keyout ca.key -out ca.crt
  openssl req -new -key server.key -subj /CN=server -addext subjectAltName=IP:127.0.0.1 |
    openssl x509 -req -CA ca.crt -CAkey ca.key -copy_extensions copy -out server.crt`;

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

beforeAll(async () => {
  execFileSync(command, ['init', directory, '--interface', 'eth1', '--address', '10.11.0.1/24']);
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/issue': 'farm\n' } });
  writeFileSync(join(directory, 'server.key'), serverKey);
  execFileSync('sh', ['-ec', issueCertificate], { cwd: directory, stdio: 'pipe' });
  const cert = readFileSync(join(directory, 'server.crt'), 'utf8');
  (await bmc.listen()).present(cert);
  registry.setSecureContext({ key: serverKey, cert });
  await once(registry.listen(0, '127.0.0.1'), 'listening');
  writeFileSync(join(directory, 'bmc'), 'geheim\n', { mode: 0o600 });
  const power = `power={ redfish: { address: "${bmc.address}", user: admin, password_file: bmc } }`;
  execFileSync(command, ['-C', directory, 'add-node', '52:54:00:00:00:01']);
  execFileSync(command, ['-C', directory, 'node', 'set', 'n1', power]);
});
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
  const source = `docker://127.0.0.1:${(registry.address() as AddressInfo).port}/absent:1`;
  expect(await farm(unchanged, 'image', 'import', 'site', source)).toMatch(untrusted);
  expect(await farm(withSiteCa, 'image', 'import', 'site', source)).toMatch(/has no \S+absent:1/);
});
