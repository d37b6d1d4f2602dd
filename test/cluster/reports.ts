// Builds agents' reports for tests.
import type { AgentReport } from '../../src/cluster/messages/server/report.ts';
import { agentProtocol } from '../../src/cluster/protocol.ts';

/** The report of n1, which is up, idle and alone. */
export const idleReport: AgentReport = {
  name: 'n1',
  id: 1,
  incarnation: 1,
  stage: 'up',
  system: 'running',
  version: '0.1.0',
  protocol: agentProtocol,
  uptime: 1,
  load: 0,
  cpus: 1,
  memory: { total: 2, available: 1 },
  hardware: { sockets: 1, cores: 1, threads: 1, memoryMiB: 1024, features: [] },
  counts: { unknown: 0, alive: 0, suspect: 0, dead: 0, left: 0 },
  members: [],
  seen: [],
  failedUnits: [],
  takesJobs: true,
  people: [],
  uses: [],
  jobs: [],
};
