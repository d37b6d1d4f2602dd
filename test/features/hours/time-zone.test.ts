// Tests that the hours take the zone and its rules from the system's files, and follow their changes.
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { SystemZones } from '../../../src/features/hours/time-zone.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

const now = Date.UTC(2027, 0, 4);

/** Replaces a file with a zone of one offset, in version 1 of the format of RFC 8536. */
function writeZone(path: string, abbreviation: string, offsetMinutes: number): void {
  const file = Buffer.alloc(54);
  file.write('TZif');
  file.writeUInt32BE(1, 36);
  file.writeUInt32BE(4, 40);
  file.writeInt32BE(offsetMinutes * 60, 44);
  file.write(abbreviation, 50);
  writeFileSync(`${path}.new`, file);
  renameSync(`${path}.new`, path);
}

it("follows a change of the system's zone", async () => {
  vi.stubEnv('TZ', undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  const top = temporaryDirectory();
  const zones = new SystemZones(top, join(top, 'localtime'));
  expect(await zones.at(undefined, now)).toEqual({ name: 'UTC', timeZone: '+00:00' });
  writeZone(join(top, 'localtime'), 'IST', 330);
  expect(await zones.at(undefined, now)).toEqual({ name: 'IST', timeZone: '+05:30' });
});

it("follows an update of a named zone's rules, and has those of Node.js where the system has none", async () => {
  const top = temporaryDirectory();
  const zones = new SystemZones(top);
  expect(await zones.at('Cuba', now)).toEqual({ name: 'Cuba', timeZone: 'Cuba' });
  for (const hours of [5, 4]) {
    writeZone(join(top, 'Cuba'), 'CST', -60 * hours);
    expect(await zones.at('Cuba', now)).toEqual({ name: 'Cuba', timeZone: `-0${hours}:00` });
  }
});
