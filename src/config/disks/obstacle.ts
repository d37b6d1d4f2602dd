// An obstacle keeps a node or a user from working. The server and its NFS processes derive obstacles from their present
// state, so each ends with its cause. They reach `farm status`, doctor and the web UI as problems of the status.

export interface ObstacleText {
  readonly message: string;
  readonly hint: string;
}

export interface Obstacle extends ObstacleText {
  readonly check: 'accounts' | 'locks' | 'quota' | 'disks' | "nodes' files";
  /** The node's name is put before the message. Nodes with the same text are listed together. */
  readonly node?: string | undefined;
  /** The directory that was replaced under the server. Nothing may be created in the new one yet. */
  readonly replaced?: string | undefined;
  /** Replaces a text that names a user, for readers who have not logged in. */
  readonly anonymous?: ObstacleText | undefined;
}
