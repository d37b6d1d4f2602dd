// RPC client with port mapper lookup.

import { LRUCache } from 'lru-cache';
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import { WireError } from '../../../base/errors.ts';
import type { RemoteProcedure } from '../../rpc/client-message.ts';
import { portmapPort, portmapProgram, protocolNumbers } from '../../rpc/portmap/mappings.ts';
import type { Transport } from '../../rpc/program.ts';
import { CallLimiter } from './call-limiter.ts';
import type { CallOutcome, CallTransport, RemoteCall, RemoteReply } from './remote-call.ts';
import { openTcpCalls } from './tcp-client.ts';
import { openUdpCalls } from './udp-client.ts';

interface RpcClientOptions {
  /** Overrides port 111, for tests. */
  readonly portmapPort?: number;
  /** Multiplies all timeouts, for tests. */
  readonly timeScale?: number;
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

export function openRpcClient(options: RpcClientOptions = {}): RpcClient {
  return new PortmappedClient(options);
}

/** Each call is queued, looks up its port, and tries its transports in order. */
class PortmappedClient implements RpcClient {
  private readonly portmapPort: number;
  private readonly timeScale: number;
  private readonly clients: Readonly<Record<Transport, CallTransport>>;
  private readonly ports = new LRUCache<string, CachedPort>({ max: maxCachedPorts });
  private readonly limiter = new CallLimiter(callLimits);
  private isClosed = false;

  constructor(options: RpcClientOptions) {
    this.portmapPort = options.portmapPort ?? portmapPort;
    this.timeScale = options.timeScale ?? 1;
    this.clients = { udp: openUdpCalls(this.timeScale), tcp: openTcpCalls(this.timeScale) };
  }

  call(call: RemoteCall): Promise<RemoteReply> {
    const queued = this.isClosed ? undefined : this.limiter.take(call.to, () => this.attempt(call));
    if (queued !== undefined) return queued;
    const reason = this.isClosed ? 'the server is shutting down' : 'too many calls are queued';
    return Promise.resolve({ kind: 'unanswered', reason, arrived: false });
  }

  close(): void {
    this.isClosed = true;
    this.clients.udp.close();
    this.clients.tcp.close();
  }

  private async queryPort(call: RemoteCall, transport: Transport): Promise<number | undefined> {
    const query: RemoteCall = { ...call, ...getPort, args: (writer) => writeGetPort(writer, call, transport) };
    for (const client of [this.clients.udp, this.clients.tcp]) {
      const answered = await client.call(query, this.portmapPort);
      if (answered.kind === 'reply') return portIn(answered.reply.results);
    }
    return undefined;
  }

  private portOf(call: RemoteCall, transport: Transport): Promise<number | undefined> {
    const key = portKey(call, transport);
    const known = this.ports.peek(key);
    if (known !== undefined && known.until > performance.now()) return known.port;
    const found: CachedPort = { port: this.queryPort(call, transport), until: Number.POSITIVE_INFINITY };
    void found.port.then((port) => {
      found.until = performance.now() + (port === undefined ? negativeCacheTtlMs * this.timeScale : portCacheTtlMs);
    });
    this.ports.set(key, found);
    return found.port;
  }

  /**
   * Returns undefined if the program is not registered for this transport. If a cached port refuses the call, looks it
   * up again, since the client may have restarted.
   */
  private async tryTransport(call: RemoteCall, transport: Transport): Promise<CallOutcome | undefined> {
    const key = portKey(call, transport);
    const cached = this.ports.peek(key)?.port;
    const port = await this.portOf(call, transport);
    if (port === undefined || this.isClosed) return undefined;
    const result = await this.clients[transport].call(call, port);
    if (result.kind === 'reply' && result.reply.results !== undefined) return result;
    const known = this.ports.peek(key)?.port;
    this.ports.delete(key);
    const arrived = result.kind === 'none' && result.arrived;
    if (!arrived && !this.isClosed && known !== undefined && known === cached)
      return this.tryTransport(call, transport);
    return result.kind === 'none' ? result : { kind: 'none', reason: `refused by ${transport} port ${port}`, arrived };
  }

  private async attempt(call: RemoteCall): Promise<RemoteReply> {
    let reason = `no program ${call.program} version ${call.version} at ${call.to}, or no port mapper`;
    let arrived = false;
    for (const transport of call.transports) {
      const result = await this.tryTransport(call, transport);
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

/** The port mapper's GETPORT (RFC 1833 3). */
const getPort: RemoteProcedure = { program: portmapProgram, version: 2, procedure: 3 };

function writeGetPort(
  writer: ByteWriter,
  { program, version }: Omit<RemoteProcedure, 'procedure'>,
  transport: Transport,
): void {
  writer.u32(program);
  writer.u32(version);
  writer.u32(protocolNumbers[transport]);
  writer.u32(0);
}

/** Reads the port; undefined if the program is not registered. */
function readPort(reader: ByteReader): number | undefined {
  const port = reader.u32();
  return port > 0 && port <= 0xffff ? port : undefined;
}
