// A warning about a valid farm.yaml, for commands, the log and `farm doctor`.

export interface ConfigWarning {
  readonly message: string;
  readonly hint: string;
}
