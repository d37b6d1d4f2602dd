// Builds the web UI's room model from farm status and agent reports.

import { flagNames } from '../cluster/entry.ts';
import type { AgentReport } from '../cluster/messages/server/report.ts';
import { configFile } from '../config/directory.ts';
import type { Farm, Node } from '../config/farm.ts';
import { defaultRoom } from '../config/rooms.ts';
import type { UserAccount } from '../config/users/accounts.ts';
import { conflictFindings } from '../conflicts/findings.ts';
import { noConflicts } from '../conflicts/summary.ts';
import { findingJson } from '../doctor/finding.ts';
import { isStuck } from '../doctor/nodes/problems.ts';
import { statusFindings } from '../doctor/status-findings.ts';
import { type Activity, type FarmStatus, isReporting } from '../nodes/machines/status.ts';
import { isAway } from '../nodes/machines/status-progress.ts';
import type { NodeStatus } from '../nodes/machines/status-response.ts';
import { describeUses, usesOf } from '../nodes/machines/use.ts';
import { missingSettings } from '../power/controller.ts';
import type { PageParts } from './page-parts.ts';
import type { Plan, RoomOf } from './plan.ts';
import type { Account, Job, Machine, Problem, Room, RoomMaps, Use } from './schemas.ts';

/** Returns the parts of the room that follow from the status, and so are as public as that is. */
export function statusRoom(status: FarmStatus, activities: readonly Activity[], roomOf: RoomOf, now: number): RoomMaps {
  const activityMap = (ended: boolean) =>
    new Map(activities.flatMap(({ message, isOver, ...rest }) => (isOver === ended ? [[message, rest]] : [])));
  return {
    machines: new Map(status.nodes.map((node) => [node.name, machineOf(node, roomOf(node.name), now)])),
    strangers: new Map(status.unknown.map(({ mac, detail, lastSeen }) => [mac, { detail, lastSeen }])),
    troubles: new Map(byMessage(findProblems(status, now))),
    activities: activityMap(false),
    results: activityMap(true),
    places: new Map(),
    strayPlaces: new Map(),
    uses: new Map(),
    jobs: new Map(),
    files: new Map(),
  };
}

/** Returns what features add to the login and name of a user at a machine. */
export type DescribeAccount = (user: UserAccount) => Partial<Account>;

interface FillerParts extends Pick<PageParts, 'reportOf' | 'requestedActions'> {
  readonly describeAccount: DescribeAccount;
}

/** Room data derived from one node's report. */
interface ReportView {
  readonly use: Use;
  readonly jobs: readonly (readonly [id: string, job: Job])[];
}

/**
 * Returns a function that adds the data requiring a login: positions, users and jobs. Jobs are cached per report, so
 * diffing them is an identity check.
 */
export function roomFiller(
  { nodes, users }: Pick<Farm, 'nodes' | 'users'>,
  loadedAt: number,
  { reportOf, requestedActions, describeAccount }: FillerParts,
) {
  const names = new Map(nodes.map(({ id, name }) => [id, name]));
  const byUid = new Map(users.map((user) => [user.uid, user]));
  const nameOf = (id: number): string => names.get(id) ?? String(id);
  const userOf = (uid: number): string => byUid.get(uid)?.name ?? (uid === 0 ? 'root' : String(uid));
  const accountOf = (uid: number): Account => {
    const user = byUid.get(uid);
    return { login: userOf(uid), fullName: user?.fullName, ...(user && describeAccount(user)) };
  };
  const files = new Map([[configFile, { loadedAt }]]);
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

  return (open: RoomMaps, { places, strayPlaces, troubles }: Plan): RoomMaps => {
    const uses = new Map<string, Use>();
    const jobs = new Map<string, Job>();
    for (const node of nodes) {
      const report = isReporting(open.machines.get(node.name)) ? reportOf(node.name) : undefined;
      const view = cache.get(report ?? node) ?? viewOfReport(node, report);
      cache.set(report ?? node, view);
      const { standing = node.profile.boot, once } = requestedActions(node.name);
      uses.set(node.name, { ...view.use, boot: { every: standing, once } });
      for (const [id, job] of view.jobs) jobs.set(id, job);
    }
    const allTroubles = new Map([...open.troubles, ...byMessage(troubles)]);
    return { ...open, troubles: allTroubles, places, strayPlaces, uses, jobs, files };
  };
}

/** Converts the room model to the API's JSON format. */
export function roomJson(room: RoomMaps): Room {
  const {
    machines,
    strangers: unknownMachines,
    troubles,
    activities,
    results,
    places,
    strayPlaces,
    uses,
    jobs,
    files,
  } = room;
  const plain = Object.fromEntries;
  return {
    machines: plain(machines),
    strangers: plain(unknownMachines),
    troubles: plain(troubles),
    activities: plain(activities),
    results: plain(results),
    places: plain(places),
    strayPlaces: plain(strayPlaces),
    uses: plain(uses),
    jobs: plain(jobs),
    files: plain(files),
  };
}

export function findProblems(status: FarmStatus, now: number): readonly Problem[] {
  const problems = statusFindings(status, now).map(({ finding, section }): Problem => {
    const isUrgent = section === 'urgent' || section === 'stuck boots';
    return { ...findingJson(finding), ...(isUrgent && { isUrgent }) };
  });
  return [...problems, ...conflictFindings(status.conflicts ?? noConflicts).map(findingJson)];
}

function byMessage(troubles: readonly Problem[]): readonly (readonly [string, Problem])[] {
  return troubles.map((problem) => [problem.says, problem]);
}

function machineOf(node: NodeStatus, room: string | undefined, now: number): Machine {
  const { id, address, mac, stage, detail, since, waiting, reached, agent, nextBoot } = node;
  const facts = isReporting(node) ? node.cluster?.facts : undefined;
  const flags: string[] = flagNames.filter((name) => facts?.flags[name] === true);
  if (stage === 'up' && agent?.takesJobs === false) flags.push('nojobs');
  if (stage === 'up' && agent?.lacksCriu) flags.push('nocriu');
  const uses = stage === 'off' || stage === 'leaving' ? [] : usesOf(node);
  return {
    id,
    address,
    mac,
    room: room ?? defaultRoom,
    stage,
    detail,
    since,
    isAway: isAway(node, now),
    isStuck: isStuck(node, now),
    waiting,
    reached,
    flags,
    version: isReporting(node) ? agent?.image : undefined,
    inUse: uses.length === 0 ? undefined : describeUses(uses),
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
