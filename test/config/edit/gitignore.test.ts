// Puts a new farm under git.
import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

it("git takes a farm's configuration, but neither keys nor users' files", () => {
  const cwd = temporaryDirectory();
  writeFileSync(join(cwd, '.gitignore'), 'notes');
  initFarm(cwd, {}, []);
  const script = /* sh */ `for path in notes shared/home/ann/essay .standby/password images/own/1/kernel overlays/root/state
    do mkdir -p "$(dirname $path)"; touch $path; done
    git init -q; git add -A; git ls-files`;
  expect(String(execFileSync('sh', ['-ec', script], { cwd }))).toBe('.gitignore\nfarm.yaml\noverlays/root/state\n');
});

it('an init that is repeated after a failure adds nothing', () => {
  const directory = temporaryDirectory();
  const ignored = (): string => readFileSync(join(directory, '.gitignore'), 'utf8');
  initFarm(directory, {}, []);
  const first = ignored();
  rmSync(join(directory, 'farm.yaml'));
  initFarm(directory, {}, []);
  expect(ignored()).toBe(first);
});
