// Supervises one NFS process and passes messages and connections to it.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Socket } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { Ipv4 } from '../base/addresses.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import type { Logins } from '../config/node-trust.ts';
import { nodeProgram } from '../host/node-program.ts';
import { farmChanges, type RenderedFarm } from '../overlays/farm-changes.ts';
import type { LiveFarm, Published } from '../overlays/live.ts';
import type { NfsEvent } from '../protocols/nfs/exports.ts';
import { Relay } from '../protocols/rpc/process-relay.ts';
import { ProcessDisks } from './disk-reports.ts';
import type {
  FromProcess,
  LockServerInfo,
  NfsWorkerAnswer,
  NfsWorkerRequest,
  Served,
  ToProcess,
} from './nfs-messages.ts';
import { nfsProcessOptions } from './nfs-resources.ts';

/** The pause before a restart, which keeps a crash loop from saturating a core. */
const restartDelayMs = 500;
/** The wait for the process's end. Shutdown only closes trees; nothing is copied. */
const shutdownTimeoutMs = 10_000;
/** Connections are queued while the process starts: enough for 2,000 nodes with a root and shared paths. */
const maxQueuedConnections = 8192;

export interface MountCallbacks {
  /** Receives mount events. `begins` is true for the kind of mount with which a boot begins. */
  readonly observe: (event: NfsEvent, begins: boolean) => void;
  /** Returns true if the node with this address runs, so that its mounts are no boots. */
  readonly hasRoot: (client: Ipv4) => boolean;
  /** Receives the name of a node whose boot has carried out a revert. */
  readonly onRevert: (node: string) => void;
}

type WorkerReply = Pick<Extract<FromProcess, { readonly kind: 'answer' }>, 'answer' | 'error'>;

/** One NFS process, restarted whenever it exits. */
export class NfsWorker {
  readonly relay: Relay;
  readonly disks = new ProcessDisks(() => {
    if (this.ready) this.send({ kind: 'disks' });
    return this.ready;
  });
  obstacles: readonly Obstacle[] = [];
  private readonly index: number;
  private readonly relays: readonly string[];
  private readonly live: LiveFarm;
  private readonly mounts: MountCallbacks;
  private readonly log: Log;
  private child: ChildProcess | undefined;
  /** The farm that the process was last sent. */
  private sent: RenderedFarm | undefined;
  private ready = false;
  private closing = false;
  private readonly waiting: Socket[] = [];
  private readonly unsent = new Set<Socket>();
  private readonly pendingRequests = new Map<number, (received: WorkerReply) => void>();
  private callbacks = 0;
  private logins: Logins = new Map();
  /** Lock service addresses, restored after a restart. */
  private readonly lockAddresses: Ipv4[] = [];

  constructor(index: number, relays: readonly string[], live: LiveFarm, mounts: MountCallbacks, log: Log) {
    this.index = index;
    this.relays = relays;
    this.live = live;
    this.mounts = mounts;
    this.log = log;
    this.relay = new Relay(relays[index] ?? '');
  }

  async start(): Promise<void> {
    const { live, index, relays } = this;
    const child = fork(fileURLToPath(new URL('../server/nfs-process.js', import.meta.url)), [], {
      ...nfsProcessOptions(relays.length),
      execPath: nodeProgram(),
      serialization: 'advanced',
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
    });
    // A process that could not be started emits no 'exit'.
    if (child.pid === undefined) {
      const [error] = await once(child, 'error');
      throw new FarmError(
        'nfs.process',
        `an NFS process cannot be started: ${errorMessage(error)}`,
        "check the server's Node.js, and its limits on processes and open files",
        error,
      );
    }
    this.child = child;
    this.sent = { farm: live.published.farm, files: live.published.overlay };
    this.send({
      kind: 'start',
      index,
      relays,
      directory: live.directory,
      key: live.key,
      served: servedOf(live.published),
      logins: this.logins,
    });
    return new Promise((resolve, reject) => {
      child.on('message', (message) => {
        const received = message as FromProcess;
        if (received.kind !== 'ready') return this.receive(received);
        this.becameReady();
        resolve();
      });
      child.on('error', () => {}); // the process ended before a message reached it; 'exit' follows
      child.on('exit', (code, signal) => {
        this.exited(signal ?? `status ${code}`, code === 0);
        reject(
          new FarmError(
            'nfs.process',
            `an NFS process ended with ${signal ?? `status ${code}`} before it was ready`,
            'the log above says why',
          ),
        );
      });
    });
  }

  private becameReady(): void {
    this.ready = true;
    for (const socket of this.waiting.splice(0)) this.take(socket);
    for (const address of this.lockAddresses)
      this.ask({ kind: 'locks', address }).catch((error: unknown) =>
        this.log('error', 'nlm.absent', { address, error: errorMessage(error) }),
      );
  }

  private receive(message: Exclude<FromProcess, { readonly kind: 'ready' }>): void {
    if (message.kind === 'log') {
      const { level, event, fields } = message;
      this.log(level, event, fields);
    } else if (message.kind === 'observed') this.mounts.observe(message.event, message.begins);
    else if (message.kind === 'reverted') this.mounts.onRevert(message.node);
    else if (message.kind === 'ask-root')
      this.send({ kind: 'has-root', number: message.number, hasRoot: this.mounts.hasRoot(message.client) });
    else if (message.kind === 'disks') this.disks.receive(message.reports, message.bottlenecks);
    else if (message.kind === 'obstacles') this.obstacles = message.obstacles;
    else if (message.kind === 'render') void this.live.readNow();
    else if (message.kind === 'key-reader') void this.live.noteKeyReader(message.node);
    else this.pendingRequests.get(message.number)?.(message);
  }

  private exited(how: string, hasFinished: boolean): void {
    const wasReady = this.ready;
    this.ready = false;
    this.child = undefined;
    this.relay.close();
    this.disks.processEnded();
    this.obstacles = [];
    for (const socket of this.unsent) socket.destroy();
    this.unsent.clear();
    for (const settle of this.pendingRequests.values())
      settle({ answer: undefined, error: 'the NFS process ended before it answered' });
    if (this.closing || !wasReady) return;
    // A process that ends without an error has asked for its restart, and logged why.
    if (!hasFinished)
      this.log('error', 'nfs.process-ended', {
        process: this.index,
        how,
        remedy: 'no action is needed: farm restarts the process, and the nodes reconnect',
      });
    void this.restart();
  }

  private async restart(): Promise<void> {
    while (!this.closing) {
      await delay(restartDelayMs);
      if (this.closing) return;
      try {
        await this.start();
        return;
      } catch (error) {
        this.log('error', 'nfs.process-ended', {
          process: this.index,
          how: 'before it was ready',
          error: errorMessage(error),
        });
      }
    }
  }

  /** Sends a request and awaits the reply. Throws `nfs.process` on failure. */
  async ask(question: NfsWorkerRequest): Promise<NfsWorkerAnswer> {
    const number = this.callbacks++;
    const { answer, error } = await new Promise<WorkerReply>((resolve) => {
      this.pendingRequests.set(number, resolve);
      // A process that is starting must not miss a change of logins.
      if (this.ready || question.kind === 'logins') this.send({ kind: 'ask', number, question });
      else resolve({ answer: undefined, error: 'the NFS process for this request is still starting' });
    });
    this.pendingRequests.delete(number);
    if (error !== undefined) throw new FarmError('nfs.process', error, 'try again; the log of farm serve says more');
    return answer;
  }

  /** Serves locks on `address`, now and after every restart. */
  async serveLocks(address: Ipv4): Promise<LockServerInfo> {
    const answer = await this.ask({ kind: 'locks', address });
    if (answer === undefined || !('sockets' in answer)) throw new Error('no lock server was started');
    this.lockAddresses.push(address);
    return answer;
  }

  /** Resolves when the process applies them, or at once if the next process will. */
  async setLogins(logins: Logins): Promise<void> {
    this.logins = logins;
    if (this.child !== undefined) await this.ask({ kind: 'logins', logins });
  }

  release(address: Ipv4, why: string): void {
    this.send({ kind: 'release', address, why });
  }

  publish({ farm, overlay: files, openmosixMap }: Served): void {
    this.send({ kind: 'published', served: { changes: farmChanges(this.sent, { farm, files }), openmosixMap } });
    this.sent = { farm, files };
  }

  take(socket: Socket): void {
    if (this.ready) this.handOver(socket);
    else if (this.closing || this.waiting.length >= maxQueuedConnections) socket.destroy();
    else {
      this.waiting.push(socket);
      socket.on('error', () => socket.destroy()); // the client has closed the connection
    }
  }

  /**
   * Node.js sends a socket only when the one before is acknowledged, and closes neither if the process ends first. Their
   * nodes would wait for ever, so this closes the server's copy itself.
   */
  private handOver(socket: Socket): void {
    this.unsent.add(socket);
    socket.on('error', () => socket.destroy());
    this.child?.send({ kind: 'connection' } satisfies ToProcess, socket, { keepOpen: true }, () => {
      this.unsent.delete(socket);
      socket.destroy();
    });
  }

  private send(message: ToProcess): void {
    this.child?.send(message, () => {}); // a dead process gets the current state on restart
  }

  async close(): Promise<void> {
    this.closing = true;
    for (const socket of this.waiting.splice(0)) socket.destroy();
    this.relay.close();
    const { child } = this;
    if (child === undefined) return;
    const exited = new Promise((resolve) => child.once('exit', resolve));
    this.send({ kind: 'close' });
    const killTimer = setTimeout(() => {
      this.log('warn', 'nfs.process-stuck', {
        process: this.index,
        remedy:
          'the server cannot end while a write waits for a disk; if a file system is frozen, run fsfreeze --unfreeze DIRECTORY',
      });
      child.kill('SIGKILL');
    }, shutdownTimeoutMs);
    await exited;
    clearTimeout(killTimer);
  }
}

function servedOf({ farm, overlay, openmosixMap }: Published): Served {
  return { farm, overlay, openmosixMap };
}
