// Serves the agent's status as JSON on a unix socket, and reads and prints it for `farm-agent status`.
import { chmodSync, mkdirSync, rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { dirname } from 'node:path';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';
import { fields, integer, list, nonNegative, oneOf, optionalField, text } from '../base/fields.ts';
import { isListening } from '../base/network/unix-socket.ts';
import { flagNames, type NodeFacts } from '../cluster/entry.ts';
import { maxNodeId } from '../cluster/map/map.ts';
import { type MemberState, type MemberTable, memberStates } from '../cluster/members.ts';
import { readFacts } from '../cluster/messages/server/facts.ts';
import { type Stage, stages } from '../cluster/messages/server/report.ts';

/** Enough for 65,535 members. */
const maxStatusBytes = 32 * 1024 * 1024;

/** Only a hung agent takes this long. */
const replyTimeoutMs = 3000;

export interface StatusMember {
  readonly id: number;
  readonly address: string;
  readonly state: MemberState | 'self';
  /** Age of `facts`, in seconds. */
  readonly age?: number | undefined;
  readonly facts?: NodeFacts | undefined;
}

export interface Status {
  readonly name: string;
  readonly id: number;
  readonly cluster: string;
  readonly map: string;
  readonly stage: Stage;
  readonly system: string;
  readonly version: string;
  /** Rejected datagrams, by reason. */
  readonly refused: Readonly<Record<string, number>>;
  /** All members, this node included, sorted by id. */
  readonly members: readonly StatusMember[];
}

/** Lists this node, with its own `facts`, and all known members. */
export function statusMembers(
  table: MemberTable,
  facts: NodeFacts,
  addresses: ReadonlyMap<number, string>,
  now: number,
): readonly StatusMember[] {
  const address = (id: number) => addresses.get(id) ?? '-';
  const members: StatusMember[] = [{ id: table.self, address: address(table.self), state: 'self', facts }];
  for (const member of table.members.values()) {
    const known =
      member.facts === undefined
        ? {}
        : { facts: member.facts, age: Math.max(0, Math.round(now - member.madeAt) / 1000) };
    members.push({ id: member.id, address: address(member.id), state: member.state, ...known });
  }
  return members.sort((a, b) => a.id - b.id);
}

/** Replaces a dead agent's stale socket. Throws `FarmError` `agent.running` or `agent.socket`. */
export async function serveStatus(path: string, status: () => Status): Promise<Server> {
  try {
    mkdirSync(dirname(path), { recursive: true });
    if (await isListening(path))
      throw new FarmError(
        'agent.running',
        `an agent answers on ${path} already`,
        'stop it first: systemctl stop farm-agent',
      );
    rmSync(path, { force: true });
    const server = createServer((socket) => {
      socket.on('error', () => socket.destroy()); // the client disconnected
      socket.end(JSON.stringify(status()));
    });
    server.maxConnections = 16;
    await new Promise<void>((resolve, reject) => server.once('error', reject).listen(path, resolve));
    chmodSync(path, 0o666); // any user may connect, which needs write permission (unix(7))
    return server;
  } catch (error) {
    if (error instanceof FarmError) throw error;
    throw new FarmError(
      'agent.socket',
      `${path} cannot be opened: ${errorMessage(error)}`,
      'run the agent as root, or choose another path with --socket',
      error,
    );
  }
}

/** Returns the running agent's status as JSON text. Throws `FarmError` `agent.absent`. */
export async function fetchAgentStatus(path: string): Promise<string> {
  const socket = connect(path);
  socket.setTimeout(replyTimeoutMs, () => socket.destroy(new Error('no answer')));
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of socket) {
      if (!Buffer.isBuffer(chunk)) continue;
      chunks.push(chunk);
      size += chunk.length;
      if (size > maxStatusBytes) throw new Error('the reply is too long');
    }
  } catch (error) {
    throw new FarmError(
      'agent.absent',
      `no agent answers on ${path} (${systemCode(error) ?? 'no answer'})`,
      'see why with: systemctl status farm-agent',
      error,
    );
  }
  return Buffer.concat(chunks).toString('utf8');
}

/** Reads the JSON of the agent's socket. Throws `WireError` `shape`. */
export function readStatus(value: unknown): Status {
  const from = fields(value, 'status');
  const refused = fields(from.get('refused'), 'refused');
  return {
    name: text(from, 'name'),
    id: integer(from, 'id'),
    cluster: text(from, 'cluster'),
    map: text(from, 'map'),
    stage: oneOf(from, 'stage', stages),
    system: text(from, 'system'),
    version: text(from, 'version'),
    refused: Object.fromEntries([...refused.keys()].map((reason) => [reason, integer(refused, reason)])),
    members: list(from, 'members', maxNodeId, readMember),
  };
}

function readMember(value: unknown): StatusMember {
  const from = fields(value, 'a member');
  const [age, facts] = [
    optionalField(from, 'age', nonNegative),
    optionalField(from, 'facts', (all, name) => readFacts(all.get(name))),
  ];
  const member = {
    id: integer(from, 'id', 1, maxNodeId),
    address: text(from, 'address'),
    state: oneOf(from, 'state', ['self', ...memberStates] as const),
  };
  return { ...member, age, facts };
}

/** Formats the status as a table. */
export function printStatus(status: Status): string {
  const rows = status.members.map(({ id, address, state, age, facts }) => [
    String(id),
    address,
    state,
    age === undefined ? '-' : `${age.toFixed(1)} s`,
    facts?.measures === undefined ? '-' : String(Math.round(facts.measures.load)),
    facts === undefined ? '-' : String(facts.speed),
    facts === undefined ? '-' : String(facts.cpus),
    facts?.measures === undefined
      ? '-'
      : `${mebibytes(facts.measures.memory.free)}/${mebibytes(facts.measures.memory.total)} MiB`,
    facts === undefined ? '-' : flagNames.filter((name) => facts.flags[name]).join(',') || '-',
  ]);
  const table = [['ID', 'ADDRESS', 'STATE', 'HEARD', 'LOAD', 'SPEED', 'CPUS', 'FREE MEMORY', 'FLAGS'], ...rows];
  const widths = table[0]?.map((_, column) => Math.max(...table.map((row) => row[column]?.length ?? 0))) ?? [];
  const lines = table.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd(),
  );
  const refused = Object.entries(status.refused).filter(([, count]) => count > 0);
  const head = `${status.name} is node ${status.id} of cluster ${status.cluster} (${status.map}), stage ${status.stage}, system ${status.system}`;
  const tail =
    refused.length === 0
      ? []
      : [`datagrams refused: ${refused.map(([reason, count]) => `${reason} ${count}`).join(', ')}`];
  return [head, ...lines, ...tail].map((line) => `${line}\n`).join('');
}

function mebibytes(bytes: number): number {
  return Math.round(bytes / 2 ** 20);
}
