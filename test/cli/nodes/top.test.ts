// Runs farm top without a terminal.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { topCommand } from '../../../src/cli/nodes/top.ts';
import { runCommand } from '../../support/run-command.ts';

it('farm top says that the server is down, so that the nodes are not blamed', async ({ onTestFinished }) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-top-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, 'state'));
  const config = 'name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n';
  writeFileSync(join(directory, 'farm.yaml'), config);
  expect(await runCommand(topCommand(), directory, ['top'])).toMatchObject({
    status: 0,
    stderr: 'farm serve is not running, so no node can report\n',
  });
});
