// Sends a file to a client: drives the state machine in transfer.ts and performs its effects.
import type { Clock } from '../../base/clock.ts';
import { errorMessage, systemCode, WireError } from '../../base/errors.ts';
import { wireBlock } from './block-numbers.ts';
import type { DownloadOptions } from './negotiation.ts';
import type { Pacer } from './pacer.ts';
import { decode, encode, writeDataHeader } from './packet.ts';
import { readAhead } from './readahead.ts';
import type { OpenTftpFile } from './tftp-files.ts';
import { RetransmitTimer } from './timer.ts';
import { newTransfer, stepTransfer, type Transfer, type TransferEvent, type TransferOutcome } from './transfer.ts';
import type { TransferSocket } from './transfer-socket.ts';

export interface SenderOptions {
  readonly settings: DownloadOptions;
  readonly file: OpenTftpFile;
  readonly endpoint: TransferSocket;
  readonly pacer: Pacer;
  readonly clock: Clock;
  /** Called when the client first replies, which shows that the server's packets reach it. */
  readonly onFirstReply?: () => void;
}

/** The pause between bursts, in which the client drains its receive ring. */
const burstGapMs = 1;

export class Sender {
  /** Resolves once the socket and file are closed. Never rejects. */
  readonly ended: Promise<{ readonly outcome: TransferOutcome; readonly transfer: Transfer }>;
  private readonly options: SenderOptions;
  private readonly content: ReturnType<typeof readAhead>;
  private readonly timer: RetransmitTimer;
  private transfer: Transfer;
  private hasReplied = false;
  /** When the first DATA packet after the client's last packet really left, and whether a timeout has followed. */
  private unansweredSince: number | undefined;
  private isOverdue = false;
  /** The unsent range of the latest `blocks` effect; empty if `nextBlock > lastBlock`. */
  private nextBlock = 1;
  private lastBlock = 0;
  /** Last block of the burst, and the timer that starts the next burst. */
  private burstEnd = 0;
  private burstTimer: NodeJS.Timeout | undefined;
  private isLoading = false;
  /**
   * The last socket error, reported on failure because an unreachable network would otherwise look like a client
   * timeout.
   */
  private socketError: string | undefined;
  private readonly outcome = Promise.withResolvers<TransferOutcome>();
  /** Created once per transfer, because the pacer identifies senders by function reference. */
  private readonly pacedSend = (): number => this.sendBlock();

  constructor(options: SenderOptions) {
    this.options = options;
    this.content = readAhead(options.file, options.settings);
    this.timer = new RetransmitTimer(options.clock, () => this.handleTimeout());
    this.transfer = newTransfer(options.settings);
    options.endpoint.listen({
      datagram: (datagram) => {
        if (!this.hasReplied) options.onFirstReply?.();
        this.hasReplied = true;
        this.unansweredSince = undefined;
        this.isOverdue = false;
        try {
          this.handle({ kind: 'packet', packet: decode(datagram) });
        } catch (error) {
          if (!(error instanceof WireError)) throw error; // treat malformed packets as lost
        }
      },
      error: (error) => {
        if (systemCode(error) === 'ECONNREFUSED') this.handle({ kind: 'gone', reason: 'the client closed its port' });
        else this.socketError = errorMessage(error); // treat as packet loss and retransmit until the timeout
      },
    });
    this.ended = this.finish();
    this.handle({ kind: 'start' });
  }

  /** A client is not silent while it waits for an overloaded server, or while its ACK may lie unread in the socket. */
  silentSince(): number | undefined {
    return this.hasReplied && this.isOverdue ? this.unansweredSince : undefined;
  }

  requestRepeated(): void {
    if (!this.hasReplied) this.handle({ kind: 'request' });
  }

  /** `stop` sends an ERROR packet; `gone` does not. */
  end(event: Extract<TransferEvent, { kind: 'stop' | 'gone' }>): void {
    this.handle(event);
  }

  private handleTimeout(): void {
    this.isOverdue = this.unansweredSince !== undefined;
    this.handle({ kind: 'timer' });
  }

  private handle(event: TransferEvent): void {
    const step = stepTransfer(this.transfer, event, this.options.clock.now());
    this.transfer = step.state;
    for (const effect of step.effects) {
      switch (effect.kind) {
        case 'send':
          this.options.endpoint.send(encode(effect.packet));
          break;
        case 'blocks':
          this.nextBlock = effect.from;
          this.lastBlock = effect.to;
          this.startBurst();
          break;
        case 'last':
          if (this.nextBlock <= this.lastBlock) break; // still unsent, because of a slow disk or pacing
          this.nextBlock = this.lastBlock;
          this.startBurst();
          break;
        case 'timer':
          this.timer.start(effect.after);
          break;
        case 'end':
          this.lastBlock = 0;
          this.burstEnd = 0;
          clearTimeout(this.burstTimer);
          this.outcome.resolve(effect.outcome);
          break;
      }
    }
  }

  private startBurst(): void {
    clearTimeout(this.burstTimer);
    this.burstEnd = Math.min(this.lastBlock, this.nextBlock + Math.floor(this.transfer.burst) - 1);
    this.options.pacer.run(this.pacedSend);
  }

  private sendBlock(): number {
    if (this.isLoading || this.nextBlock > this.burstEnd) return 0;
    const packet = this.content.ready(this.nextBlock);
    if (packet === undefined) {
      this.isLoading = true;
      this.content.load(this.nextBlock).then(
        () => this.handleLoaded(),
        (error) => this.handleReadError(error),
      );
      return 0;
    }
    writeDataHeader(packet, wireBlock(this.nextBlock, this.transfer.rollover));
    this.options.endpoint.send(packet);
    this.unansweredSince ??= this.options.clock.now();
    this.nextBlock += 1;
    if (this.nextBlock > this.burstEnd && this.nextBlock <= this.lastBlock)
      this.burstTimer = setTimeout(() => this.startBurst(), burstGapMs);
    return packet.length;
  }

  private handleLoaded(): void {
    this.isLoading = false;
    this.options.pacer.run(this.pacedSend);
  }

  private handleReadError(error: unknown): void {
    this.isLoading = false;
    this.handle({ kind: 'stop', message: errorMessage(error) });
  }

  private async finish(): Promise<{ outcome: TransferOutcome; transfer: Transfer }> {
    const outcome = await this.outcome.promise;
    this.timer.stop();
    await this.options.endpoint.close();
    await this.options.file.close().catch((error: unknown) => {
      this.socketError ??= errorMessage(error);
    });
    const reported =
      outcome.kind === 'failed' && this.socketError !== undefined
        ? { ...outcome, reason: `${outcome.reason}; ${this.socketError}` }
        : outcome;
    return { outcome: reported, transfer: this.transfer };
  }
}
