// The lab control protocol: JSON lines over a unix socket.
import { connect, type Socket } from 'node:net';
import * as z from 'zod';
import { FarmError, hasCode } from '../base/errors.ts';
import { lineSplitter } from './line-splitter.ts';

export const requestSchema = z.discriminatedUnion('do', [
  z.object({ do: z.literal('status') }),
  z.object({ do: z.literal('power'), machine: z.string(), action: z.enum(['on', 'off', 'reset', 'shutdown']) }),
  z.object({
    do: z.literal('kill-serve'),
    signal: z.enum(['SIGTERM', 'SIGKILL', 'SIGINT', 'SIGHUP', 'SIGSTOP', 'SIGCONT']),
  }),
  z.object({ do: z.literal('restart-serve') }),
  z.object({ do: z.literal('restart-router'), options: z.array(z.string()).readonly() }),
  z.object({ do: z.literal('down') }),
  /** Pauses the lab and saves its memory. It resumes on request or disconnect. */
  z.object({ do: z.literal('save'), directory: z.string() }),
  z.object({ do: z.literal('go-on') }),
]);

const statusSchema = z.object({
  phase: z.enum(['starting', 'up', 'ending']),
  interface: z.string(),
  address: z.string(),
  serve: z.object({
    state: z.enum(['starting', 'ready', 'ended']),
    /** Time of the last change of state, in milliseconds since the epoch. */
    since: z.number(),
    log: z.string(),
    /** Exit status or signal, if the server has ended. */
    ended: z.string().optional(),
  }),
  machines: z.array(
    z.object({
      name: z.string(),
      mac: z.string(),
      state: z.enum(['running', 'stopped']),
      /** Time of the last change of state, in milliseconds since the epoch. */
      since: z.number(),
      /** File with everything that the serial console printed. */
      log: z.string(),
      serial: z.string(),
      monitor: z.string(),
      /** Why QEMU exited, if unexpectedly. */
      ended: z.string().optional(),
    }),
  ),
});

const replySchema = z.union([
  z.object({ ok: z.literal(true), status: statusSchema }),
  z.object({ ok: z.literal(false), code: z.string(), message: z.string(), hint: z.string().optional() }),
]);

export type Request = z.infer<typeof requestSchema>;
export type PowerAction = Extract<Request, { do: 'power' }>['action'];
export type ServeSignal = Extract<Request, { do: 'kill-serve' }>['signal'];
export type LabStatus = z.infer<typeof statusSchema>;
export type MachineStatus = LabStatus['machines'][number];
export type Reply = z.infer<typeof replySchema>;

/** The longest request. This program never sends longer lines. */
export const maxRequestLength = 8192;

/** Throws `FarmError` `lab.control`. */
export function parseReply(line: string): Reply {
  try {
    // biome-ignore lint/plugin/jsonParse: a schema validates it
    return replySchema.parse(JSON.parse(line));
  } catch (error) {
    throw new FarmError(
      'lab.control',
      'the lab answered something this version does not understand',
      'end the lab with the version of farm that started it',
      error,
    );
  }
}

/**
 * Sends a request and returns the resulting status. `onReply` must close the connection. Throws `FarmError` `lab.gone`
 * if nothing listens, or the lab's error.
 */
export function sendLabRequest(
  socket: string,
  request: Request,
  onReply = (connection: Socket): unknown => connection.end(),
): Promise<LabStatus> {
  return new Promise((resolve, reject) => {
    const gone = (cause?: unknown) =>
      reject(new FarmError('lab.gone', 'no lab answers here', 'start one with: farm lab up', cause));
    const connection = connect(socket);
    connection.on('error', (error) => {
      if (hasCode(error, ['ENOENT', 'ECONNREFUSED', 'EPIPE', 'ECONNRESET', 'ENOTDIR'])) gone(error);
      else
        reject(
          new FarmError(
            'lab.control',
            `the lab cannot be reached: ${error.message}`,
            'run the command as the user who started the lab',
            error,
          ),
        );
    });
    connection.on('close', () => gone());
    const receive = (line: string) => {
      onReply(connection);
      try {
        const reply = parseReply(line);
        if (reply.ok) resolve(reply.status);
        else reject(new FarmError(reply.code, reply.message, reply.hint));
      } catch (error) {
        reject(error);
      }
    };
    connection.on('data', lineSplitter(receive));
    connection.write(`${JSON.stringify(request)}\n`);
  });
}
