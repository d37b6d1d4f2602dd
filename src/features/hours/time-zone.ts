// Tells the rooms' offset from UTC by the system's zone and rules, which it asks date(1) for.
//
// Node.js has its own copy of the rules, which apt never updates, and reads the system's zone only once.
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { run } from '../../base/processes.ts';

export interface Zone {
  /** The name from farm.yaml, or else the abbreviation of the system's zone, such as `CET`. */
  readonly name: string;
  /** The zone for Temporal: the present offset, such as `+01:00`, or a name that only Node.js knows. */
  readonly timeZone: string;
}

/** All zones change their offsets at a full quarter of an hour. */
const quarterMs = 15 * 60_000;

export class SystemZones {
  private readonly directory: string;
  private readonly localFile: string;
  private last: { readonly key: string; readonly zone: Zone } | undefined;

  constructor(directory = '/usr/share/zoneinfo', localFile = '/etc/localtime') {
    this.directory = directory;
    this.localFile = localFile;
  }

  /** `name` is undefined for the system's zone. Starts a process only if the answer may have changed. */
  async at(name: string | undefined, instant: number): Promise<Zone> {
    const path = name === undefined ? this.localFile : join(this.directory, name);
    const file = statSync(path, { throwIfNoEntry: false });
    // A server need not have tzdata.
    if (name !== undefined && file === undefined) return { name, timeZone: name };
    const key = [path, file?.ino, file?.ctimeMs, Math.floor(instant / quarterMs)].join();
    if (this.last?.key === key) return this.last.zone;
    const TZ = (name === undefined ? process.env['TZ'] : undefined) ?? (file === undefined ? 'UTC' : `:${path}`);
    const args = [`--date=@${Math.floor(instant / 1000)}`, '+%:z %Z'];
    const output = await run('date', args, { env: { ...process.env, TZ } });
    const [timeZone = '', abbreviation = ''] = output.toString().trim().split(' ');
    this.last = { key, zone: { name: name ?? abbreviation, timeZone } };
    return this.last.zone;
  }
}
