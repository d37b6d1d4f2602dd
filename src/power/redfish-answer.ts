// Requests to a Redfish service and its answers: their status, JSON and error messages (DMTF DSP0266).
import type { IncomingHttpHeaders } from 'node:http';
import * as z from 'zod';
import { FarmError } from '../base/errors.ts';

export interface RedfishRequest {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** A path, or a URL of the same service. */
  readonly link: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: object;
}

export interface RedfishAnswer {
  readonly url: URL;
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** Sends one request, and returns the answer with any status. */
export type RedfishDoor = (request: RedfishRequest) => Promise<RedfishAnswer>;

export const linkSchema = z.string().regex(/^[ -~]{1,1024}$/);
export const referenceSchema = z.object({ '@odata.id': linkSchema });

/** Throws `power.redfish` with the service's own message, unless the request has succeeded. */
export function requireSuccess({ url, status, text }: RedfishAnswer): void {
  if (status >= 200 && status <= 299) return;
  const hint = status === 429 || status === 503 ? 'the controller is busy: try again' : undefined;
  throw new FarmError('power.redfish', `${url.host} answers ${url.pathname} with status ${status}${messageIn(text)}`, hint);
}

/** Returns the resource of a successful answer. Throws `power.redfish`. */
export function resourceIn<Value>(answer: RedfishAnswer, schema: z.ZodType<Value>): Value {
  requireSuccess(answer);
  const subject = `the answer of ${answer.url.host} to ${answer.url.pathname}`;
  let value: unknown;
  try {
    value = JSON.parse(answer.text);
  } catch (error) {
    throw new FarmError('power.redfish', `${subject} is no JSON`, 'is it a Redfish service?', error);
  }
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const complaint = `${subject} is not as Redfish says: ${issue?.path.join('.')} ${issue?.message}`;
  throw new FarmError('power.redfish', complaint, 'is it a Redfish service? see its firmware');
}

/** Returns a colon and one line of an error response. The extended information goes first: `message` often only points to it. */
export function messageIn(text: string): string {
  const found = [...text.matchAll(/"(Message|MessageId|message)"\s*:\s*"((?:[^"\\\p{Cc}]|\\["\\/]){1,200})/gu)];
  const [best] = ['Message', 'MessageId', 'message'].flatMap((wanted) => found.filter(([, key]) => key === wanted));
  return best === undefined ? '' : `: ${best[2]}`;
}
