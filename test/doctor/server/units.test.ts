// Tests that doctor names the units that cannot start farm, and that new units outlast an update of Node.js.
import { mkdirSync, mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { lastingNodePath } from '../../../src/cli/package.ts';
import { unitFindings } from '../../../src/doctor/server/units.ts';
import { command } from '../../support/farm-under-test.ts';

let directory: string;
beforeEach(() => {
  directory = realpathSync(mkdtempSync(join(tmpdir(), 'farm-units-')));
});
afterEach(() => rmSync(directory, { recursive: true }));

function addUnit(name: string, node: string, program = command): void {
  writeFileSync(join(directory, name), `[Service]\nExecStart=${node} ${program} -C /srv/farm serve\n`);
}

const findings = () => unitFindings(directory, [process.execPath, command]);

it('names all units whose Node.js is gone in one finding', () => {
  const gone = join(directory, 'gone/node');
  addUnit('farm.service', gone);
  addUnit('farm-backup.service', gone);
  expect(findings()).toEqual([
    {
      check: 'units',
      state: 'bad',
      message: expect.stringMatching(/farm-backup\.service, .*farm\.service cannot start, .*ENOENT/),
      hint: `replace ${gone} there by ${process.execPath}, and run systemctl daemon-reload`,
    },
  ]);
});

it("recognizes farm behind npm's link and behind options of Node.js", () => {
  const link = join(directory, 'farm');
  symlinkSync(command, link);
  addUnit('farm.service', `${join(directory, 'gone/node')} --max-old-space-size=512`, link);
  expect(findings()).toMatchObject([{ state: 'bad', message: expect.stringMatching(/gone\/node: .*ENOENT/) }]);
});

it('says that a Node.js is too old', () => {
  const old = join(directory, 'node');
  writeFileSync(`${old}.cjs`, "Object.defineProperty(process.versions, 'node', { value: '20.19.2' });");
  writeFileSync(old, `#!/bin/sh\nexec ${process.execPath} --require ${old}.cjs "$@"\n`, { mode: 0o755 });
  addUnit('farm.service', old);
  expect(findings()).toMatchObject([{ message: expect.stringMatching(/Node\.js 20\.19\.2, which is too old$/) }]);
});

it('says nothing of another Node.js that works, another installation, or a link to nothing', () => {
  symlinkSync(process.execPath, join(directory, 'node'));
  addUnit('farm.service', join(directory, 'node'));
  addUnit('other.service', join(directory, 'gone/node'), '/opt/farm/bin/farm');
  symlinkSync(join(directory, 'gone/node'), join(directory, 'removed.service'));
  expect(findings()).toEqual([]);
});

it('judges the last drop-in that replaces the command, as systemd does', () => {
  const gone = join(directory, 'gone/node');
  const replaceCommand = (name: string, node: string): void =>
    writeFileSync(join(directory, name), `[Service]\nExecStart=\nExecStart=${node} ${command} -C /srv/farm serve\n`);
  addUnit('farm.service', process.execPath);
  mkdirSync(join(directory, 'farm.service.d'));
  replaceCommand('farm.service.d/10-old.conf', gone);
  replaceCommand('farm.service.d/30-new.conf.disabled', process.execPath);
  writeFileSync(join(directory, 'farm.service.d/40-limits.conf'), '[Service]\nNice=5\n');
  expect(findings()).toMatchObject([{ state: 'bad', message: expect.stringContaining('10-old.conf cannot start') }]);

  addUnit('farm.service', gone);
  replaceCommand('farm.service.d/20-new.conf', process.execPath);
  expect(findings()).toEqual([]);
});

it.each([
  { uid: 0, state: 'bad', hint: /^replace / },
  { uid: 1000, state: 'warn', hint: /as root$/ },
])('reports a Node.js that uid $uid may not run as $state', ({ uid, state, hint }) => {
  const forbidden = join(directory, 'node');
  writeFileSync(forbidden, '', { mode: 0o644 });
  addUnit('farm.service', forbidden);
  const ownUid = vi.spyOn(process, 'geteuid').mockReturnValue(uid);
  onTestFinished(() => ownUid.mockRestore());
  expect(findings()).toMatchObject([{ state, hint: expect.stringMatching(hint) }]);
});

it("gives a unit the system's link to the running Node.js, and no path of another one", () => {
  const missing = join(directory, 'missing');
  const other = join(directory, 'other');
  const link = join(directory, 'link');
  writeFileSync(other, '');
  symlinkSync(process.execPath, link);
  expect(lastingNodePath([missing, other, link])).toBe(link);
  expect(lastingNodePath([missing, other])).toBe(process.execPath);
});
