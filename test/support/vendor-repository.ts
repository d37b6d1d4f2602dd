// A vendor's signed, flat apt repository on loopback. It has hello-dkms, and broken-dkms, which does not compile.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { appendFileSync, cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const helloDriver = fileURLToPath(new URL('hello-driver', import.meta.url));

export interface VendorRepository {
  readonly url: string;
  close(): void;
}

/** Writes the repository's key to vendor.asc and vendor.gpg in `directory`, and an unrelated one to other.asc. */
export async function serveVendorRepository(directory: string): Promise<VendorRepository> {
  const files = new Map<string, Buffer>();
  let index = '';
  for (const [name, code] of Object.entries({ 'hello-dkms': '', 'broken-dkms': 'int broken = removed_symbol;\n' })) {
    const control = `Package: ${name}\nVersion: 1.0\nArchitecture: all\nDepends: dkms\nMaintainer: V <v@example.org>\nDescription: driver\n`;
    const deb = driverPackage(join(directory, name), control, code);
    files.set(`${name}.deb`, deb);
    index += `${control}Filename: ./${name}.deb\nSize: ${deb.length}\nSHA256: ${sha256(deb)}\n\n`;
  }
  const release = `Date: Wed, 01 Jan 2025 00:00:00 UTC\nSHA256:\n ${sha256(index)} ${index.length} Packages\n`;
  files.set('Packages', Buffer.from(index));
  files.set('InRelease', signWithNewKey(directory, [release])[0] ?? Buffer.alloc(0));
  const server = createServer((request, response) => {
    const file = files.get(basename(request.url ?? ''));
    response.statusCode = file === undefined ? 404 : 200;
    response.end(file);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, close: () => server.close() };
}

function driverPackage(root: string, control: string, extraCode: string): Buffer {
  cpSync(helloDriver, join(root, 'usr/src/hello-1.0'), { recursive: true });
  appendFileSync(join(root, 'usr/src/hello-1.0/hello.c'), extraCode);
  mkdirSync(join(root, 'DEBIAN'));
  writeFileSync(join(root, 'DEBIAN/control'), control);
  writeFileSync(join(root, 'DEBIAN/postinst'), '#!/bin/sh\n/usr/lib/dkms/common.postinst hello 1.0\n', { mode: 0o755 });
  execFileSync('dpkg-deb', ['--root-owner-group', '--build', root]);
  return readFileSync(`${root}.deb`);
}

/** Returns the signed texts. Writes the keys into `directory`, as `serveVendorRepository` describes. */
export function signWithNewKey(directory: string, texts: readonly string[]): readonly Buffer[] {
  const home = join(directory, 'gnupg');
  mkdirSync(home, { mode: 0o700 });
  const gpg = (...args: string[]) => execFileSync('gpg', ['--homedir', home, '--batch', ...args], { stdio: 'pipe' });
  try {
    for (const name of ['vendor', 'other']) {
      gpg('--passphrase', '', '--quick-generate-key', name, 'ed25519');
      writeFileSync(join(directory, `${name}.asc`), gpg('--armor', '--comment', 'A test key', '--export', name));
    }
    writeFileSync(join(directory, 'vendor.gpg'), gpg('--export', 'vendor'));
    return texts.map((text) => {
      writeFileSync(join(home, 'text'), text);
      return gpg('--local-user', 'vendor', '--output', '-', '--clearsign', join(home, 'text'));
    });
  } finally {
    execFileSync('gpgconf', ['--homedir', home, '--kill', 'gpg-agent']);
  }
}

function sha256(data: string | Buffer): string {
  return createHash('sha256').update(data).digest('hex');
}
