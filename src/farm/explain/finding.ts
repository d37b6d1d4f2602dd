// The result of one check of `farm doctor`.

export interface Finding {
  readonly check: string;
  /** `bad` if nodes will not boot, `warn` if they may not boot or something else will go wrong. */
  readonly state: 'ok' | 'warn' | 'bad';
  readonly says: string;
  readonly remedy?: string | undefined;
}
