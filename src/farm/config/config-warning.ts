// A warning about a valid farm.yaml, for commands, the log and `farm doctor`.

export interface ConfigWarning {
  readonly says: string;
  readonly remedy: string;
}
