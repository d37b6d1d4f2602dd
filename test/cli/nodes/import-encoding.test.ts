// Imports lists of nodes that are not Unicode.
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { command } from '../../support/farm-under-test.ts';
import { importFarm } from './import-farm.ts';

const lab = importFarm();
const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');

it('the message has the line, and a command that runs as it is printed', () => {
  lab.write("-Ann's PCs.csv", bytes('name,mac\nk\xfcche,020000000001\n'));
  const options = { cwd: lab.path('.'), encoding: 'utf8' } as const;
  const { status, stderr } = spawnSync(command, ['node', 'import', '--only', 'k*', '--', "-Ann's PCs.csv"], options);
  expect(status).toBe(2);
  expect(stderr).toMatch(/ambiguous\n +line 2 is the first that is not ASCII\n.*\n +windows-1252 .* \.\.\.ü\.\.\.\n/);
  expect(lab.nodes()).toEqual([]);
  spawnSync('sh', ['-c', stderr.trimEnd().split('\n').at(-1) ?? ''], options);
  expect(lab.nodes()).toEqual(['kuche 01 10.0.9.1']);
});

it.each([
  ['#node,bmc,password,comments,disable\n"pc1",,"top","B\xfcro",\n'],
  ['<pfsense>\n<password>top\xe4</password>\n</pfsense>\n'],
  ['nodes:\n  pc1: { power: { password: top } } # B\xfcro\n'],
])('the password of %j is not shown', async (list) => {
  await expect(lab.take(bytes(list))).rejects.toThrow(/that line is not shown, since it may have a password$/);
});

it.each([
  ['pc1;02:00:00:00:00:01;B\xfcro;ADMIN;Tr0ub4dor\n', 'ü'],
  ['name,mac,room,bmc\npc1,020000000001,hall,Troub\xe4d\xf6r\n', 'ä'],
  ['020000000001|\xe9\xe8\xea\xeb\n', 'é'],
])('only one letter of %j is shown, since no word names its password', async (list, letter) => {
  await expect(lab.take(bytes(list))).rejects.toThrow(new RegExp(`windows-1252 .* \\.{3}${letter}\\.{3}\n`));
  await expect(lab.take(bytes(list))).rejects.not.toThrow(/Tr.ub|ADMIN|è/);
});

it('an included file needs the option too', async () => {
  lab.write('hosts.conf', bytes('# B\xfcro\nhost ada { hardware ethernet 02:00:00:00:00:01; }\n'));
  await expect(lab.take('include "hosts.conf";\n')).rejects.toThrow('hosts.conf is not Unicode');
  await lab.take('include "hosts.conf";\n', '--encoding', 'windows-1252');
  expect(lab.nodes()).toEqual(['ada 01 10.0.9.1']);
});
