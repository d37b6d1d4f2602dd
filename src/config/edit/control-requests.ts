// Requests on the control socket whose answer is JSON, or a `FarmError` that the command then throws as its own.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { parser } from '../../base/json/schemas.ts';
import { callServer, parseControlResponse } from './control-client.ts';

/** The status of a response whose JSON is a `FarmError`. */
export const refusedStatus = 409;

const readRefusal = parser(() => z.object({ code: z.string(), message: z.string(), hint: z.string().optional() }));

export interface ControlRequest<Value> {
  readonly path: string;
  /** Makes it a POST. */
  readonly body?: object | undefined;
  readonly read: (value: unknown) => Value;
  readonly timeoutMs: number;
}

/** Returns undefined if no server runs. Throws `serve.*`, and the server's refusals. */
export async function askServer<Value>(
  directory: string,
  { path, body, read, timeoutMs }: ControlRequest<Value>,
): Promise<Value | undefined> {
  const response = await callServer(directory, path, timeoutMs, body && JSON.stringify(body));
  if (response === undefined) return undefined;
  if (response.status === 200) return parseControlResponse(response, read);
  if (response.status === refusedStatus) {
    const error = parseControlResponse(response, readRefusal);
    throw new FarmError(error.code, error.message, error.hint);
  }
  throw new FarmError(
    'serve.answer',
    `the running farm serve has rejected the request: ${response.text.trim()}`,
    'the server may be running another version of farm; restart farm serve',
  );
}

/** `work` is what the server does, as in `carries out roll-outs`. */
export function refuseWithoutServer(work: string): never {
  throw new FarmError('serve.absent', `farm serve is not running, and it ${work}`, 'start it: farm serve');
}
