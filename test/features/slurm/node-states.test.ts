// Tests which nodes farm drains and resumes in Slurm, and the reasons given.

import { expect, it } from 'vitest';
import { hardwareAfterReport } from '../../../src/features/slurm/known-hardware.ts';
import { stateChange } from '../../../src/features/slurm/node-states.ts';
import { mustStayOn } from '../../../src/features/slurm/sleep.ts';
import type { AgentSummary, NodeStatus } from '../../../src/nodes/machines/status-response.ts';

const hardware = { sockets: 1, cores: 4, threads: 1, memoryMiB: 8000, features: [] };
const counts = { unknown: 0, alive: 0, suspect: 0, dead: 0, left: 0 };
const summary = {
  hostname: 'n1',
  id: 1,
  load: 0,
  cpus: 4,
  memory: { total: 1, available: 1 },
  uptime: 1,
  system: 'running',
  version: '1',
  counts,
  hardware,
};

const at = (stage: NodeStatus['stage']): NodeStatus => ({ name: 'n1', id: 1, address: '10.11.0.11', stage });
const up = (agent: Partial<AgentSummary> = {}): NodeStatus => ({ ...at('up'), agent: { ...summary, ...agent } });

const plain = { sleepSeconds: undefined, givesWay: false };
const both = { sleepSeconds: 600, givesWay: true };

it.each([
  ['idle', undefined, up({ loggedIn: 1 }), plain, undefined],
  ['mixed', undefined, up({ loggedIn: 1 }), both, 'farm: somebody is logged in'],
  ['allocated', undefined, at('silent'), plain, 'farm: has stopped reporting'],
  ['down', 'Not responding', at('leaving'), plain, 'farm: was shut down'],
  ['down', 'Not responding', up(), plain, undefined],
  ['idle+drain', 'farm: was shut down', at('leaving'), plain, undefined],
  ['down+drain', 'farm: was shut down', up(), plain, 'resume'],
  ['idle+drain', 'fan', up(), plain, undefined],
  ['down+reboot_issued', undefined, at('leaving'), plain, undefined],
  ['down', 'Reboot ASAP : reboot issued', at('silent'), plain, 'farm: has stopped reporting'],
  ['mixed+drain+reboot_requested', 'farm: blocked by mosctl', up(), plain, undefined],
  ['idle+drain', 'fan', at('leaving'), plain, undefined],
  ['idle+drain', 'farm: blocked by mosctl', at('up'), plain, undefined],
  ['idle', undefined, up({ hardware: { ...hardware, memoryMiB: 7700 } }), plain, undefined],
  ['idle', undefined, up({ hardware: { ...hardware, cores: 2 } }), plain, 'farm: has 2 processors, and had 4'],
  [
    'idle+drain+invalid_reg',
    'Low RealMemory',
    up({ hardware: { ...hardware, memoryMiB: 4000 } }),
    plain,
    'farm: has 4000 MB of memory, and had 8000 MB',
  ],
  ['idle+drain+invalid_reg', 'Low RealMemory', up(), plain, undefined],
  ['idle+drain', 'Low RealMemory', up(), plain, 'resume'],
  ['idle+powering_down', undefined, at('leaving'), both, undefined],
  ['idle+drain+powered_down', 'farm: was shut down', at('leaving'), both, 'resume'],
  ['idle+powered_down', undefined, up(), both, 'farm: is on, but its slurmd has not registered since it slept'],
  ['allocated+powering_up', undefined, at('kernel'), both, undefined],
  [
    'down+powered_down',
    'ResumeTimeout reached',
    at('kernel'),
    both,
    'farm: did not boot when it was woken; farm status says kernel',
  ],
  ['down+drain', 'farm: did not boot when it was woken; farm status says kernel', up(), both, 'resume'],
  ['mixed', undefined, up({ missingMounts: ['/data'] }), plain, 'farm: /data is not mounted'],
  ['down', 'Not responding', up({ missingMounts: ['/a', '/b'] }), plain, 'farm: /a, /b are not mounted'],
  ['idle+drain', 'fan', up({ missingMounts: ['/data'] }), plain, undefined],
  ['idle+drain', 'farm: /data is not mounted', at('up'), plain, undefined],
  ['idle+drain', 'farm: /data is not mounted', up(), plain, 'resume'],
  ['allocated+powering_up', undefined, up({ missingMounts: ['/a'] }), both, 'farm: /a is not mounted'],
  [
    'down+drain+reboot_issued',
    'Reboot ASAP : reboot issued',
    up({ missingMounts: ['/a'] }),
    plain,
    'farm: /a is not mounted',
  ],
  ['down+drain', 'farm: /a is not mounted : reboot timed out', up(), plain, 'resume'],
  ['down+reboot_issued', undefined, { ...up({ missingMounts: ['/a'] }), stage: 'leaving' }, plain, undefined],
] as const)('a node in Slurm state %s (%s), case %#', (states, reason, status, setting, wanted) => {
  const change = stateChange({ name: 'n1', states: states.split('+'), reason }, status, hardware, setting);
  expect(change?.to === 'drain' ? change.reason : change?.to).toBe(wanted);
});

it('more or slightly less memory is passed on to Slurm, but not much less', () => {
  const memories = [7700, 7400, 16_000].map(
    (memoryMiB) => hardwareAfterReport(hardware, { ...hardware, memoryMiB }).memoryMiB,
  );
  expect(memories).toEqual([7700, 8000, 16_000]);
});

it("a node stays on for a left program and within its opening hours, but not for Slurm's own job", () => {
  const nodes = [up({ uses: ['left-running'] }), { ...up({ uses: [] }), keptOn: true }, up({ uses: ['batch-job'] })];
  expect(nodes.map(mustStayOn)).toEqual([true, true, false]);
});

it('a node with a logged-in user is kept awake', () => {
  const used = up({ uses: ['person'] });
  expect([up({ uses: [] }), used, { ...used, stage: 'leaving' } as const].map(mustStayOn)).toEqual([
    false,
    true,
    false,
  ]);
});
