// A lab's sockets are next to its logs unless the path would be too long.
import { existsSync, lstatSync, mkdirSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { machineSockets, makeSocketDirectory, removeSocketDirectory } from '../../src/lab/socket-paths.ts';

const top = mkdtempSync(join(tmpdir(), 'lab-sockets-'));
afterAll(() => rmSync(top, { recursive: true, force: true }));

function directory(name: string): string {
  const path = join(top, name);
  mkdirSync(path, { recursive: true });
  return path;
}

test('a short directory holds its sockets itself, and only its owner may enter', () => {
  const lab = directory('short');
  const sockets = makeSocketDirectory(lab, ['n1'], undefined);
  expect(sockets).toBe(join(lab, 'sockets'));
  expect(statSync(sockets).mode & 0o777).toBe(0o700);
  removeSocketDirectory(lab);
  expect(existsSync(sockets)).toBe(false);
});

test('a long directory links to a short one, where a socket can be bound', async () => {
  const lab = directory('x'.repeat(100));
  const sockets = makeSocketDirectory(lab, ['n1'], directory('run'));
  expect(sockets.startsWith(join(top, 'run'))).toBe(true);
  expect(lstatSync(join(lab, 'sockets')).isSymbolicLink()).toBe(true);
  const server = createServer();
  await new Promise<void>((resolve, reject) =>
    server.on('error', reject).listen(machineSockets(sockets, 'n1').serial, resolve),
  );
  await new Promise((resolve) => server.close(resolve));
  removeSocketDirectory(lab);
  expect(existsSync(sockets)).toBe(false);
  expect(existsSync(join(lab, 'sockets'))).toBe(false);
});

test('/tmp is used if the runtime directory is too long itself', () => {
  const lab = directory('y'.repeat(100));
  const sockets = makeSocketDirectory(lab, ['n1'], directory('z'.repeat(100)));
  expect(sockets).toMatch(/^\/tmp\/farm-lab-/);
  removeSocketDirectory(lab);
  expect(existsSync(sockets)).toBe(false);
});

test('the sockets of an earlier lab are removed, with the directory that they were in', () => {
  const lab = directory('w'.repeat(100));
  const before = makeSocketDirectory(lab, ['n1'], undefined);
  const after = makeSocketDirectory(lab, ['n1'], undefined);
  expect(existsSync(before)).toBe(false);
  expect(existsSync(after)).toBe(true);
  removeSocketDirectory(lab);
});
