// Sends SM_NOTIFY after a server restart, so that clients reclaim their locks (C702 12).
import type { Ipv4 } from '../../base/addresses.ts';
import type { LockDependencies } from './dependencies.ts';
import { nsmProcedures, nsmProgram, nsmVersion, writeStateChange } from './nsm.ts';

const retryDelaysMs = [1000, 2000, 4000, 8000, 15_000, 30_000] as const;
const maxRetryDelayMs = 60_000;
/** As in sm-notify(8). A client that is away for longer is notified at its next call. */
const notifyTimeoutMs = 900_000;
/** After so many, the next attempt is more than a few seconds away. */
const quickAttempts = 3;

interface Notice {
  readonly server: Ipv4;
  /** True if the client's call has caused this notice. Its further calls cause no other until the timeout. */
  readonly isRepeat: boolean;
  readonly since: number;
  attempts: number;
  cancel: (() => void) | undefined;
}

export class RestartNotifier {
  private readonly dependencies: LockDependencies;
  private readonly state: number;
  private readonly onDone: (client: Ipv4) => void;
  private readonly notices = new Map<Ipv4, Notice>();
  /** Clients that have not answered and may be unplugged, with the server's address for each. */
  private readonly absent = new Map<Ipv4, Ipv4>();
  private readonly warned = new Set<Ipv4>();

  /** `onDone` is called when a client has answered, or is no longer a node at the timeout. */
  constructor(dependencies: LockDependencies, state: number, onDone: (client: Ipv4) => void) {
    this.dependencies = dependencies;
    this.state = state;
    this.onDone = onDone;
  }

  notify(client: Ipv4, server: Ipv4, isRepeat = false): void {
    this.stop(client);
    const notice: Notice = { server, isRepeat, since: this.dependencies.timers.now(), attempts: 0, cancel: undefined };
    this.notices.set(client, notice);
    void this.attempt(client, notice);
  }

  /** Notifies a client that is back at once, even after the timeout: it still believes that it holds its locks. */
  onCall(client: Ipv4): void {
    const server = this.absent.get(client);
    if (server !== undefined) this.notify(client, server, true);
  }

  isPending(client: Ipv4): boolean {
    return this.notices.has(client) || this.absent.has(client);
  }

  stop(client: Ipv4): void {
    this.notices.get(client)?.cancel?.();
    this.notices.delete(client);
    this.absent.delete(client);
  }

  close(): void {
    for (const client of [...this.notices.keys()]) this.stop(client);
    this.absent.clear();
  }

  private end(client: Ipv4): void {
    this.stop(client);
    this.onDone(client);
  }

  private async attempt(client: Ipv4, notice: Notice): Promise<void> {
    const { dependencies, state } = this;
    const { server } = notice;
    notice.cancel = undefined;
    const reply = await dependencies.call({
      from: server,
      to: client,
      transports: ['udp', 'tcp'],
      repeatable: true,
      program: nsmProgram,
      version: nsmVersion,
      procedure: nsmProcedures.NOTIFY,
      // Use the address that the client mounted; it might fail to resolve a host name.
      args: (writer) => writeStateChange(writer, { name: server, state }),
    });
    if (this.notices.get(client) !== notice) return;
    if (reply.kind === 'answered') {
      dependencies.log('info', 'nlm.notified', { client });
      this.end(client);
      return;
    }
    const timedOut = dependencies.timers.now() - notice.since >= notifyTimeoutMs;
    if (timedOut || (!notice.isRepeat && notice.attempts >= quickAttempts)) this.absent.set(client, server);
    if (timedOut) {
      this.notices.delete(client);
      if (!this.warned.has(client)) dependencies.log('warn', 'nlm.unnotified', { client, reason: reply.reason });
      this.warned.add(client);
      if (!dependencies.callbacks.admits(client)) this.end(client);
      return;
    }
    notice.cancel = dependencies.timers.after(
      retryDelaysMs[notice.attempts] ?? maxRetryDelayMs,
      () => void this.attempt(client, notice),
    );
    notice.attempts += 1;
  }
}
