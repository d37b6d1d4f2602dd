// RPC client with port mapper lookup.
import type { ByteReader } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import { portmapPort } from '../rpc/portmap/mappings.ts';
import type { Transport } from '../rpc/program.ts';
import { CallLimiter } from './call-limiter.ts';
import { getPort, readPort, writeGetPort } from './get-port.ts';
import type { CallOutcome, RemoteCall, RemoteReply } from './remote-call.ts';
import { openTcpCalls } from './tcp-client.ts';
import { openUdpCalls } from './udp-client.ts';

interface RpcClientOptions {
  /** Overrides port 111, for tests. */
  readonly portmapPort?: number;
  /** Multiplies all timeouts, for tests. */
  readonly pace?: number;
}

export interface RpcClient {
  /** Never rejects. */
  call(call: RemoteCall): Promise<RemoteReply>;
  close(): void;
}

const portCacheTtlMs = 60_000;
/** How long a failed lookup is cached. */
const negativeCacheTtlMs = 3000;
/** Enough for two programs on a few thousand machines. */
const maxCachedPorts = 8192;
const callLimits = { underWay: 512, underWayPerPeer: 16, waitingPerPeer: 2048 } as const;

interface CachedPort {
  readonly port: Promise<number | undefined>;
  until: number;
}

export function openRpcClient({ portmapPort: mapperPort = portmapPort, pace = 1 }: RpcClientOptions = {}): RpcClient {
  const clients = { udp: openUdpCalls(pace), tcp: openTcpCalls(pace) };
  const ports = new Map<string, CachedPort>();
  const limiter = new CallLimiter(callLimits);
  let closed = false;

  async function queryPort(call: RemoteCall, transport: Transport): Promise<number | undefined> {
    const query: RemoteCall = { ...call, ...getPort, args: (writer) => writeGetPort(writer, call, transport) };
    for (const client of [clients.udp, clients.tcp]) {
      const answered = await client.call(query, mapperPort);
      if (answered.kind === 'reply') return portIn(answered.reply.results);
    }
    return undefined;
  }

  function portOf(call: RemoteCall, transport: Transport): Promise<number | undefined> {
    const key = portKey(call, transport);
    const known = ports.get(key);
    if (known !== undefined && known.until > performance.now()) return known.port;
    const found: CachedPort = { port: queryPort(call, transport), until: Number.POSITIVE_INFINITY };
    void found.port.then((port) => {
      found.until = performance.now() + (port === undefined ? negativeCacheTtlMs * pace : portCacheTtlMs);
    });
    ports.delete(key);
    ports.set(key, found);
    for (const oldest of ports.keys()) {
      if (ports.size <= maxCachedPorts) break;
      ports.delete(oldest);
    }
    return found.port;
  }

  /**
   * Returns undefined if the program is not registered for this transport. If a cached port refuses the call, looks it
   * up again, since the client may have restarted.
   */
  async function tryTransport(call: RemoteCall, transport: Transport): Promise<CallOutcome | undefined> {
    const key = portKey(call, transport);
    const cached = ports.get(key)?.port;
    const port = await portOf(call, transport);
    if (port === undefined || closed) return undefined;
    const result = await clients[transport].call(call, port);
    if (result.kind === 'reply' && result.reply.results !== undefined) return result;
    const known = ports.get(key)?.port;
    ports.delete(key);
    const arrived = result.kind === 'none' && result.arrived;
    if (!arrived && !closed && known !== undefined && known === cached) return tryTransport(call, transport);
    return result.kind === 'none' ? result : { kind: 'none', reason: `refused by ${transport} port ${port}`, arrived };
  }

  async function attempt(call: RemoteCall): Promise<RemoteReply> {
    let reason = `no program ${call.program} version ${call.version} at ${call.to}, or no port mapper`;
    let arrived = false;
    for (const transport of call.transports) {
      const result = await tryTransport(call, transport);
      if (result?.kind === 'reply' && result.reply.results !== undefined) {
        return { kind: 'answered', results: result.reply.results, repeated: result.repeated || arrived };
      }
      if (result?.kind !== 'none') continue;
      reason = result.reason;
      arrived ||= result.arrived;
      if (arrived && !call.repeatable) break;
    }
    return { kind: 'unanswered', reason, arrived };
  }

  return {
    call: (call) =>
      (closed ? undefined : limiter.take(call.to, () => attempt(call))) ??
      Promise.resolve({
        kind: 'unanswered',
        reason: closed ? 'the server is shutting down' : 'too many calls are queued',
        arrived: false,
      }),
    close: () => {
      closed = true;
      clients.udp.close();
      clients.tcp.close();
    },
  };
}

function portKey({ to, program, version }: RemoteCall, transport: Transport): string {
  return `${to} ${program} ${version} ${transport}`;
}

function portIn(results: ByteReader | undefined): number | undefined {
  try {
    return results === undefined ? undefined : readPort(results);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}
