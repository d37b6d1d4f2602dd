// Ties the recording of Firefox's first start on the classroom image to the defaults that the recipe has now.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { firefoxDefaults, firefoxDefaultsDigest } from '../support/desktop-defaults.ts';

const file = join(import.meta.dirname, '../../bench/home/firefox-classroom.txt');
const recording = readFileSync(file, 'utf8');
const calls = recording.split('\n').filter((line) => /^[a-z]/.test(line));

it("the recording was made with the recipe's defaults", () => {
  const hint = 'record it again: node bench/home/record.mjs --classroom > bench/home/firefox-classroom.txt';
  expect(/^# .* digest (\w+)/m.exec(recording)?.[1], hint).toBe(firefoxDefaultsDigest());
});

it('a first start makes at most 1,200 calls', () => {
  expect(calls.length).toBeLessThanOrEqual(1200);
});

it('history and bookmarks are committed to the server, and the profile has no telemetry', () => {
  const places = /^create \d+ name=places\.sqlite .*made=(\d+)/m.exec(recording)?.[1];
  expect(calls.map((call) => call.split(' ', 2).join(' '))).toContain(`commit ${places}`);
  expect(calls.filter((call) => /^mkdir \d+ name=datareporting /.test(call))).toEqual([]);
});

it('no preference is locked', () => {
  const lines = firefoxDefaults();
  expect(lines).toContain('/etc/firefox-esr/farm.js: pref("places.database.growthIncrementKiB", 0);');
  expect(lines.filter((line) => /\block(ed|Pref)\b/.test(line))).toEqual([]);
});
