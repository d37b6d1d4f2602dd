// Tests uploads: limits, names and interruptions.
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { openUpload } from '../../src/base/upload.ts';

const place = mkdtempSync(join(tmpdir(), 'farm-uploads-'));
afterAll(() => rmSync(place, { recursive: true }));

/** A quota of 100 blocks; a file of n blocks uses n + 1. */
const limit = 100 * 4096;
const blocks = (count: number) => Buffer.alloc(count * 4096);
const inside = (directory: string) => readdirSync(join(place, directory));
const at = (directory: string, more: object = {}) => ({
  directory: join(place, directory),
  name: 'log',
  limit,
  replace: true,
  ...more,
});
const isFull = { code: 'upload.full' };

/** Returns the bytes available for another file. */
async function freeBytes(upload: Parameters<typeof openUpload>[0]): Promise<number> {
  const file = await openUpload(upload);
  await file.discard();
  return file.limit;
}

describe('an upload', () => {
  it('gets its final name only when complete, and is private to this user', async () => {
    const file = await openUpload(at('whole'));
    await file.write(Buffer.from('hel'));
    expect(inside('whole')).toEqual([expect.stringMatching(/^\.upload-/)]);
    await file.write(Buffer.from('lo'));
    await file.commit();
    expect(inside('whole')).toEqual(['log']);
    expect(readFileSync(join(place, 'whole/log'), 'utf8')).toBe('hello');
    expect([statSync(join(place, 'whole/log')).mode & 0o777, statSync(join(place, 'whole')).mode & 0o777]).toEqual([
      0o600, 0o700,
    ]);
  });

  it('leaves nothing behind if it is discarded', async () => {
    const file = await openUpload(at('given-up'));
    await file.write(Buffer.from('hello'));
    await file.discard();
    await file.discard();
    expect(inside('given-up')).toEqual([]);
  });

  it('survives a discard after the final rename', async () => {
    const file = await openUpload(at('stays'));
    await file.commit();
    await file.discard();
    expect(inside('stays')).toEqual(['log']);
  });

  it('overwrites an existing file only if allowed, even with concurrent uploads', async () => {
    const first = await openUpload(at('same', { replace: false }));
    const second = await openUpload(at('same', { replace: false }));
    await first.write(Buffer.from('first'));
    await first.commit();
    await expect(second.commit()).rejects.toMatchObject({ code: 'upload.exists' });
    await expect(openUpload(at('same', { replace: false }))).rejects.toMatchObject({ code: 'upload.exists' });
    const third = await openUpload(at('same'));
    await third.write(Buffer.from('third'));
    await third.commit();
    expect([inside('same'), readFileSync(join(place, 'same/log'), 'utf8')]).toEqual([['log'], 'third']);
  });

  it('does not follow a link at its destination', async () => {
    mkdirSync(join(place, 'linked'));
    writeFileSync(join(place, 'victim'), 'untouched');
    symlinkSync('../victim', join(place, 'linked/log'));
    const file = await openUpload(at('linked'));
    await file.write(Buffer.from('new'));
    await file.commit();
    expect([readFileSync(join(place, 'victim'), 'utf8'), readFileSync(join(place, 'linked/log'), 'utf8')]).toEqual([
      'untouched',
      'new',
    ]);
  });

  it('fails with the system error if the final rename fails, and cleans up', async () => {
    mkdirSync(join(place, 'blocked/log'), { recursive: true });
    const file = await openUpload(at('blocked'));
    await expect(file.commit()).rejects.toMatchObject({ code: 'EISDIR' });
    expect(inside('blocked')).toEqual(['log']);
  });

  it.each(['', '.', '..', '.hidden', 'a/b', 'a\0b', 'x'.repeat(201)])('cannot be named %j', async (name) => {
    await expect(openUpload(at('names', { name }))).rejects.toMatchObject({ code: 'upload.name' });
    expect(existsSync(join(place, 'names'))).toBe(false);
  });
});

describe('the limit', () => {
  it('counts existing files and uploads in progress', async () => {
    mkdirSync(join(place, 'full'));
    writeFileSync(join(place, 'full/old'), blocks(59));
    const file = await openUpload(at('full'));
    expect(file.limit).toBe(39 * 4096);
    const other = await openUpload(at('full', { name: 'other' }));
    expect(other.limit).toBe(38 * 4096);
    await file.write(blocks(30));
    await expect(other.write(blocks(9))).rejects.toMatchObject(isFull);
    await other.discard();
    await file.write(blocks(9));
    await file.commit();
    await expect(openUpload(at('full', { name: 'third' }))).rejects.toMatchObject(isFull);
    expect(await freeBytes(at('full'))).toBe(39 * 4096);
  });

  it('counts the bytes that a client has announced', async () => {
    const [first, second] = await Promise.allSettled([
      openUpload(at('announced'), 60 * 4096),
      openUpload(at('announced', { name: 'b' }), 60 * 4096),
    ]);
    expect([first.status, second.status]).toEqual(['fulfilled', 'rejected']);
    expect(second).toMatchObject({ reason: isFull });
    if (first.status === 'fulfilled') await first.value.discard();
    await (await openUpload(at('announced', { name: 'b' }), 60 * 4096)).discard();
  });

  it('does not count discarded uploads or deleted files', async () => {
    for (let times = 0; times < 3; times += 1) {
      const file = await openUpload(at('again', { name: `given-up-${times}` }));
      await file.write(blocks(90));
      await file.discard();
    }
    const kept = await openUpload(at('again'));
    await kept.write(blocks(90));
    await kept.commit();
    rmSync(join(place, 'again/log'));
    expect(await freeBytes(at('again', { name: 'next' }))).toBe(99 * 4096);
  });

  it('applies per directory', async () => {
    const kept = await openUpload(at('one'));
    await kept.write(blocks(90));
    await kept.commit();
    const open = await openUpload(at('two'), 90 * 4096);
    for (const full of ['one', 'two'])
      await expect(openUpload(at(full, { name: 'b' }), 90 * 4096)).rejects.toMatchObject(isFull);
    expect(await freeBytes(at('three'))).toBe(99 * 4096);
    await open.discard();
  });

  it('also applies to the file count, but a file can always be replaced', async () => {
    mkdirSync(join(place, 'many'));
    for (let number = 0; number < 1000; number += 1) writeFileSync(join(place, 'many', `f${number}`), '');
    const wide = { limit: 2 ** 30 };
    await expect(openUpload(at('many', wide))).rejects.toMatchObject(isFull);
    await (await openUpload(at('many', { ...wide, name: 'f7' }))).commit();
  });
});

it('leftovers of a crash are removed, but not files that are still being written', async () => {
  mkdirSync(join(place, 'crashed'));
  writeFileSync(join(place, 'crashed/.upload-0123456789abcdef'), 'half');
  const file = await openUpload(at('crashed'));
  const other = await openUpload(at('crashed', { name: 'other' }));
  expect(inside('crashed').length).toBe(2);
  expect(inside('crashed')).not.toContain('.upload-0123456789abcdef');
  await file.discard();
  await other.discard();
  expect(inside('crashed')).toEqual([]);
});

it('earlier files are kept under numbers, also by uploads that end together, and count against the limit', async () => {
  const target = at('numbered', { keepsEarlier: true });
  const send = async (text: string): Promise<void> => {
    const file = await openUpload(target);
    await file.write(Buffer.from(text));
    await file.commit();
  };
  await send('first');
  await Promise.all([send('second'), send('third')]);
  const texts = ['.1', '.2', ''].map((suffix) => readFileSync(join(target.directory, target.name + suffix), 'utf8'));
  expect([texts[0], texts.toSorted()]).toEqual(['first', ['first', 'second', 'third']]);
  await expect(openUpload(target, 94 * 4096)).rejects.toMatchObject({ code: 'upload.full' });
});

it('an upload fails if its directory is replaced by a copy that has only a part of it', async () => {
  const file = await openUpload(at('replaced'));
  await file.write(blocks(1));
  renameSync(join(place, 'replaced'), join(place, 'former'));
  cpSync(join(place, 'former'), join(place, 'replaced'), { recursive: true });
  await file.write(blocks(1));
  await expect(file.commit()).rejects.toThrow('was replaced during the upload');
  expect(inside('replaced')).toEqual([]);
});
