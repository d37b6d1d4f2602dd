// Translates the criu(8) log into user-facing errors and parses its statistics. Pure.
import { FarmError } from '../../../../base/errors.ts';
import { messageAt, numberAt, readImageEntries } from './protobuf.ts';

const harmlessErrors = [/^rlimit: Can't setup RLIMIT_NOFILE/];

/** Final errors that give no cause. */
const summaryErrors = [/FAILED/, /^Can't (?:read|write) stats/, /failed with/];

/** Returns the error that names the cause, without timestamp and source location. */
export function findRootError(log: string): string | undefined {
  const errors = [...log.matchAll(/^(?:\([\d.]+\) )?(?: *\d+: )?Error \([^)]*\): (.*)$/gm)]
    .map(([, text = '']) => text.trim())
    .filter((text) => !harmlessErrors.some((pattern) => pattern.test(text)));
  return errors.find((text) => !summaryErrors.some((pattern) => pattern.test(text))) ?? errors[0];
}

const knownErrors: readonly { readonly line: RegExp; readonly message: string; readonly hint: string }[] = [
  {
    line: /^inet: Connected TCP socket/,
    message: 'it has a TCP connection',
    hint: 'close the connection, or start it with mosrun -h',
  },
  {
    // SOL_SOCKET, and SO_PASSCRED or SO_PASSSEC.
    line: /^sockets: Can't get 1:(?:16|34) opt/,
    message: "it has an IP socket, which this image's CRIU cannot save on Linux 6.16 or later",
    hint: 'use an image with CRIU 4.2, or install farm again with a C compiler (farm docs images/building#a-newer-kernel)',
  },
  {
    line: /^(?:inet|sk unix|unix): /,
    message: 'it has a socket that ends outside of the job',
    hint: 'close it, or start the job with mosrun -h',
  },
  {
    line: /Can't dump file .* of that type \[[^\]]*\] \(.*\)|Can't find or dump chr/,
    message: 'it has something open that criu cannot save',
    hint: 'why PID names what it is',
  },
  {
    line: /^cpu: .*(?:mismatch|not supported|missing)/i,
    message: "this node's CPU lacks features that the job uses",
    hint: 'migrate it to a node with a similar CPU',
  },
  {
    line: /File .* has bad (?:size|mode)/,
    message: 'a file that it has open differs on this node',
    hint: 'both nodes must see the same files: mount /mfs',
  },
  {
    line: /Can't open file .*|File .* not exist/,
    message: 'a file that it has open does not exist on this node',
    hint: 'both nodes must see the same files: mount /mfs',
  },
  {
    line: /^Timeout reached/,
    message: 'a process of it waits for a disk or a server and cannot be stopped',
    hint: 'try again when the I/O has completed',
  },
  {
    line: /^Pid \d+ do not match|Can't fork for/,
    message: 'its processes cannot be created here',
    hint: "check the node's process limits",
  },
  {
    line: /No space left|Cannot allocate|Out of memory|ENOMEM/i,
    message: 'there is not enough memory here',
    hint: 'move it to a node with more free memory',
  },
];

/** Builds an error with cause and hint from a CRIU log. `action` completes "the job cannot be", e.g. `moved`. */
export function criuError(code: 'job.immovable' | 'job.unrestorable', action: string, log: string): FarmError {
  const line = findRootError(log);
  const match = knownErrors.find((each) => line !== undefined && each.line.test(line));
  const explanation = match?.message ?? 'criu refuses';
  return new FarmError(
    code,
    `the job cannot be ${action}: ${explanation} (${line ?? 'criu gave no reason'})`,
    match?.hint ?? 'see criu.org for what it does not support',
  );
}

/** Two fields of criu's statistics (images/stats.proto). */
export interface DumpStatistics {
  /** Time for which the job was frozen, in microseconds. */
  readonly frozenTime: number;
  readonly pagesWritten: number;
}

const pagesWrittenField = 7;
const frozenTimeField = 2;
/** Number of the field `dump` in StatsEntry. */
const dumpField = 1;

export function parseDumpStatistics(image: Buffer): DumpStatistics {
  const dump = messageAt(readImageEntries(image)[0] ?? [], dumpField);
  return {
    frozenTime: Number(numberAt(dump, frozenTimeField)),
    pagesWritten: Number(numberAt(dump, pagesWrittenField)),
  };
}
