// Chooses the cluster members that a node names in its reports to the server: those in trouble first.
// One node, the speaker, also tells everything that is known of every node.
import type { MemberState, MemberTable } from './members.ts';
import { type AgentReport, type ReportedMember, reportedMembersMax, type SeenMember, seenMax } from './messages/server/report.ts';

const urgency: Readonly<Record<MemberState, number>> = { suspect: 0, dead: 1, left: 2, alive: 3, unknown: 4 };

/** The part of a report that is about the others. */
export function reportMembers(table: MemberTable, now: number): Pick<AgentReport, 'counts' | 'members'> {
  const counts = { unknown: 0, alive: 0, suspect: 0, dead: 0, left: 0 };
  const all: ReportedMember[] = [];
  for (const [id, { state, madeAt, facts }] of table.members) {
    counts[state] += 1;
    all.push(facts === undefined ? { id, state } : { id, state, age: seconds(now - madeAt) });
  }
  all.sort((a, b) => urgency[a.state] - urgency[b.state] || a.id - b.id);
  return { counts, members: all.slice(0, reportedMembersMax) };
}

/** Returns true if this member is the speaker: it has the lowest id of all members that it knows to be alive. */
export function isSpeaker(table: MemberTable): boolean {
  return table.live.every((id) => id > table.self);
}

/** Returns what this node tells of itself; if it is the speaker, also of the next members after id `after`, beginning anew after the last. */
export function reportSeen(table: MemberTable, after: number, now: number): readonly SeenMember[] {
  const self: SeenMember = { id: table.self, state: 'alive', age: seconds(now - table.beatAt), facts: table.facts };
  if (!isSpeaker(table)) return [self];
  const known = [...table.members.values()].flatMap(({ id, state, madeAt, facts }) =>
    facts === undefined ? [] : [{ id, state, age: seconds(now - madeAt), facts }],
  );
  known.sort((a, b) => a.id - b.id);
  const first = Math.max(
    0,
    known.findIndex(({ id }) => id > after),
  );
  return [self, ...known.slice(first), ...known.slice(0, first)].slice(0, seenMax);
}

function seconds(milliseconds: number): number {
  return Math.max(0, Math.round(milliseconds / 100) / 10);
}
