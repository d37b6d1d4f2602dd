// Tests how an agent's reported system state appears in `farm status` and its JSON.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { silentLog } from '../../../src/base/log.ts';
import type { HttpRequest } from '../../../src/boot/http/server.ts';
import { agentProtocol } from '../../../src/cluster/protocol.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { BootTracker } from '../../../src/nodes/machines/boot-tracker.ts';
import { outdatedAgentProblems } from '../../../src/nodes/machines/outdated-agents.ts';
import { readStatus } from '../../../src/nodes/machines/status-response.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { idleReport } from '../../cluster/reports.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-boot-events-'));
let live: LiveFarm;
let bootTracker: BootTracker;

beforeAll(() => {
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  const node = 'n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 }';
  writeFileSync(
    join(directory, 'farm.yaml'),
    `name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nnodes:\n  ${node}\n`,
  );
  live = new LiveFarm({ directory, builtinOverlays: [top], programFiles: [], log: silentLog });
  bootTracker = new BootTracker(live, { now: () => 1000 }, silentLog, {
    images: { current: () => undefined },
    servesDhcp: true,
  });
});
afterAll(async () => {
  await bootTracker.close();
  rmSync(top, { recursive: true });
});

const long = `${'x'.repeat(240)}.service`;

it.each<[string, object, string]>([
  ['without failed units', { system: 'running', failedUnits: [] }, 'running, agent 0.1.0'],
  ['with one', { system: 'degraded', failedUnits: ['home.mount'] }, 'degraded, agent 0.1.0, failed: home.mount'],
  [
    'with many',
    { system: 'degraded', failedUnits: ['a.mount', 'b.mount', 'c.mount', 'd.mount'] },
    'degraded, agent 0.1.0, failed: a.mount, b.mount, c.mount and more',
  ],
  ['without criu', { system: 'running', lacksCriu: true }, 'running, agent 0.1.0'],
  ['with a gigabit NIC', { system: 'running', linkSpeed: 1000 }, 'running, agent 0.1.0'],
  [
    'with a NIC that has fallen back',
    { system: 'running', linkSpeed: 100 },
    'running, agent 0.1.0, network at only 100 Mbit/s',
  ],
  [
    'with a long one',
    { system: 'degraded', failedUnits: [long] },
    `degraded, agent 0.1.0, failed: ${'x'.repeat(50)}...`,
  ],
])('an agent %s', (_what, told, detail) => {
  const request = { body: Buffer.from(JSON.stringify({ ...idleReport, ...told })) } as unknown as HttpRequest;
  expect(bootTracker.takeReport(request, live.published.byName.get('n1')!)).toEqual({ kind: 'text', text: 'noted\n' });
  const { nodes } = readStatus(JSON.parse(JSON.stringify(bootTracker.status())));
  expect(nodes).toMatchObject([{ stage: 'up', detail, agent: told }]);
});

describe('agents with another protocol', () => {
  const { protocol: _, ...unnumbered } = idleReport;
  const statusAfter = (report: object) => {
    const request = { body: Buffer.from(JSON.stringify(report)) } as unknown as HttpRequest;
    bootTracker.takeReport(request, live.published.byName.get('n1')!);
    return bootTracker.status();
  };

  it.each([unnumbered, { ...idleReport, protocol: agentProtocol + 1 }])('are up, and named for a restart', (report) => {
    const { nodes } = statusAfter(report);
    expect(nodes).toMatchObject([{ stage: 'up' }]);
    expect(outdatedAgentProblems(nodes, false)).toMatchObject([
      { reason: expect.stringMatching(/^n1: must be restarted/), hint: 'run: farm power restart n1 --when-idle' },
    ]);
    expect(outdatedAgentProblems(nodes, true)[0]?.hint).toContain('farm image update && farm power restart n1');
  });

  it('are not named once they shut down, or have been replaced', () => {
    for (const report of [{ ...unnumbered, stage: 'leaving' }, idleReport])
      expect(outdatedAgentProblems(statusAfter(report).nodes, false)).toEqual([]);
  });
});
