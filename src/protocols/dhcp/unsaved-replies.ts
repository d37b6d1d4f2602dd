// Holds replies until their leases are on disk (group commit), preserving per-client order.

/** The most replies that wait for the disk, at up to 1.5 kB each. Further ones are dropped, and their clients retry. */
export const maxUnsavedReplies = 4_096;

export interface UnsavedRepliesOptions<Reply> {
  /** Resolves once all leases granted before the call are on disk. */
  readonly stable: () => Promise<void>;
  readonly release: (reply: Reply) => void;
  /** Called with replies whose leases could not be written; they are not sent. */
  readonly lost: (replies: readonly Reply[], error: unknown) => void;
}

export class UnsavedReplies<Reply> {
  private readonly options: UnsavedRepliesOptions<Reply>;
  private batch: { readonly client: string; readonly reply: Reply }[] = [];
  /** Number of waiting replies by client. */
  private readonly clients = new Map<string, number>();
  private size = 0;
  private syncing: Promise<void> | undefined;

  constructor(options: UnsavedRepliesOptions<Reply>) {
    this.options = options;
  }

  /** Whether this client has a pending reply, which later ones must not overtake. */
  has(client: string): boolean {
    return this.clients.has(client);
  }

  /** Returns false if the queue is full. */
  add(client: string, reply: Reply): boolean {
    if (this.size >= maxUnsavedReplies) return false;
    this.batch.push({ client, reply });
    this.clients.set(client, (this.clients.get(client) ?? 0) + 1);
    this.size++;
    return true;
  }

  /** Starts a sync; call after each batch. Replies added during a sync share the next one. */
  flush(): void {
    const { batch } = this;
    if (batch.length === 0 || this.syncing !== undefined) return;
    this.batch = [];
    this.syncing = this.sync(batch).finally(() => {
      this.syncing = undefined;
      this.flush();
    });
  }

  private async sync(batch: readonly { readonly client: string; readonly reply: Reply }[]): Promise<void> {
    let failure: { readonly error: unknown } | undefined;
    try {
      await this.options.stable();
    } catch (error) {
      failure = { error };
    }
    for (const { client } of batch) this.forget(client);
    if (failure === undefined) for (const { reply } of batch) this.options.release(reply);
    else
      this.options.lost(
        batch.map(({ reply }) => reply),
        failure.error,
      );
  }

  private forget(client: string): void {
    const left = (this.clients.get(client) ?? 1) - 1;
    if (left === 0) this.clients.delete(client);
    else this.clients.set(client, left);
    this.size--;
  }

  /** Resolves when no replies are pending. */
  async settled(): Promise<void> {
    this.flush();
    while (this.syncing !== undefined) await this.syncing;
  }
}
