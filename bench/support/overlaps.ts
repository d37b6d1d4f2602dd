// Replays recorded requests with the concurrency that they had, but without their pauses.

/**
 * Sends each request as soon as all replies have come that preceded it in the recording. `overlap` is the number of
 * later requests that were sent before a request's reply came.
 */
export async function withOverlaps<Request extends { readonly overlap?: number }>(
  requests: readonly Request[],
  send: (request: Request) => Promise<void>,
): Promise<void> {
  const due = new Map<number, Promise<void>[]>();
  for (const [index, request] of requests.entries()) {
    const reply = send(request);
    // A failure is thrown when its reply is due.
    reply.catch(() => {});
    due.getOrInsert(Math.min(index + (request.overlap ?? 0), requests.length - 1), []).push(reply);
    await Promise.all(due.get(index) ?? []);
  }
}
