// Lends the server's disk as swap. Each node's connection gets a file without a name and an nbdkit that outlives this
// process, so no backup sees the file, and no later connection can. See docs/decisions/swap.md.
import { spawn } from 'node:child_process';
import { type FileHandle, open, rm, statfs } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { type Ipv4, parseIpv4 } from '../base/addresses.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { tcpConnections } from '../base/network/tcp-connections.ts';
import { perlProgram } from '../base/perl.ts';
import { isInstalled, run } from '../base/processes.ts';
import type { Service } from '../base/service.ts';
import { nbdPort } from '../cluster/messages/swap.ts';
import { stateDirectory } from '../farm/config/directory.ts';
import type { FollowedFarm } from '../farm/published/live.ts';
import exportProgram from '../helpers/swap/export.pl' with { type: 'text' };

export class SwapExports implements Service {
  readonly name = 'swap';
  private readonly live: FollowedFarm;
  private readonly addresses: readonly Ipv4[];
  private readonly log: Log;
  private listeners: readonly Server[] = [];
  /** Exports are made in turn, so that each sees the disk space that the others have taken. */
  private queue: Promise<void> = Promise.resolve();
  private readonly waitingNodes = new Set<Ipv4>();
  /** The last refusal of each node, which is logged only once. */
  private readonly refusals = new Map<string, string>();
  private isClosed = false;

  constructor(live: FollowedFarm, addresses: readonly Ipv4[], log: Log) {
    this.live = live;
    this.addresses = addresses;
    this.log = log;
    live.onPublish(() => this.followFarm());
    this.followFarm();
  }

  get sockets(): readonly string[] {
    return this.listeners.length === 0 ? [] : this.addresses.map((address) => `tcp ${address}:${nbdPort}`);
  }

  /** Exports continue until their nodes disconnect. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.followFarm();
    await this.queue;
  }

  private followFarm(): void {
    if (this.isClosed || this.live.published.farm.swap.server === 0) {
      for (const listener of this.listeners) listener.close();
      this.listeners = [];
    } else if (this.listeners.length === 0) {
      this.listeners = this.addresses.map((address) =>
        createServer({ pauseOnConnect: true }, (socket) => this.accept(socket))
          .on('error', (error) => this.log('warn', 'swap.failed', { at: address, reason: errorMessage(error) }))
          .listen(nbdPort, address),
      );
    }
  }

  private accept(socket: Socket): void {
    socket.on('error', () => socket.destroy());
    const address = parseIpv4(socket.remoteAddress ?? '');
    const node = address === undefined ? undefined : this.live.published.byAddress.get(address)?.name;
    if (address === undefined || node === undefined || this.waitingNodes.has(address)) return void socket.destroy();
    this.waitingNodes.add(address);
    this.queue = this.queue
      .then(() => this.lend(socket, address, node))
      .catch((error: unknown) => this.logRefusal(node, error))
      .finally(() => {
        this.waitingNodes.delete(address);
        socket.destroy();
      });
  }

  private async lend(socket: Socket, address: Ipv4, node: string): Promise<void> {
    requireLastingExports();
    const { directory, reserve, swap } = this.live.published.farm;
    const connections = (await tcpConnections()).filter(({ localPort }) => localPort === nbdPort);
    if (connections.filter(({ remoteAddress }) => remoteAddress === address).length > 1)
      throw new FarmError('swap.refused', 'it has swap already', 'after a reset, that ends within a minute');
    const { bavail, bsize } = await statfs(stateDirectory(directory));
    if (bavail * bsize - swap.server - reserve < connections.length * swap.server)
      throw new FarmError(
        'swap.refused',
        'swap would take more of the disk than it leaves free',
        'lower swap.server in farm.yaml, or free disk space',
      );
    const file = await allocateFile(stateDirectory(directory), swap.server);
    try {
      this.startExport(socket, file, node);
    } finally {
      await file.close();
    }
    this.refusals.delete(node);
    this.log('info', 'swap.lent', { node, bytes: swap.server });
  }

  private startExport(socket: Socket, file: FileHandle, node: string): void {
    const logFailure = (reason: string): void => this.log('warn', 'swap.failed', { at: node, reason });
    spawn('perl', ['-e', perlProgram(exportProgram)], {
      cwd: '/',
      stdio: [socket, socket, 'ignore', file.fd],
      detached: true,
    })
      .on('error', (error) => logFailure(errorMessage(error)))
      .on('exit', (status, signal) => {
        if (status !== 0) logFailure(`nbdkit ended with ${status ?? signal}`);
      })
      .unref();
  }

  private logRefusal(node: string, error: unknown): void {
    const reason = errorMessage(error);
    const hint = error instanceof FarmError ? error.hint : undefined;
    if (this.refusals.get(node) !== reason) this.log('warn', 'swap.failed', { at: node, reason, hint });
    this.refusals.set(node, reason);
  }
}

/** Throws unless an export can start, and would survive a restart of the server. */
function requireLastingExports(): void {
  const { SYSTEMD_EXEC_PID, FARM_KILL_MODE } = process.env;
  if (!isInstalled('nbdkit'))
    throw new FarmError('program.missing', 'nbdkit is not installed', 'apt-get install nbdkit');
  if (SYSTEMD_EXEC_PID === String(process.pid) && FARM_KILL_MODE !== 'process')
    throw new FarmError(
      'swap.refused',
      'systemd would end its swap with this service',
      'run farm unit --install again',
    );
}

/** Returns a file without a name, whose disk space is reserved. */
async function allocateFile(directory: string, bytes: number): Promise<FileHandle> {
  const path = join(directory, 'swap');
  const file = await open(path, 'w+', 0o600);
  try {
    await rm(path);
    await run('fallocate', ['--length', String(bytes), `/proc/${process.pid}/fd/${file.fd}`]);
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}
