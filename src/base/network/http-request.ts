// Sends one HTTP request, and reads a short response as text. fetch() cannot send from a privileged port.
import { once } from 'node:events';
import { type IncomingHttpHeaders, type IncomingMessage, type RequestOptions, request } from 'node:http';

export interface TextRequest
  extends Pick<RequestOptions, 'host' | 'port' | 'localPort' | 'method' | 'path' | 'headers'> {
  readonly body?: string | Buffer;
  /** For the whole exchange. */
  readonly timeoutMs: number;
  readonly maxResponseLength: number;
  readonly signal?: AbortSignal | undefined;
}

export interface TextResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** Uses a new connection: 200 connects a second cost the server less than 1,000 persistent connections. */
export async function requestText(options: TextRequest): Promise<TextResponse> {
  const { body, timeoutMs, maxResponseLength, ...target } = options;
  const call = request({ ...target, agent: false });
  const timer = setTimeout(() => call.destroy(new Error(`no answer within ${timeoutMs} ms`)), timeoutMs);
  try {
    const [response] = (await once(call.end(body), 'response')) as [IncomingMessage];
    call.on('error', (error) => response.destroy(error));
    let text = '';
    for await (const chunk of response.setEncoding('utf8')) {
      text += chunk;
      if (text.length > maxResponseLength) throw new Error('the response is too long');
    }
    return { status: response.statusCode ?? 0, headers: response.headers, text };
  } finally {
    clearTimeout(timer);
  }
}

/** Returns the response's text. Throws unless its status is one of success. */
export function acceptedText({ status, text }: TextResponse): string {
  if (status < 200 || status >= 300) throw new Error(`the server answered ${status}`);
  return text;
}
