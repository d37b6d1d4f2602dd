// Remembers the last calls that changed names, across a kill of the server, which takes the reply cache with it.
// A client sends an unanswered call again. Without this file a MKDIR that was carried out would then fail with "File exists" (RFC 1813 4.1).
import { closeSync, constants, openSync, readFileSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { giveToOwner } from '../base/owner.ts';
import type { Caller } from '../rpc/program.ts';

/** Lines of the ring: more than the calls that wait for the disk at one moment. */
const ringLines = 4096;
/** Bytes of a line: its number, an address, the key of a call, and spaces. A power of two, so that no line lies in two pages. */
const lineBytes = 64;

type Call = Pick<Caller, 'client' | 'callKey'>;

/** The lines are not synced: the kernel keeps them when the process dies, and only a loss of power takes the last ones. */
export class DoneCalls {
  private readonly path: string;
  private readonly log: Log;
  /** The calls of earlier servers. The reply cache knows those of this one. */
  private readonly earlier = new Set<string>();
  private file: number | undefined;
  private next = 0;
  private isFailing = false;

  constructor(path: string, log: Log) {
    this.path = path;
    this.log = log;
    try {
      this.file = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
      giveToOwner(path, dirname(path));
      for (const [, number = '', call = ''] of readFileSync(this.file, 'latin1').matchAll(/(\d{1,15}) ([\d.]+ [\d/]+) *\n/g)) {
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

  /** Never throws: the change has been made, and its answer must say so. */
  note({ client, callKey }: Call): void {
    if (callKey === undefined || this.file === undefined) return;
    try {
      writeSync(this.file, `${`${this.next} ${client} ${callKey}`.padEnd(lineBytes - 1)}\n`, (this.next % ringLines) * lineBytes, 'latin1');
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
    if (!this.isFailing) this.log('warn', 'nfs.unnoted', { path: this.path, error: sentence(error) });
    this.isFailing = true;
  }
}
