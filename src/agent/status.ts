// Serves the agent's status as JSON on a unix socket, and reads and prints it for `farm-agent status`.
import { chmodSync, mkdirSync, rmSync } from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { dirname } from 'node:path';
import * as z from 'zod/mini';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';
import { integer, listOf, nonNegative, objectParser, optional, recordOf, text } from '../base/json/schemas.ts';
import { isListening } from '../base/network/unix-socket.ts';
import { flagNames, type NodeFacts } from '../cluster/entry.ts';
import { maxNodeId } from '../cluster/map/map-entry.ts';
import { type MemberTable, memberStates } from '../cluster/members.ts';
import { nodeId } from '../cluster/messages/job-spec.ts';
import { readFacts } from '../cluster/messages/server/facts.ts';
import { stages } from '../cluster/messages/server/report.ts';

/** The largest status, which is enough for 65,535 members. */
const maxStatusBytes = 32 * 1024 * 1024;

/** The wait for the agent's reply. Only a hung agent takes this long. */
const replyTimeoutMs = 3000;

const readMember = objectParser(() => ({
  id: nodeId,
  address: text,
  state: z.enum(['self', ...memberStates]),
  /** Age of `facts`, in seconds. */
  age: optional(nonNegative),
  facts: optional(readFacts.schema),
}));
type StatusMember = ReturnType<typeof readMember>;

/** Reads the JSON of the agent's socket. Throws `WireError` `shape`. */
export const readStatus = objectParser(() => ({
  name: text,
  id: integer,
  cluster: text,
  map: text,
  stage: z.enum(stages),
  system: text,
  version: text,
  /** Rejected datagrams, by reason. */
  refused: recordOf(integer),
  /** All members, this node included, sorted by id. */
  members: listOf(maxNodeId, readMember.schema),
}));
export type Status = ReturnType<typeof readStatus>;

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
