// Receives a file from a client: drives the upload state machine and writes the accepted blocks.
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError, systemCode, WireError } from '../../base/errors.ts';
import type { UploadFile } from '../../base/upload.ts';
import type { NegotiatedUploadOptions } from './negotiation.ts';
import { decode, encode, errorCodes } from './packet.ts';
import { RetransmitTimer } from './timer.ts';
import type { TransferSocket } from './transfer-socket.ts';
import { newUploadState, stepUpload, type UploadEvent, type UploadOutcome, type UploadState } from './upload-state.ts';

export interface ReceiverOptions {
  readonly settings: NegotiatedUploadOptions;
  readonly file: UploadFile;
  /** Decodes a chunk for storage (netascii). */
  readonly convert: (chunk: Buffer, isLast: boolean) => Buffer;
  readonly endpoint: TransferSocket;
  readonly clock: Clock;
}

const writeBatchBytes = 65_536;
/** With more than this waiting for the disk, blocks are dropped and the client retransmits. */
const maxPendingBytes = 2 ** 22;

export class Receiver {
  /** Resolves when the socket closes, a few seconds after a successful upload. */
  readonly ended: Promise<void>;
  /** Resolves once the file is committed or discarded. Never rejects. */
  readonly outcome: Promise<{ readonly outcome: UploadOutcome; readonly reception: UploadState }>;
  private readonly options: ReceiverOptions;
  private readonly timer: RetransmitTimer;
  private reception: UploadState;
  private lastPacketAt: number | undefined;
  private buffered: Buffer[] = [];
  private bufferedBytes = 0;
  private unwrittenBytes = 0;
  private written: Promise<void> = Promise.resolve();
  private readonly result = Promise.withResolvers<UploadOutcome>();
  private readonly closing = Promise.withResolvers<void>();

  constructor(options: ReceiverOptions) {
    this.options = options;
    this.timer = new RetransmitTimer(options.clock, () => this.handle({ kind: 'timer' }));
    this.reception = newUploadState(options.settings, options.file.limit);
    options.endpoint.listen({
      datagram: (datagram) => {
        this.lastPacketAt = options.clock.now();
        if (this.unwrittenBytes > maxPendingBytes) return;
        try {
          this.handle({ kind: 'packet', packet: decode(datagram) });
        } catch (error) {
          if (!(error instanceof WireError)) throw error; // treat malformed packets as lost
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

  silentSince(): number | undefined {
    return this.lastPacketAt;
  }

  /** Uploads are no part of a boot, so they can wait for their timer. */
  requestRepeated(): void {}

  end(event: Extract<UploadEvent, { kind: 'stop' | 'gone' }>): void {
    this.handle(event);
  }

  private handle(event: UploadEvent): void {
    const step = stepUpload(this.reception, event);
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
          this.result.resolve(effect.outcome);
          break;
        case 'close':
          this.closing.resolve();
          break;
      }
    }
  }

  private store(octets: Buffer, isLast: boolean): void {
    this.buffered.push(octets);
    this.bufferedBytes += octets.length;
    if (!isLast && this.bufferedBytes < writeBatchBytes) return;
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
    this.written.then(isLast ? () => this.handle({ kind: 'stored' }) : () => {}, (error) =>
      this.handleWriteError(error),
    );
  }

  private handleWriteError(error: unknown): void {
    this.handle(storageError(error));
  }

  private async finish(): Promise<{ outcome: UploadOutcome; reception: UploadState }> {
    const outcome = await this.result.promise;
    if (outcome.kind === 'done') return { outcome, reception: this.reception };
    await this.written.catch(() => {}); // already reported, or irrelevant since the file is discarded
    try {
      await this.options.file.discard();
      return { outcome, reception: this.reception };
    } catch (error) {
      return {
        outcome: { ...outcome, reason: `${outcome.reason}; ${errorMessage(error)}` },
        reception: this.reception,
      };
    }
  }

  private async closeSocket(): Promise<void> {
    await this.closing.promise;
    this.timer.stop();
    await this.options.endpoint.close();
  }
}

/** Maps a storage failure to a TFTP error. */
export function storageError(error: unknown): Extract<UploadEvent, { kind: 'stop' }> {
  const code = error instanceof FarmError ? error.code : systemCode(error);
  switch (code) {
    case 'ENOSPC':
    case 'EDQUOT':
    case 'EFBIG':
    case 'upload.full':
      return {
        kind: 'stop',
        code: errorCodes.full,
        message: error instanceof FarmError ? error.message : 'The disk is full',
      };
    case 'upload.exists':
      return { kind: 'stop', code: errorCodes.exists, message: errorMessage(error) };
    case 'upload.name':
      return { kind: 'stop', code: errorCodes.access, message: errorMessage(error) };
    default:
      return { kind: 'stop', message: 'The server cannot store this file; see its log' };
  }
}
