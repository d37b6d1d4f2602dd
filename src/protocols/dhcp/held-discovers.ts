// Keeps the latest DISCOVERs of unknown boot ROMs on a proxyDHCP network, so that a machine which is added a moment
// later still gets its offer. A ROM repeats its DISCOVER only until any server has offered an address. It then listens
// for a boot file for a few seconds, and gives up.

/**
 * The longest time for which a DISCOVER is held. UEFI and Intel's ROMs collect offers for 4 s at their first attempt,
 * and for 8 s at their second.
 */
const holdMs = 8000;

/** A room that is switched on at once has fewer machines. The oldest request makes way for a new one. */
const maxHeld = 256;

export class HeldDiscovers<Request> {
  private readonly byClient = new Map<string, { readonly request: Request; readonly at: number }>();

  /** Replaces the client's earlier request. `now` is monotonic, in milliseconds. */
  hold(client: string, request: Request, now: number): void {
    this.byClient.delete(client);
    this.byClient.set(client, { request, at: now });
    const [oldest] = this.byClient.keys();
    if (this.byClient.size > maxHeld && oldest !== undefined) this.byClient.delete(oldest);
  }

  /** Offers each recent request to `answer`, and keeps those for which that returns false. */
  retry(answer: (request: Request) => boolean, now: number): void {
    for (const [client, { request, at }] of this.byClient)
      if (now - at > holdMs || answer(request)) this.byClient.delete(client);
  }
}
