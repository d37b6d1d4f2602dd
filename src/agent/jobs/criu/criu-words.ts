// Explains the log of criu(8) in a user's words, and reads its statistics. Pure.
import { FarmError } from '../../../base/errors.ts';
import { entriesOf, messageAt, numberAt } from './protobuf.ts';

/** Errors that criu logs and that do not stop it. */
const harmless = [/^rlimit: Can't setup RLIMIT_NOFILE/];

/** Errors that criu logs at its end, and that tell no reason. */
const closing = [/FAILED/, /^Can't (?:read|write) stats/, /failed with/];

/** Returns the error that tells the reason, without its time and place in criu's source; undefined if there is none. */
export function tellingLine(log: string): string | undefined {
  const errors = [...log.matchAll(/^(?:\([\d.]+\) )?(?: *\d+: )?Error \([^)]*\): (.*)$/gm)]
    .map(([, text = '']) => text.trim())
    .filter((text) => !harmless.some((pattern) => pattern.test(text)));
  return errors.find((text) => !closing.some((pattern) => pattern.test(text))) ?? errors[0];
}

const known: readonly { readonly line: RegExp; readonly message: string; readonly hint: string }[] = [
  { line: /^inet: Connected TCP socket/, message: 'it has a TCP connection', hint: 'close the connection, or start it with mosrun -h' },
  { line: /^(?:inet|sk unix|unix): /, message: 'it has a socket that ends outside of the job', hint: 'close it, or start the job with mosrun -h' },
  {
    line: /Can't dump file .* of that type \[[^\]]*\] \(.*\)|Can't find or dump chr/,
    message: 'it has something open that criu cannot save',
    hint: 'farm why says which',
  },
  {
    line: /^cpu: .*(?:mismatch|not supported|missing)/i,
    message: 'the processor here lacks what the job uses',
    hint: 'move it to a node with a like processor',
  },
  { line: /File .* has bad (?:size|mode)/, message: 'a file that it has open is another one here', hint: 'both nodes must see the same files: mount /mfs' },
  {
    line: /Can't open file .*|File .* not exist/,
    message: 'a file that it has open is not there on this node',
    hint: 'both nodes must see the same files: mount /mfs',
  },
  { line: /^Timeout reached/, message: 'a process of it waits for a disk or a server and cannot be stopped', hint: 'try again when it has its answer' },
  { line: /^Pid \d+ do not match|Can't fork for/, message: 'its processes cannot be made here', hint: 'look at the limits of processes on the node' },
  { line: /No space left|Cannot allocate|Out of memory|ENOMEM/i, message: 'there is not enough memory here', hint: 'move it to a node with more free memory' },
];

/** Returns the error for a criu that has failed, with a reason and a remedy from its log. `action`: the word for what the job cannot be, such as `moved`. */
export function criuError(code: 'job.immovable' | 'job.unrestorable', action: string, log: string): FarmError {
  const line = tellingLine(log);
  const match = known.find((each) => line !== undefined && each.line.test(line));
  const words = match?.message ?? 'criu refuses';
  return new FarmError(
    code,
    `the job cannot be ${action}: ${words} (${line ?? 'criu ended without a word'})`,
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
  const dump = messageAt(entriesOf(image)[0] ?? [], dumpField);
  return { frozenTime: Number(numberAt(dump, frozenTimeField)), pagesWritten: Number(numberAt(dump, pagesWrittenField)) };
}
