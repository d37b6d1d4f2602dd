// The web UI's API client.
import { translateMessage } from './translate.ts';

/** An error response or a connection failure. */
export class ApiError extends Error {
  readonly hint: string | undefined;
  readonly code: string | undefined;

  constructor(message: string, hint?: string, code?: string) {
    super(translateMessage(message));
    this.hint = hint && translateMessage(hint);
    this.code = code;
  }
}

export const apiPath = '/api/v1';

/** Sends a GET, or a POST if there is a body. Throws `ApiError`. */
export async function callApi<Result>(path: string, body?: object): Promise<Result> {
  const post = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
  const response = await fetch(`${apiPath}${path}`, body === undefined ? {} : post).catch(() => {
    throw new ApiError('the server does not answer', 'check that farm serve is running on the server');
  });
  if (response.headers.get('Content-Type') !== 'application/json') throw new ApiError(await response.text());
  const result = await response.json();
  if (!response.ok) throw new ApiError(result.error.message, result.error.hint, result.error.code);
  return result;
}

export function apiErrorText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error instanceof ApiError && error.hint !== undefined ? `${error.message}\n${error.hint}` : error.message;
}
