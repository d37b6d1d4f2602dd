// What a server with a standby keeps in state/standby: its term, its standby, and whether another has taken over.

import { existsSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError, WireError } from '../../base/errors.ts';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../../base/files/owner.ts';
import { readState } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, integer, object, objectParser, optional, text } from '../../base/json/schemas.ts';
import { stateDirectory } from '../../config/directory.ts';

/** One machine's time as the server. Times are in milliseconds since the epoch. */
const readTerm = objectParser(() => ({
  /** Grows with each take-over. Of two servers, the one with the higher number serves. */
  number: integer,
  /** Absent on the first server. */
  takeOver: optional(object({ time: integer, copyTime: integer })),
}));
export type Term = ReturnType<typeof readTerm>;

const readStandby = objectParser(() => ({
  /** As ssh(1) takes it; absent after a take-over or a restore, until a new standby is made. */
  host: optional(text),
  directory: text,
  /** Its own addresses on the nodes' networks. */
  addresses: anyList(text),
  /** Its version of farm, if that differed from the server's. */
  otherVersion: optional(text),
  /** When the last complete sync began. */
  copyTime: optional(integer),
}));
export type Standby = ReturnType<typeof readStandby>;

/** A JSON file that is replaced atomically. */
export class RecordFile<Value> {
  private readonly path: string;
  private readonly parse: (value: unknown) => Value;

  constructor(path: string, parse: (value: unknown) => Value) {
    this.path = path;
    this.parse = parse;
  }

  exists(): boolean {
    return existsSync(this.path);
  }

  /** Returns undefined if there is no file. Throws `standby.damaged`. */
  read(): Value | undefined {
    if (!this.exists()) return undefined;
    try {
      return readJson(readState(this.path), this.parse);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      const hint = 'make sure that only one machine serves, delete the file, and run: farm standby init HOST';
      throw new FarmError('standby.damaged', `${this.path} is damaged`, hint, error);
    }
  }

  write(value: Value): void {
    writePrivateFile(this.path, JSON.stringify(value));
  }

  remove(): void {
    rmSync(this.path, { force: true });
  }
}

export function writePrivateFile(path: string, content: string): void {
  makeOwnedDirectory(dirname(path), 0o700);
  replaceFile(path, `${content}\n`, 0o600);
  chownToDirectoryOwner(path, dirname(path));
}

function recordPath(farm: string, name: string): string {
  return join(stateDirectory(farm), 'standby', name);
}

/** The password of the standby's repository. It also tells the copies of this farm from those of others. */
export function passwordFile(farm: string): string {
  return recordPath(farm, 'password');
}

export function termFile(farm: string): RecordFile<Term> {
  return new RecordFile(recordPath(farm, 'term'), readTerm);
}

export function standbyFile(farm: string): RecordFile<Standby> {
  return new RecordFile(recordPath(farm, 'host'), readStandby);
}

/** Counts the copies sent. A server that a restore or a snapshot has set back has a lower count than its standby. */
export function syncsFile(farm: string): RecordFile<{ readonly count: number }> {
  return new RecordFile(
    recordPath(farm, 'syncs'),
    objectParser(() => ({ count: integer })),
  );
}

/** Stops the syncs until the next `farm standby init`, and returns the host that they went to. */
export function detachStandby(farm: string): string | undefined {
  const standby = standbyFile(farm).read();
  if (standby !== undefined) standbyFile(farm).write({ ...standby, host: undefined, copyTime: undefined });
  return standby?.host;
}

/** Exists once this machine has learned of a server with a higher term, and holds that term. */
export function supersededFile(farm: string): RecordFile<{ readonly term: number }> {
  return new RecordFile(
    recordPath(farm, 'superseded'),
    objectParser(() => ({ term: integer })),
  );
}

/** Throws `standby.superseded` if another machine has taken the farm over. */
export function refuseIfSuperseded(farm: string): void {
  if (supersededFile(farm).read() !== undefined) throw supersededError();
}

export function supersededError(): FarmError {
  return new FarmError(
    'standby.superseded',
    'another machine has taken this farm over, so this one is not the server any more',
    'make this one the standby: on the new server, run farm standby init HOST',
  );
}
