// Tests what `farm lab save` and `farm lab resume` refuse, without machines.
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { FarmError } from '../../../src/base/errors.ts';
import { resumeLab, saveLab } from '../../../src/cli/lab/save.ts';

let top: string;
let farm: string;

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-save-'));
  farm = join(top, 'farm');
  mkdirSync(farm);
  writeFileSync(join(farm, 'farm.yaml'), 'name: lab\n');
});
afterEach(() => rmSync(top, { recursive: true, force: true }));

const lab = { save: (_directory: string, copy: () => Promise<void>) => copy() };
const serve = () => ({ command: 'false', args: [] });

test('a lab is saved in a new directory, with the farm as it was at that moment', async () => {
  const saved = join(farm, 'morning');
  const save = (_directory: string, copy: () => Promise<void>) => {
    writeFileSync(join(farm, 'farm.yaml'), 'name: later\n');
    return copy();
  };
  await saveLab({ save }, farm, saved);
  expect(readFileSync(join(saved, 'farm', 'farm.yaml'), 'utf8')).toBe('name: later\n');
  await expect(saveLab(lab, farm, saved)).rejects.toMatchObject({
    code: 'lab.directory',
    message: `${saved} exists already`,
  });
  await expect(saveLab(lab, farm, join(top, 'none', 'deeper'))).rejects.toMatchObject({ code: 'lab.directory' });
  await expect(saveLab(lab, farm, join(farm, 'state', 'saved'))).rejects.toMatchObject({ code: 'lab.directory' });
});

test('a failed save leaves nothing behind', async () => {
  const saved = join(top, 'saved');
  const full = { save: () => Promise.reject(new FarmError('lab.save', 'no room')) };
  await expect(saveLab(full, farm, saved)).rejects.toMatchObject({ code: 'lab.save' });
  expect(existsSync(saved)).toBe(false);
});

test('an invalid or corrupt saved lab is not resumed', async () => {
  const again = join(top, 'again');
  await expect(resumeLab(farm, again, { serve })).rejects.toMatchObject({
    code: 'lab.saved',
    message: expect.stringContaining('no such file'),
  });
  writeFileSync(join(farm, 'saved.json'), '{"machines": 3}');
  await expect(resumeLab(farm, again, { serve })).rejects.toMatchObject({
    code: 'lab.saved',
    message: expect.stringContaining('is damaged'),
  });
  expect(existsSync(again)).toBe(false);
});
