// Tests doctor's findings about homes that farm does not serve, or has not made.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parseFarm } from '../../src/config/config.ts';
import { homeFindings } from '../../src/users/home-findings.ts';
import { openUnlessStated } from '../support/open-farm.ts';
import { makeSmallImage } from '../support/small-farm.ts';

function findings(lines: string, prepare = (_directory: string) => {}): readonly string[] {
  const directory = mkdtempSync(join(tmpdir(), 'farm-homes-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  prepare(directory);
  const text = `name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nusers: { ann: { uid: 1001 } }\n${lines}\n`;
  return homeFindings(parseFarm(openUnlessStated(text), directory)).map(
    ({ state, message, hint }) => `${state} ${message}; ${hint}`,
  );
}

const mount = 'mounts: { /home: "10.11.0.250:/home" }';
const profile = (settings: string): string => `profiles: { default: { ${settings} } }`;
const node = `nodes: { n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11, ${mount} } }`;

it.each([
  [profile(`shared: [], ${mount}`), /^ok nodes mount \/home from 10.11.0.250:\/home, where farm creates no homes/],
  [`${profile('shared: []')}\n${node}`, /^ok nodes mount \/home from/],
  [`${profile(`shared: [], ${mount}`)}\nsealed: true`, /^warn .*the seal does not cover the homes there/],
  [profile('shared: [], mounts: { /home/data: "10.11.0.250:/data" }'), /^warn \/home is not shared/],
])('judges the homes of %j', (lines, finding) => {
  expect(findings(lines)).toEqual([expect.stringMatching(finding)]);
});

it('blames the image for a missing home only if it is not built', () => {
  const lines = profile('shared: [/home]');
  expect(findings(lines)).toEqual([expect.stringContaining('once image debian-13 is built')]);
  const built = findings(lines, (directory) => void makeSmallImage(directory, '0123456789ab', ['home']));
  expect(built).toEqual([expect.stringMatching(/yet: ann; farm serve creates them; .*farm log shows why/)]);
});
