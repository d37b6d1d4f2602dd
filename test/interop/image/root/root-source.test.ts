// Tests root tarballs that are compressed, corrupt, or created from a live directory.
import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { appendFileSync, createReadStream, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { zstdCompressSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { readTar } from '../../../../src/image/formats/tar-reader.ts';
import { decompressed } from '../../../../src/image/root/decompress.ts';
import { readRoot, separateMounts } from '../../../../src/image/root/root-source.ts';

let top: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-source-'));
});
afterEach(() => rmSync(top, { recursive: true }));

function read<T>(own: readonly string[], consume: (tar: Readable) => Promise<T>): Promise<T> {
  return readRoot({ kind: 'directory', path: top }, own, AbortSignal.timeout(10_000), consume);
}

async function names(tar: Readable): Promise<readonly string[]> {
  const found: string[] = [];
  for await (const { path } of readTar(tar)) found.push(path.replace(/\/$/, ''));
  return found;
}

describe('a compressed tar', () => {
  const packers = ['gzip', 'xz', 'zstd', 'bzip2'];
  /** Compresses an archive that is larger than a pipe buffer. */
  function packed(packer: string): string {
    mkdirSync(join(top, 'root/etc'), { recursive: true });
    writeFileSync(join(top, 'root/etc/noise'), randomBytes(1 << 20));
    const path = join(top, 'root.tar');
    execFileSync('tar', ['-C', join(top, 'root'), '-cf', path, 'etc']);
    writeFileSync(`${path}.packed`, execFileSync(packer, ['-1', '-c', path], { maxBuffer: 1 << 23 }));
    return `${path}.packed`;
  }

  it('names the Debian package if xz is missing', async ({ onTestFinished }) => {
    const path = packed('xz');
    vi.stubEnv('PATH', top);
    onTestFinished(() => void vi.unstubAllEnvs());
    await expect(readRoot({ kind: 'tar', path }, [], AbortSignal.timeout(10_000), names)).rejects.toMatchObject({
      code: 'program.missing',
      hint: 'apt-get install xz-utils',
    });
  });

  it.each(packers)('by %s is closed when its reader stops early', async (packer) => {
    const file = createReadStream(packed(packer));
    for await (const { path } of readTar(decompressed(file))) if (path === 'etc/') break;
    await vi.waitFor(() => expect(file.destroyed).toBe(true), { timeout: 10_000 });
  });

  it.each(packers)('by %s that is truncated or corrupt is rejected by name', async (packer) => {
    const path = packed(packer);
    const whole = readFileSync(path);
    const damaged = Buffer.from(whole).fill('damage', 300_000, 300_200);
    for (const bytes of [whole.subarray(0, 500_000), whole.subarray(0, 12), damaged]) {
      writeFileSync(path, bytes);
      const reading = readRoot({ kind: 'tar', path }, [], AbortSignal.timeout(30_000), names);
      await expect(reading).rejects.toMatchObject({
        code: 'program.failed',
        message: expect.stringContaining(`${path} cannot be unpacked: ${packer}`),
      });
    }
  });

  it('by zstd may have several frames, but no garbage behind them', async () => {
    const frames = [zstdCompressSync('one '), zstdCompressSync('two')];
    const unpack = (chunks: readonly Buffer[]) => text(decompressed(ReadableStream.from(chunks)));
    expect(await unpack(frames)).toBe('one two');
    await expect(unpack([...frames, Buffer.from('garbage')])).rejects.toMatchObject({ code: 'image.packed' });
  });

  it('is rejected if it is not a tar', async () => {
    writeFileSync(join(top, 'noise'), randomBytes(1 << 20));
    const reading = readRoot({ kind: 'tar', path: join(top, 'noise') }, [], AbortSignal.timeout(30_000), names);
    await expect(reading).rejects.toMatchObject({
      code: 'image.source',
      message: expect.stringMatching(/noise is not a valid tar: /),
    });
  });
});

describe('the tar of a directory', () => {
  it('leaves out the running system and the server’s own directories, whatever their names', async () => {
    for (const path of ['proc/1', 'srv/lab[1]*/state', 'srv/lab1', 'srv/lab[1]*2', 'images'])
      mkdirSync(join(top, path), { recursive: true });
    expect(await read([join(top, 'srv/lab[1]*'), join(top, 'images'), tmpdir(), top], names)).toEqual([
      '.',
      './proc',
      './srv',
      './srv/lab1',
      './srv/lab[1]*2',
    ]);
  });

  it('includes system directories on separate file systems', () => {
    const devices: Readonly<Record<string, number>> = {
      '/r': 1,
      '/r/boot': 2,
      '/r/usr': 1,
      '/r/usr/local': 3,
      '/r/var': 4,
      '/r/var/lib': 4,
      '/r/var/log': 5,
      '/r/home': 6,
    };
    expect(separateMounts('/r', (path) => devices[path])).toEqual(['boot', 'usr/local', 'var', 'var/log']);
  });

  it('contains a growing log at its original length', async () => {
    const size = 2_000_000; // larger than the pipe buffer
    writeFileSync(join(top, 'log'), Buffer.alloc(size, 'a'));
    const bytes = await read([], async (tar) => {
      const chunks: Buffer[] = [];
      for await (const chunk of tar) {
        if (chunks.length === 0) appendFileSync(join(top, 'log'), 'more');
        chunks.push(chunk);
      }
      return Buffer.concat(chunks);
    });
    expect(bytes.toString('latin1').match(/a{2000,}/)?.[0]).toHaveLength(size);
  });
});
