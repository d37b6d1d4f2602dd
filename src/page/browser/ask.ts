// Asks the API of the server that the page came from.

/** The server's refusal, or the reason why it could not be asked. */
export class Refusal extends Error {
  readonly hint: string | undefined;

  constructor(message: string, hint?: string) {
    super(message);
    this.hint = hint;
  }
}

export const apiPath = '/api/v1';

/** Makes a GET, or with a question a POST. Throws `Refusal`. */
export async function ask<Answer>(path: string, question?: object): Promise<Answer> {
  const post = { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(question) };
  const response = await fetch(`${apiPath}${path}`, question === undefined ? {} : post).catch(() => {
    throw new Refusal('the server does not answer', 'does farm serve run?');
  });
  if (response.headers.get('Content-Type') !== 'application/json') throw new Refusal(await response.text());
  const answer = await response.json();
  if (!response.ok) throw new Refusal(answer.error.message, answer.error.hint);
  return answer;
}

export function refusalText(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error instanceof Refusal && error.hint !== undefined ? `${error.message}\n${error.hint}` : error.message;
}
