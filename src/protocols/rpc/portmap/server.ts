// Advertises RPC programs on port 111, through our own port mapper or the system's rpcbind (RFC 1833).
import { type Ipv4, ipv4 } from '../../../base/addresses.ts';
import type { Clock } from '../../../base/clock.ts';
import { errorMessage, FarmError, systemCode, WireError } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { openUdp } from '../../../base/network/datagrams.ts';
import type { Service } from '../../../base/service.ts';
import { type DecodedReply, decodeReply, encodeCall } from '../client-message.ts';
import type { RpcLimits } from '../limits.ts';
import { lastPrivilegedPort } from '../program.ts';
import { startRpcServer } from '../server.ts';
import { readBool } from '../xdr.ts';
import { type Mapping, portmapPort, portmapProgram, protocolNumbers } from './mappings.ts';
import { portmap } from './program.ts';

/** rpcbind accepts only local registrations. */
const loopback = ipv4('127.0.0.1');
/** Privileged source ports to try for rpcbind calls. */
const maxBindAttempts = 20;

const procedures = { set: 1, unset: 2 } as const;

/** The wait for a reply, which is short since rpcbind is local. */
const replyTimeoutMs = 500;
const maxAttempts = 3;

interface PortmapOptions {
  readonly address: Ipv4;
  /** Default 111. */
  readonly port?: number;
  readonly mappings: readonly Mapping[];
  /** See `RpcServerOptions`. */
  readonly admits?: (client: Ipv4) => boolean;
  readonly limits?: Partial<RpcLimits>;
  readonly log: Log;
  readonly clock: Clock;
}

/**
 * Starts a port mapper or, if the port is taken, registers with the existing one until `close`. A refused registration
 * (e.g. a duplicate) logs a warning; clients then need an explicit port. Throws like `startRpcServer`, except
 * `port.taken`.
 */
export async function startPortmap(options: PortmapOptions): Promise<Service> {
  const { address, port = portmapPort, mappings, admits, limits = {}, log, clock } = options;
  try {
    const programs = [portmap({ address, mappings, now: () => clock.now() }, port)];
    return await startRpcServer({
      name: 'portmap',
      address,
      port,
      transports: ['tcp', 'udp'],
      programs,
      admits,
      limits,
      log,
    });
  } catch (error) {
    if (systemCode(error) !== 'port.taken') throw error;
    return register(options, port);
  }
}

async function register({ mappings, log }: PortmapOptions, port: number): Promise<Service> {
  const registered: Mapping[] = [];
  const refused: Mapping[] = [];
  try {
    await withRpcbind(port, async (callRpcbind) => {
      for (const mapping of mappings) ((await callRpcbind('set', mapping)) ? registered : refused).push(mapping);
    });
    if (registered.length > 0) log('info', 'portmap.registered', { port, programs: registered.map(describeMapping) });
    if (refused.length > 0)
      throw new FarmError('portmap.refused', `rpcbind refuses to register ${refused.map(describeMapping).join(', ')}`);
  } catch (error) {
    const hint =
      'list the registered programs with: rpcinfo -p; another NFS server on this machine must leave NFSv3 to farm ' +
      '(farm docs nodes/storage#farm-on-a-machine-with-its-own-nfs-server)';
    log('warn', 'portmap.absent', { port, reason: errorMessage(error), hint });
  }
  let closing: Promise<void> | undefined;
  const close = () => {
    closing ??= unregister(port, registered, log);
    return closing;
  };
  return { name: 'portmap', sockets: [], close };
}

async function unregister(port: number, registered: readonly Mapping[], log: Log): Promise<void> {
  if (registered.length === 0) return;
  try {
    await withRpcbind(port, async (callRpcbind) => {
      // UNSET removes all transports at once, so the call for the second transport returns FALSE.
      for (const mapping of registered) await callRpcbind('unset', mapping);
    });
  } catch (error) {
    log('warn', 'portmap.absent', { port, reason: errorMessage(error) });
  }
}

function describeMapping({ program, version, transport, port }: Mapping): string {
  return `${program} version ${version} on ${transport} port ${port}`;
}

type RpcbindCall = (procedure: keyof typeof procedures, mapping: Mapping) => Promise<boolean>;

/** Runs `use` with a client for the system's rpcbind. Uses version 2, whose entries cover all local addresses. */
async function withRpcbind(port: number, use: (callRpcbind: RpcbindCall) => Promise<void>): Promise<void> {
  const socket = await privilegedSocket();
  let onMessage: (message: Buffer) => void = () => {};
  socket.on('message', (message: Buffer) => onMessage(message));
  let xid = 0;
  const callRpcbind: RpcbindCall = async (procedureName, { program, version, transport, port: registered }) => {
    xid += 1;
    const call = encodeCall(
      xid,
      { program: portmapProgram, version: 2, procedure: procedures[procedureName] },
      (writer) => {
        for (const argument of [program, version, protocolNumbers[transport], registered]) writer.u32(argument);
      },
    );
    for (let tries = 0; tries < maxAttempts; tries += 1) {
      const reply = await new Promise<DecodedReply | undefined>((resolve, reject) => {
        const timer = setTimeout(() => resolve(undefined), replyTimeoutMs);
        onMessage = (message) => {
          const read = replyOf(message);
          if (read?.xid !== xid) return;
          clearTimeout(timer);
          resolve(read);
        };
        socket.send(call, port, loopback, (error) => error && reject(error));
      });
      if (reply !== undefined) return reply.results !== undefined && readBool(reply.results);
    }
    throw new FarmError('portmap.silent', `rpcbind on port ${port} does not answer`);
  };
  try {
    await use(callRpcbind);
  } finally {
    socket.close();
  }
}

/** Returns undefined for garbage, which any local process can send. */
function replyOf(message: Buffer): DecodedReply | undefined {
  try {
    return decodeReply(message);
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** rpcbind requires a privileged source port unless started with -i. Falls back to any port without the privilege. */
async function privilegedSocket() {
  for (let port = lastPrivilegedPort; port > lastPrivilegedPort - maxBindAttempts; port -= 1) {
    try {
      return await openUdp({ address: loopback, port });
    } catch (error) {
      const code = systemCode(error);
      if (code === 'port.privilege') break;
      if (code !== 'port.taken') throw error;
    }
  }
  return openUdp({ address: loopback, port: 0 });
}
