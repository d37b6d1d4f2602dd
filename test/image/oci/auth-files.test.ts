// Tests credential lookup in the docker and podman locations, with a fake credential helper.
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { findCredential } from '../../../src/image/oci/auth-files.ts';
import { parseReference } from '../../../src/image/oci/reference.ts';

let home: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'farm-logins-'));
});
afterEach(() => {
  vi.unstubAllEnvs();
  rmSync(home, { recursive: true });
});

const find = (image = 'r.lan/a/b', env = {}) =>
  findCredential(parseReference(image), { HOME: home, XDG_RUNTIME_DIR: home, ...env }, AbortSignal.timeout(10_000));

function write(path: string, content: unknown): void {
  mkdirSync(dirname(join(home, path)), { recursive: true });
  writeFileSync(join(home, path), typeof content === 'string' ? content : JSON.stringify(content));
}

describe('a login', () => {
  const entry = { 'r.lan': { username: 'ann', password: 'secret' } };
  const found = { kind: 'password', user: 'ann', password: 'secret' };

  it.each([
    ['containers/auth.json', { auths: entry }],
    ['.config/containers/auth.json', { auths: entry }],
    ['.docker/config.json', { auths: entry }],
    ['.dockercfg', entry],
  ])('is found in %s', async (path, content) => {
    expect(await find()).toBeUndefined();
    write(path, content);
    expect(await find()).toEqual(found);
  });

  it("in a later file is used if an earlier file's credential store has none", async () => {
    write(
      'bin/docker-credential-made',
      '#!/bin/sh\nread server\n[ "$server" = has.lan ] && echo \'{"Username":"u","Secret":"s"}\' && exit\necho credentials not found in native keychain\nexit 1\n',
    );
    chmodSync(join(home, 'bin/docker-credential-made'), 0o755);
    vi.stubEnv('PATH', `${join(home, 'bin')}:${process.env['PATH']}`);
    write('containers/auth.json', { credsStore: 'made' });
    write('.docker/config.json', { auths: entry });
    expect(await find()).toEqual(found);
    expect(await find('has.lan/a')).toEqual({ kind: 'password', user: 'u', password: 's' });
  });

  it('needs its helper only if that was used to log in', async () => {
    write('.docker/config.json', { credsStore: 'absent' });
    expect(await find()).toBeUndefined();
    write('.docker/config.json', { auths: { 'r.lan': {} }, credsStore: 'absent' });
    await expect(find()).rejects.toMatchObject({
      code: 'program.missing',
      message: expect.stringContaining('docker-credential-absent'),
    });
  });
});
