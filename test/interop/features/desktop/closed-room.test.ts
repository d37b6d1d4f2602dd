// Tests which nodes a real server tells that their room is closed. The agents are simulated.
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parseDocument } from 'yaml';
import { fetchStatus } from '../../../../src/cli/farm-status.ts';
import { simulateRoom } from '../../../support/simulated-room.ts';

/** A zone in which it is about noon. */
const offset = 12 - new Date().getUTCHours();
const zone = `Etc/GMT${offset > 0 ? '-' : '+'}${Math.abs(offset)}`;
const closed = 'Mon-Sun 20:00-22:00';

const cases = [
  { uses: ['person'], profile: { hours: closed, log_out_after: '30m' } },
  { uses: ['person', 'job'], profile: { hours: closed, log_out_after: '30m' } },
  { uses: ['person'], profile: { hours: 'Mon-Sun 06:00-18:00', log_out_after: '30m' } },
  { uses: ['person'], profile: { log_out_after: '30m' } },
  { uses: ['person'], profile: { hours: closed } },
];

it('logs out only after hours, with log_out_after, and where no job would end', async () => {
  const room = await simulateRoom({ nodes: cases.length, jobsEach: 0, settings: `hours_time_zone: ${zone}` });
  onTestFinished(() => room.end());
  const path = join(room.directory, 'farm.yaml');
  const config = parseDocument(readFileSync(path, 'utf8'));
  for (const [index, { uses, profile }] of cases.entries()) {
    const node = `n${index + 1}`;
    config.setIn(['profiles', node], { inherit: 'default', ...profile });
    config.setIn(['nodes', node, 'profile'], node);
    room.change({ node, uses });
  }
  const reportedUses = async () => (await fetchStatus(room.directory)).nodes.map(({ agent }) => agent?.uses);
  await expect.poll(reportedUses).toEqual(cases.map(({ uses }) => uses));
  writeFileSync(`${path}.next`, String(config));
  renameSync(`${path}.next`, path);

  expect(await room.server.heard('desktop.logged-out')).toMatchObject({ node: 'n1', user: 'ann' });
  // The server ends its round before it stops.
  await room.stopServer();
  const told = () =>
    room.agents.lines.filter(({ event }) => event !== 'ready').map(({ node, event }) => `${node} ${event}`);
  await expect.poll(told).toEqual(['n1 closed-room 30']);
});
