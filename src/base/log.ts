// Structured logging: an event name (`dhcp.offer`) with fields. docs/reference/events.md lists the events.
import { pino } from 'pino';
import { logValue } from './printable.ts';

export type Level = 'debug' | 'info' | 'warn' | 'error';
export type Fields = Readonly<Record<string, unknown>>;

/** Logs one event. This is the only logging interface that services see. */
export type Log = (level: Level, event: string, fields?: Fields) => void;

export type LogFormat = 'pretty' | 'json';

export const silentLog: Log = () => {};

/** Opens a log that writes JSON lines (through pino) or human-readable text. */
export function openLog(format: LogFormat, out: NodeJS.WritableStream = process.stdout, minLevel: Level = 'info'): Log {
  if (format === 'json') {
    const logger = pino(
      {
        base: null,
        level: minLevel,
        messageKey: 'event',
        timestamp: pino.stdTimeFunctions.isoTime,
        formatters: { level: (label) => ({ level: label }) },
      },
      out,
    );
    return (level, event, fields) => logger[level](fields ?? {}, event);
  }
  const order: readonly Level[] = ['debug', 'info', 'warn', 'error'];
  return (level, event, fields) => {
    if (order.indexOf(level) >= order.indexOf(minLevel)) out.write(prettyLine(Date.now(), level, event, fields));
  };
}

/** Formats an event as text. `at` is in milliseconds since the epoch. */
export function prettyLine(at: number, level: Level, event: string, fields: Fields = {}): string {
  const mark = level === 'info' || level === 'debug' ? '' : `${level.toUpperCase()} `;
  const time = new Date(at).toTimeString().slice(0, 8);
  const text = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => `${key}=${logValue(joinWords(value))}`)
    .join(' ');
  return `${time} ${mark}${event.padEnd(16)} ${text}`.trimEnd().concat('\n');
}

function joinWords(value: unknown): unknown {
  return Array.isArray(value) && value.every((item) => typeof item === 'string') ? value.join(', ') : value;
}
