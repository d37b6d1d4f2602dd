// QEMU Machine Protocol client (docs/interop/qmp-spec): JSON lines, with replies matched by id.
import type { Readable, Writable } from 'node:stream';
import { FarmError } from '../base/errors.ts';
import { lineSplitter } from './line-splitter.ts';

/** The QMP commands that a lab uses. */
type QmpCommand =
  | 'quit'
  | 'system_reset'
  | 'system_powerdown'
  | 'query-status'
  | 'qmp_capabilities'
  | 'stop'
  | 'cont'
  | 'migrate'
  | 'query-migrate'
  | 'migrate-incoming'
  | 'query-version';

interface Waiting {
  readonly command: QmpCommand;
  readonly resolve: (value: unknown) => void;
  readonly reject: (error: FarmError) => void;
}

interface Message {
  readonly QMP?: unknown;
  readonly event?: unknown;
  readonly id?: unknown;
  readonly return?: unknown;
  readonly error?: unknown;
}

export interface Qmp {
  /** Runs a command and returns its result. Throws `FarmError` `qmp.refused` or `qmp.closed`. */
  execute(command: QmpCommand, args?: Readonly<Record<string, string>>): Promise<unknown>;
}

function parse(line: string): Message | undefined {
  try {
    // biome-ignore lint/plugin/jsonParse: only an object is taken, and its fields stay `unknown`
    const message: unknown = JSON.parse(line);
    return typeof message === 'object' && message !== null && !Array.isArray(message) ? { ...message } : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Waits for QEMU's greeting, negotiates capabilities and passes event names (`RESET`, `SHUTDOWN`) to `onEvent`. Ignores
 * non-QMP lines.
 */
export async function openQmp(input: Readable, output: Writable, onEvent: (name: string) => void): Promise<Qmp> {
  const waiting = new Map<number, Waiting>();
  let next = 1;
  let closed = false;
  const gone = (command: string) =>
    new FarmError(
      'qmp.closed',
      `the machine ended before it answered ${command}`,
      'look for the reason in its console log and the lab’s log',
    );
  const { promise: greeting, resolve: greeted, reject: notGreeted } = Promise.withResolvers<void>();

  const receive = (line: string) => {
    const message = parse(line);
    if (message === undefined) return;
    if ('QMP' in message) greeted();
    if (typeof message.event === 'string') onEvent(message.event);
    const reply = typeof message.id === 'number' ? waiting.get(message.id) : undefined;
    if (reply === undefined) return;
    waiting.delete(Number(message.id));
    if ('return' in message) reply.resolve(message.return);
    else reply.reject(new FarmError('qmp.refused', `QEMU refused ${reply.command}: ${JSON.stringify(message.error)}`));
  };
  const close = () => {
    closed = true;
    notGreeted(gone('the first command'));
    for (const { command, reject } of waiting.values()) reject(gone(command));
    waiting.clear();
  };
  input.on('data', lineSplitter(receive)).on('close', close).on('error', close);
  output.on('error', close);

  const execute = (command: QmpCommand, args?: Readonly<Record<string, string>>): Promise<unknown> => {
    if (closed) return Promise.reject(gone(command));
    const id = next;
    next += 1;
    return new Promise((resolve, reject) => {
      waiting.set(id, { command, resolve, reject });
      output.write(`${JSON.stringify({ execute: command, arguments: args, id })}\n`);
    });
  };
  await greeting;
  await execute('qmp_capabilities');
  return { execute };
}
