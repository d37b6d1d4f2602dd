// Reads the status of a farm from the answer of the running server. `farm status` loads this file, so it imports little.
import { amount, type Fields, fields, flag, list, oneOf, perhaps, present, text, texts, whole } from '../../base/fields.ts';
import type { MemberState } from '../../cluster/members.ts';
import { readFacts, readHardware } from '../../cluster/messages/server/facts.ts';
import type { ClusterWord } from './cluster-view.ts';
import type { AgentSummary, FarmStatus, NodeStatus, Stranger } from './status.ts';

/** Every word of a type, by itself: TypeScript refuses a list that lacks one. */
type Each<Word extends string> = { readonly [Name in Word]: Name };

const stages: Each<NodeStatus['stage']> = {
  off: 'off',
  silent: 'silent',
  seen: 'seen',
  dhcp: 'dhcp',
  loader: 'loader',
  menu: 'menu',
  kernel: 'kernel',
  root: 'root',
  agent: 'agent',
  up: 'up',
  leaving: 'leaving',
  failed: 'failed',
};
const memberStates: Each<MemberState> = { unknown: 'unknown', alive: 'alive', suspect: 'suspect', dead: 'dead', left: 'left' };

/** Throws `WireError` `shape`. */
export function readStatus(value: unknown): FarmStatus {
  const from = fields(value, 'the status');
  const all = Number.POSITIVE_INFINITY;
  return {
    farm: text(from, 'farm'),
    serving: flag(from, 'serving'),
    nodes: list(from, 'nodes', all, readNode),
    unknown: list(from, 'unknown', all, readStranger),
  };
}

function readNode(value: unknown): NodeStatus {
  const from = fields(value, 'a node');
  return {
    name: text(from, 'name'),
    id: whole(from, 'id'),
    mac: perhaps(from, 'mac', text),
    address: text(from, 'address'),
    stage: oneOf(from, 'stage', Object.values(stages)),
    detail: perhaps(from, 'detail', text),
    since: perhaps(from, 'since', amount),
    lastSeen: perhaps(from, 'lastSeen', amount),
    bootedAt: perhaps(from, 'bootedAt', amount),
    agent: perhaps(from, 'agent', readAgent),
    cluster: perhaps(from, 'cluster', readWord),
    ...present({ reached: perhaps(from, 'reached', readReached) }),
  };
}

function readReached(node: Fields, name: string): NonNullable<NodeStatus['reached']> {
  const from = fields(node.get(name), name);
  return Object.fromEntries([...from.keys()].map((stage) => [stage, amount(from, stage)]));
}

function readAgent(node: Fields, name: string): AgentSummary {
  const from = fields(node.get(name), name);
  const [memory, counts] = [fields(from.get('memory'), 'memory'), fields(from.get('counts'), 'counts')];
  const count = (state: MemberState) => whole(counts, state);
  return {
    hostname: text(from, 'hostname'),
    id: whole(from, 'id'),
    load: amount(from, 'load'),
    cpus: whole(from, 'cpus'),
    memory: { total: amount(memory, 'total'), available: amount(memory, 'available') },
    uptime: amount(from, 'uptime'),
    system: text(from, 'system'),
    version: text(from, 'version'),
    counts: { unknown: count('unknown'), alive: count('alive'), suspect: count('suspect'), dead: count('dead'), left: count('left') },
    ...present({ takesJobs: perhaps(from, 'takesJobs', flag), linkSpeed: perhaps(from, 'linkSpeed', whole) }),
    ...present({ hardware: perhaps(from, 'hardware', (all, key) => readHardware(all.get(key))), loggedIn: perhaps(from, 'loggedIn', whole) }),
    ...present({ failedUnits: perhaps(from, 'failedUnits', (all, units) => texts(all, units, Number.POSITIVE_INFINITY)) }),
  };
}

function readWord(node: Fields, name: string): ClusterWord {
  const from = fields(node.get(name), name);
  return { state: oneOf(from, 'state', Object.values(memberStates)), saidAt: amount(from, 'saidAt'), facts: readFacts(from.get('facts')) };
}

function readStranger(value: unknown): Stranger {
  const from = fields(value, 'a machine');
  return { mac: text(from, 'mac'), detail: perhaps(from, 'detail', text), lastSeen: amount(from, 'lastSeen') };
}
