// Sends one file to a client: feeds the state machine of transfer.ts and does what it says.
import type { Clock } from '../base/clock.ts';
import { sentence, systemCode, WireError } from '../base/errors.ts';
import { wireBlock } from './block-numbers.ts';
import type { Pacer } from './pacer.ts';
import { decode, encode, writeDataHeader } from './packet.ts';
import { readAhead } from './readahead.ts';
import type { Terms } from './terms.ts';
import type { OpenTftpFile } from './tftp-files.ts';
import { OneTimer } from './timer.ts';
import { newTransfer, next, type Transfer, type TransferEvent, type TransferOutcome } from './transfer.ts';
import type { TransferSocket } from './transfer-socket.ts';

export interface SenderOptions {
  readonly terms: Terms;
  readonly file: OpenTftpFile;
  readonly endpoint: TransferSocket;
  readonly pacer: Pacer;
  readonly clock: Clock;
}

/** Pause between two bursts of a window, in milliseconds: the client empties its receive ring in it. */
const burstGap = 1;

export class Sender {
  /** Settles, and never rejects, when the transfer is over and the socket and the file are closed. */
  readonly ended: Promise<{ readonly outcome: TransferOutcome; readonly transfer: Transfer }>;
  private readonly options: SenderOptions;
  private readonly content: ReturnType<typeof readAhead>;
  private readonly timer: OneTimer;
  private transfer: Transfer;
  private lastPacketAt: number | undefined;
  /** Blocks that are still to be sent of the last `blocks` effect; none if `nextBlock > lastBlock`. */
  private nextBlock = 1;
  private lastBlock = 0;
  /** Last block of the burst, and the timer that starts the next burst. */
  private burstEnd = 0;
  private burstTimer: NodeJS.Timeout | undefined;
  private isLoading = false;
  /** Last error of the socket, quoted if the transfer fails: an unreachable network looks like a silent client. */
  private socketError: string | undefined;
  private resolveOutcome: (outcome: TransferOutcome) => void = () => {};
  private readonly outcome = new Promise<TransferOutcome>((resolve) => {
    this.resolveOutcome = resolve;
  });
  /** One function for the whole transfer, because the pacer tells its senders apart by identity. */
  private readonly pacedSend = (): number => this.sendBlock();

  constructor(options: SenderOptions) {
    this.options = options;
    this.content = readAhead(options.file, options.terms);
    this.timer = new OneTimer(options.clock, () => this.handle({ kind: 'timer' }));
    this.transfer = newTransfer(options.terms);
    options.endpoint.listen({
      datagram: (datagram) => {
        this.lastPacketAt = options.clock.now();
        try {
          this.handle({ kind: 'packet', packet: decode(datagram) });
        } catch (error) {
          if (!(error instanceof WireError)) throw error; // bad bytes are as good as lost ones
        }
      },
      error: (error) => {
        if (systemCode(error) === 'ECONNREFUSED') this.handle({ kind: 'gone', reason: 'the client closed its port' });
        else this.socketError = sentence(error); // an error is like a lost packet: the timer sends again until patience ends
      },
    });
    this.ended = this.finish();
    this.handle({ kind: 'start' });
  }

  /** Returns the time at which the client was heard last; undefined if it has not answered yet. */
  heardAt(): number | undefined {
    return this.lastPacketAt;
  }

  /** Ends the transfer. `stop` tells the client, `gone` does not. */
  end(event: Extract<TransferEvent, { kind: 'stop' | 'gone' }>): void {
    this.handle(event);
  }

  private handle(event: TransferEvent): void {
    const step = next(this.transfer, event, this.options.clock.now());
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
          if (this.nextBlock <= this.lastBlock) break; // these blocks were not sent yet: the disk is slow, or other transfers have their turn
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
          this.resolveOutcome(effect.outcome);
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
    this.nextBlock += 1;
    if (this.nextBlock > this.burstEnd && this.nextBlock <= this.lastBlock) this.burstTimer = setTimeout(() => this.startBurst(), burstGap);
    return packet.length;
  }

  private handleLoaded(): void {
    this.isLoading = false;
    this.options.pacer.run(this.pacedSend);
  }

  private handleReadError(error: unknown): void {
    this.isLoading = false;
    this.handle({ kind: 'stop', message: sentence(error) });
  }

  private async finish(): Promise<{ outcome: TransferOutcome; transfer: Transfer }> {
    const outcome = await this.outcome;
    this.timer.stop();
    await this.options.endpoint.close();
    await this.options.file.close().catch((error: unknown) => {
      this.socketError ??= sentence(error);
    });
    const told = outcome.kind === 'failed' && this.socketError !== undefined ? { ...outcome, reason: `${outcome.reason}; ${this.socketError}` } : outcome;
    return { outcome: told, transfer: this.transfer };
  }
}
