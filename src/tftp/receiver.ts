// Receives one file from a client: feeds the state machine of reception.ts and writes the blocks that it keeps.
import type { Clock } from '../base/clock.ts';
import { FarmError, sentence, systemCode, WireError } from '../base/errors.ts';
import type { UploadFile } from '../base/upload.ts';
import { decode, encode, errorCodes } from './packet.ts';
import { newReception, type Reception, type ReceptionEvent, type ReceptionOutcome, receive } from './reception.ts';
import type { UploadTerms } from './terms.ts';
import { OneTimer } from './timer.ts';
import type { TransferSocket } from './transfer-socket.ts';

export interface ReceiverOptions {
  readonly terms: UploadTerms;
  readonly file: UploadFile;
  /** Converts a piece of the content to the bytes that are stored (netascii). */
  readonly convert: (piece: Buffer, isLast: boolean) => Buffer;
  readonly endpoint: TransferSocket;
  readonly clock: Clock;
}

/** Bytes that are gathered before they are written. */
const writeBytes = 65_536;
/** Bytes that may wait for the disk. Beyond that, blocks are taken for lost, and the client sends them again. */
const mostWaiting = 2 ** 22;

export class Receiver {
  /** Settles when the socket is closed, some seconds after a file that came whole. */
  readonly ended: Promise<void>;
  /** Settles, and never rejects, when the file is in its place or removed. */
  readonly outcome: Promise<{ readonly outcome: ReceptionOutcome; readonly reception: Reception }>;
  private readonly options: ReceiverOptions;
  private readonly timer: OneTimer;
  private reception: Reception;
  private lastPacketAt: number | undefined;
  private buffered: Buffer[] = [];
  private bufferedBytes = 0;
  private unwrittenBytes = 0;
  private written: Promise<void> = Promise.resolve();
  private resolveResult: (outcome: ReceptionOutcome) => void = () => {};
  private resolveClosing: () => void = () => {};
  private readonly result = new Promise<ReceptionOutcome>((resolve) => {
    this.resolveResult = resolve;
  });
  private readonly closing = new Promise<void>((resolve) => {
    this.resolveClosing = resolve;
  });

  constructor(options: ReceiverOptions) {
    this.options = options;
    this.timer = new OneTimer(options.clock, () => this.handle({ kind: 'timer' }));
    this.reception = newReception(options.terms, options.file.limit);
    options.endpoint.listen({
      datagram: (datagram) => {
        this.lastPacketAt = options.clock.now();
        if (this.unwrittenBytes > mostWaiting) return;
        try {
          this.handle({ kind: 'packet', packet: decode(datagram) });
        } catch (error) {
          if (!(error instanceof WireError)) throw error; // bad bytes are as good as lost ones
        }
      },
      error: (error) => {
        if (systemCode(error) === 'ECONNREFUSED') this.handle({ kind: 'gone', reason: 'the client closed its port' });
      },
    });
    this.outcome = this.finish();
    this.ended = Promise.all([this.outcome, this.closeSocket()]).then(() => {});
    this.handle({ kind: 'start' });
  }

  heardAt(): number | undefined {
    return this.lastPacketAt;
  }

  end(event: Extract<ReceptionEvent, { kind: 'stop' | 'gone' }>): void {
    this.handle(event);
  }

  private handle(event: ReceptionEvent): void {
    const step = receive(this.reception, event);
    this.reception = step.state;
    for (const effect of step.effects) {
      switch (effect.kind) {
        case 'send':
          this.options.endpoint.send(encode(effect.packet));
          break;
        case 'keep':
          this.store(this.options.convert(effect.bytes, effect.isLast), effect.isLast);
          break;
        case 'timer':
          this.timer.start(effect.after);
          break;
        case 'outcome':
          this.resolveResult(effect.outcome);
          break;
        case 'close':
          this.resolveClosing();
          break;
      }
    }
  }

  private store(octets: Buffer, isLast: boolean): void {
    this.buffered.push(octets);
    this.bufferedBytes += octets.length;
    if (!isLast && this.bufferedBytes < writeBytes) return;
    const bytes = Buffer.concat(this.buffered);
    this.buffered = [];
    this.bufferedBytes = 0;
    this.unwrittenBytes += bytes.length;
    this.written = this.written
      .then(() => this.options.file.write(bytes))
      .then(() => {
        this.unwrittenBytes -= bytes.length;
      });
    if (isLast) this.written = this.written.then(() => this.options.file.commit());
    this.written.then(isLast ? () => this.handle({ kind: 'stored' }) : () => {}, (error) => this.handleWriteError(error));
  }

  private handleWriteError(error: unknown): void {
    this.handle(storageError(error));
  }

  private async finish(): Promise<{ outcome: ReceptionOutcome; reception: Reception }> {
    const outcome = await this.result;
    if (outcome.kind === 'done') return { outcome, reception: this.reception };
    await this.written.catch(() => {}); // that failure is the outcome already, or the file is removed in any case
    try {
      await this.options.file.discard();
      return { outcome, reception: this.reception };
    } catch (error) {
      return { outcome: { ...outcome, reason: `${outcome.reason}; ${sentence(error)}` }, reception: this.reception };
    }
  }

  private async closeSocket(): Promise<void> {
    await this.closing;
    this.timer.stop();
    await this.options.endpoint.close();
  }
}

/** Returns the error that the client is told when its file cannot be stored. */
export function storageError(error: unknown): Extract<ReceptionEvent, { kind: 'stop' }> {
  const code = error instanceof FarmError ? error.code : systemCode(error);
  switch (code) {
    case 'ENOSPC':
    case 'EDQUOT':
    case 'EFBIG':
    case 'upload.full':
      return { kind: 'stop', code: errorCodes.full, message: error instanceof FarmError ? error.message : 'The disk is full' };
    case 'upload.exists':
      return { kind: 'stop', code: errorCodes.exists, message: sentence(error) };
    case 'upload.name':
      return { kind: 'stop', code: errorCodes.access, message: sentence(error) };
    default:
      return { kind: 'stop', message: 'The server cannot store this file; see its log' };
  }
}
