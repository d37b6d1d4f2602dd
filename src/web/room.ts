// Builds the web UI's room model from farm status and agent reports.

import { flagNames } from '../cluster/entry.ts';
import type { AgentReport } from '../cluster/messages/server/report.ts';
import type { Farm, Node } from '../config/farm.ts';
import type { UserAccount } from '../config/users/accounts.ts';
import { conflictFindings } from '../conflicts/findings.ts';
import { noConflicts } from '../conflicts/summary.ts';
import { type Finding, findingJson } from '../doctor/finding.ts';
import { nodeFindings, overlayFindings, problemFinding } from '../doctor/nodes/problems.ts';
import { type FarmStatus, isReporting, type StatusProblem } from '../nodes/machines/status.ts';
import { isAway } from '../nodes/machines/status-progress.ts';
import type { NodeStatus } from '../nodes/machines/status-response.ts';
import { missingSettings } from '../power/controller.ts';
import type { Plan } from './plan.ts';
import type { Account, Job, Machine, Problem, Room, RoomMaps, Use } from './schemas.ts';

/** The anonymous view, which exposes nothing beyond /status. */
export function publicRoom(status: FarmStatus, now: number): RoomMaps {
  return {
    machines: new Map(status.nodes.map((node) => [node.name, machineOf(node, now)])),
    strangers: new Map(status.unknown.map(({ mac, detail, lastSeen }) => [mac, { detail, lastSeen }])),
    troubles: new Map(byMessage(findProblems(status, now))),
    activities: new Map(status.activities?.map((message) => [message, {}])),
    places: new Map(),
    uses: new Map(),
    jobs: new Map(),
  };
}

/** Returns what features add to the login and name of a user at a machine. */
export type DescribeAccount = (user: UserAccount) => Partial<Account>;

/** Room data derived from one node's report. */
interface ReportView {
  readonly use: Use;
  readonly jobs: readonly (readonly [id: string, job: Job])[];
}

/**
 * Returns a function that adds the data requiring a login: positions, users and jobs. Items are cached per report, so
 * diffing them is an identity check.
 */
export function roomFiller(
  { nodes, users }: Pick<Farm, 'nodes' | 'users'>,
  reportOf: (node: string) => AgentReport | undefined,
  describeAccount: DescribeAccount,
) {
  const names = new Map(nodes.map(({ id, name }) => [id, name]));
  const byUid = new Map(users.map((user) => [user.uid, user]));
  const nameOf = (id: number): string => names.get(id) ?? String(id);
  const userOf = (uid: number): string => byUid.get(uid)?.name ?? (uid === 0 ? 'root' : String(uid));
  const accountOf = (uid: number): Account => {
    const user = byUid.get(uid);
    return { login: userOf(uid), fullName: user?.fullName, ...(user && describeAccount(user)) };
  };
  const cache = new WeakMap<AgentReport | Node, ReportView>();

  function viewOfReport(
    { name: home, profile }: Node,
    { people = [], jobs = [] }: Partial<AgentReport> = {},
  ): ReportView {
    return {
      use: {
        image: profile.image,
        power: missingSettings(profile.power) === undefined ? profile.power.kind : 'wol',
        people: people.map(userOf),
        accounts: people.map(accountOf),
      },
      jobs: jobs.map(({ id, node, goingTo, uid, command, state, cpu, memory, used, moves }) => {
        const going = goingTo === undefined ? undefined : nameOf(goingTo);
        return [
          id,
          {
            home,
            node: nameOf(node),
            goingTo: going,
            user: userOf(uid),
            command,
            state,
            cpu: hundredths(cpu),
            memory,
            used,
            moves,
          },
        ];
      }),
    };
  }

  return (open: RoomMaps, { places, troubles }: Plan): RoomMaps => {
    const uses = new Map<string, Use>();
    const jobs = new Map<string, Job>();
    for (const node of nodes) {
      const report = isReporting(open.machines.get(node.name)) ? reportOf(node.name) : undefined;
      const view = cache.get(report ?? node) ?? viewOfReport(node, report);
      cache.set(report ?? node, view);
      uses.set(node.name, view.use);
      for (const [id, job] of view.jobs) jobs.set(id, job);
    }
    return { ...open, troubles: new Map([...open.troubles, ...byMessage(troubles)]), places, uses, jobs };
  };
}

/** Converts the room model to the API's JSON format. */
export function roomJson(room: RoomMaps): Room {
  const { machines, strangers: unknownMachines, troubles, activities, places, uses, jobs } = room;
  const plain = Object.fromEntries;
  return {
    machines: plain(machines),
    strangers: plain(unknownMachines),
    troubles: plain(troubles),
    activities: plain(activities),
    places: plain(places),
    uses: plain(uses),
    jobs: plain(jobs),
  };
}

export function findProblems(
  { nodes, faults = [], damagedImages = [], problems = [], conflicts = noConflicts }: FarmStatus,
  now: number,
): readonly Problem[] {
  const findings: readonly Finding[] = [
    ...damagedImages.map(
      ({ image, error, hint }): Finding => ({ check: `image ${image}`, state: 'bad', message: error, hint }),
    ),
    ...nodeFindings(nodes, now),
    ...overlayFindings(faults),
    ...conflictFindings(conflicts),
    ...problems.map(problemFinding),
  ];
  return findings.map(findingJson);
}

/** Replaces the anonymous form of these problems. */
export function withObstacles(room: RoomMaps, obstacles: readonly StatusProblem[]): RoomMaps {
  const others = [...room.troubles].filter(([, { check }]) => !obstacles.some((each) => each.check === check));
  return { ...room, troubles: new Map([...byMessage(obstacles.map(problemFinding).map(findingJson)), ...others]) };
}

function byMessage(troubles: readonly Problem[]): readonly (readonly [string, Problem])[] {
  return troubles.map((problem) => [problem.says, problem]);
}

function machineOf(node: NodeStatus, now: number): Machine {
  const { id, address, mac, stage, detail, since, waiting, reached, agent, nextBoot } = node;
  const facts = isReporting(node) ? node.cluster?.facts : undefined;
  const flags: string[] = flagNames.filter((name) => facts?.flags[name] === true);
  if (stage === 'up' && agent?.takesJobs === false) flags.push('nojobs');
  if (stage === 'up' && agent?.lacksCriu) flags.push('nocriu');
  return {
    id,
    address,
    mac,
    stage,
    detail,
    since,
    isAway: isAway(node, now),
    waiting,
    reached,
    flags,
    nextBoot: nextBoot && { ...nextBoot, why: [...nextBoot.why] },
    measures: measuresOf(node),
  };
}

/** Returns undefined if the node is not reporting or has the `quiet` flag set. */
export function measuresOf(node: NodeStatus): Machine['measures'] {
  const { cpus = 1, measures } = (isReporting(node) ? node.cluster?.facts : undefined) ?? {};
  if (measures === undefined) return undefined;
  const { total, free, swapTotal, swapFree, lent = 0 } = measures.memory;
  const memoryUsed = total === 0 ? 0 : hundredths(Math.max(0, 1 - free / total));
  return {
    cpus,
    busy: hundredths(measures.utilization),
    load: Math.round(measures.load) / 100,
    memory: total,
    memoryUsed,
    swapped: swapTotal - swapFree,
    lent,
  };
}

function hundredths(value: number): number {
  return Math.round(value * 100) / 100;
}
