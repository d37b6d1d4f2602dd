// Logs one line per event to stderr, with sd-daemon(3) priorities under systemd. Avoids base/log.ts, whose pino
// dependency would triple the bundle size.
import type { Level, Log } from '../base/log.ts';
import { logValue } from '../base/printable.ts';

/** RFC 5424 6.2.1 severities, as journald reads them at the start of a line. */
const priorities: Readonly<Record<Level, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

/** Opens the log. `prefixed`: true when logging to journald (systemd then sets JOURNAL_STREAM). */
export function openAgentLog(out: NodeJS.WritableStream, prefixed: boolean): Log {
  return (level, event, fields) => {
    if (level === 'debug') return;
    const pairs = Object.entries(fields ?? {}).flatMap(([key, value]) =>
      value === undefined ? [] : [`${key}=${logValue(value)}`],
    );
    out.write(`${prefixed ? `<${priorities[level]}>` : ''}${[event, ...pairs].join(' ')}\n`);
  };
}
