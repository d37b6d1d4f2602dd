// Makes the room, as the page shows it, from the farm's status and the reports of its agents. Pure.
import { flagNames } from '../cluster/entry.ts';
import type { AgentReport } from '../cluster/server-messages/report.ts';
import type { Farm } from '../farm/config/farm.ts';
import { overlayFindings } from '../farm/explain/doctor.ts';
import { nodeFindings } from '../farm/explain/doctor-nodes.ts';
import type { FarmStatus, NodeStatus } from '../farm/machines/status.ts';
import type { Plan } from './plan.ts';
import type { Job, Machine, Room, Trouble } from './shapes.ts';

/** Returns the room for everybody: nothing in it is missing from /status. */
export function openRoom(status: FarmStatus, now: number): Room {
  return {
    machines: Object.fromEntries(status.nodes.map((node) => [node.name, machineOf(node)])),
    strangers: Object.fromEntries(status.unknown.map(({ mac, detail, lastSeen }) => [mac, { detail, lastSeen }])),
    troubles: bySentence(troublesOf(status, now)),
    places: {},
    uses: {},
    jobs: {},
  };
}

export interface Inside {
  readonly farm: Pick<Farm, 'nodes' | 'users'>;
  readonly plan: Plan;
  readonly reportOf: (node: string) => AgentReport | undefined;
}

/** Adds the parts that need a login: places, people and jobs. */
export function wholeRoom(open: Room, { farm, plan, reportOf }: Inside): Room {
  const names = new Map(farm.nodes.map(({ id, name }) => [id, name]));
  const users = new Map([[0, 'root'], ...farm.users.map(({ uid, name }) => [uid, name] as const)]);
  const nameOf = (id: number): string => names.get(id) ?? String(id);
  const userOf = (uid: number): string => users.get(uid) ?? String(uid);
  const uses: Room['uses'] = {};
  const jobs: Record<string, Job> = {};
  for (const { name, profile } of farm.nodes) {
    const report = isReporting(open.machines[name]) ? reportOf(name) : undefined;
    uses[name] = { image: profile.image, people: report?.people?.map(userOf) ?? [] };
    for (const { id, node, goingTo, uid, command, state, cpu, memory, used, moves } of report?.jobs ?? []) {
      const going = goingTo === undefined ? undefined : nameOf(goingTo);
      jobs[id] = { home: name, node: nameOf(node), goingTo: going, user: userOf(uid), command, state, cpu: hundredths(cpu), memory, used, moves };
    }
  }
  const places = Object.fromEntries([...plan.places].filter(([name]) => Object.hasOwn(uses, name)));
  return { ...open, troubles: { ...open.troubles, ...bySentence(plan.troubles) }, places, uses, jobs };
}

export function isReporting(machine: Pick<Machine, 'stage'> | undefined): boolean {
  return machine?.stage === 'agent' || machine?.stage === 'up';
}

export function troublesOf({ nodes, faults = [], damagedImages = [] }: FarmStatus, now: number): readonly Trouble[] {
  const images = damagedImages.map(({ image, error, hint }): Trouble => ({ check: `image ${image}`, state: 'bad', says: error, remedy: hint }));
  return [...images, ...nodeFindings(nodes, now), ...overlayFindings(faults)];
}

function bySentence(troubles: readonly Trouble[]): Room['troubles'] {
  return Object.fromEntries(troubles.map((trouble) => [trouble.says, trouble]));
}

function machineOf(node: NodeStatus): Machine {
  const { id, address, mac, stage, detail, since, reached, agent } = node;
  const facts = isReporting(node) ? node.cluster?.facts : undefined;
  const flags: string[] = flagNames.filter((name) => facts?.flags[name] === true);
  if (stage === 'up' && agent?.takesJobs === false) flags.push('nojobs');
  return { id, address, mac, stage, detail, since, reached, flags, measures: measuresOf(node) };
}

/** Returns undefined for a machine that does not report, or is quiet. */
export function measuresOf(node: NodeStatus): Machine['measures'] {
  const { cpus = 1, measures } = (isReporting(node) ? node.cluster?.facts : undefined) ?? {};
  if (measures === undefined) return undefined;
  const { total, free } = measures.memory;
  const memoryUsed = total === 0 ? 0 : hundredths(Math.max(0, 1 - free / total));
  return { cpus, busy: hundredths(measures.utilization), load: Math.round(measures.load) / 100, memory: total, memoryUsed };
}

function hundredths(value: number): number {
  return Math.round(value * 100) / 100;
}
