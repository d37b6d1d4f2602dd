// Compares the installations of two servers. The other server is this machine, behind an ssh that sets IS_PEER.
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { gatherHaFacts } from '../../../src/features/ha/facts.ts';
import { command } from '../../support/farm-under-test.ts';
import { haSetting } from '../../support/ha-chapter.ts';
import { fakeProgram } from '../../support/on-path.ts';

const farmYaml = `name: lab\nnetworks:\n  main: { interface: eth1, address: 10.11.0.1/24 }\n${haSetting}`;

it.each([
  { peerNode: 'works', differences: [] },
  { peerNode: 'is gone', differences: ['the installation of farm'] },
])('if the Node.js of the other server $peerNode, it differs in $differences', async ({ peerNode, differences }) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-ha-facts-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const ssh = fakeProgram(
    'ssh',
    /* js */ `require('node:child_process').execSync(args.at(-1), { stdio: 'inherit', env: { ...env, IS_PEER: '1' } });`,
  );
  onTestFinished(ssh.remove);

  // Both servers have a file at this path, as they would have a link in /usr/local/bin.
  const node = join(directory, 'node');
  writeFileSync(node, /* sh */ '#!/bin/sh\nexec "$0-target$IS_PEER" "$@"\n', { mode: 0o755 });
  symlinkSync(process.execPath, `${node}-target`);
  if (peerNode === 'works') symlinkSync(process.execPath, `${node}-target1`);

  const farm = parseFarm(farmYaml, directory);
  const { peer } = await gatherHaFacts(farm, farm.ha!, [node, command]);
  expect(peer).toMatchObject({ differences });
});
