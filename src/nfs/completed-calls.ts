// Persists recent directory-modifying calls, because a crash loses the reply cache. Otherwise a retransmitted MKDIR
// that had succeeded would fail with "File exists" (RFC 1813 4.1).
import { closeSync, constants, openSync, readFileSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { chownToDirectoryOwner } from '../base/owner.ts';
import type { Caller } from '../rpc/program.ts';

/** Exceeds the number of calls that can be waiting for the disk. */
const ringLines = 4096;
/** Sequence number, client address, call key and padding. A power of two, so no line straddles a page. */
const lineBytes = 64;

type Call = Pick<Caller, 'client' | 'callKey'>;

/** Not synced: the page cache survives a process crash, so only power loss drops the latest lines. */
export class CompletedCalls {
  private readonly path: string;
  private readonly log: Log;
  /** Calls from previous server runs. The reply cache covers this run. */
  private readonly earlier = new Set<string>();
  private file: number | undefined;
  private next = 0;
  private isFailing = false;

  constructor(path: string, log: Log) {
    this.path = path;
    this.log = log;
    try {
      this.file = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
      chownToDirectoryOwner(path, dirname(path));
      for (const [, number = '', call = ''] of readFileSync(this.file, 'latin1').matchAll(
        /(\d{1,15}) ([\d.]+ [\d/]+) *\n/g,
      )) {
        this.earlier.add(call);
        this.next = Math.max(this.next, Number(number) + 1);
      }
    } catch (error) {
      this.failed(error);
    }
  }

  has({ client, callKey }: Call): boolean {
    return callKey !== undefined && this.earlier.has(`${client} ${callKey}`);
  }

  /** Never throws: the change is already made, so the reply must report success. */
  record({ client, callKey }: Call): void {
    if (callKey === undefined || this.file === undefined) return;
    try {
      writeSync(
        this.file,
        `${`${this.next} ${client} ${callKey}`.padEnd(lineBytes - 1)}\n`,
        (this.next % ringLines) * lineBytes,
        'latin1',
      );
      this.next += 1;
      this.isFailing = false;
    } catch (error) {
      this.failed(error);
    }
  }

  close(): void {
    if (this.file !== undefined) closeSync(this.file);
    this.file = undefined;
  }

  private failed(error: unknown): void {
    if (!this.isFailing) this.log('warn', 'nfs.unnoted', { path: this.path, error: errorMessage(error) });
    this.isFailing = true;
  }
}
