// Builds this node's reports to the server: its own state and its view of the cluster.

import { instructionFlagsIn } from '../../cluster/cpu-features.ts';
import type { Measures } from '../../cluster/entry.ts';
import type { MemberTable } from '../../cluster/members.ts';
import type { AgentReport } from '../../cluster/messages/server/report.ts';
import { agentProtocol } from '../../cluster/protocol.ts';
import { ownFeatures } from '../jobs/node/versions.ts';
import { ownHardware } from '../machine/hardware.ts';
import { uptime } from '../machine/sample.ts';
import { reportMembers, reportSeen } from './member-reports.ts';

/** The parts of a report that only the agent knows. */
export type OwnPart = Pick<
  AgentReport,
  | 'name'
  | 'id'
  | 'stage'
  | 'system'
  | 'failedUnits'
  | 'startingUnits'
  | 'loginScreen'
  | 'missingMounts'
  | 'lackingDevices'
  | 'linkSpeed'
  | 'takesJobs'
  | 'lacksCriu'
  | 'people'
  | 'uses'
  | 'jobs'
  | 'cpus'
  | 'version'
  | 'image'
>;

/** Returns a report builder. Members that do not fit are continued in the next report. */
export function reportComposer(
  now: () => number,
): (own: OwnPart, measures: Measures | undefined, table: MemberTable) => AgentReport {
  let lastSeen = 0;
  const hardware = ownHardware();
  const instructions = process.arch === 'x64' && { instructions: instructionFlagsIn(ownFeatures()) };
  return (own, measures, table) => {
    const { free = 0, total = 0 } = measures?.memory ?? {};
    const seen = reportSeen(table, lastSeen, now());
    lastSeen = seen.length > 1 ? (seen.at(-1)?.id ?? 0) : 0;
    const machine = {
      load: measures?.load ?? 0,
      memory: { total, available: free },
      uptime: uptime(),
      hardware,
      ...instructions,
    };
    return {
      ...own,
      ...machine,
      protocol: agentProtocol,
      incarnation: table.incarnation,
      ...reportMembers(table, now()),
      seen,
    };
  };
}
