// The server's side of config/edit/control-requests.ts.
import { FarmError, WireError } from '../base/errors.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import { refusedStatus } from '../config/edit/control-requests.ts';

/** Answers with the result of `work`, or with its `FarmError`. */
export async function controlAnswer(work: () => unknown): Promise<HttpResponse> {
  try {
    return { kind: 'json', value: await work() };
  } catch (error) {
    if (error instanceof WireError) return { kind: 'error', status: 400, message: error.message };
    if (!(error instanceof FarmError)) throw error;
    const { code, message, hint } = error;
    return { kind: 'json', status: refusedStatus, value: { code, message, hint } };
  }
}
