// An obstacle keeps a node or a user from working. The server and its NFS processes derive obstacles from their present
// state, so each ends with its cause. They reach `farm status`, doctor and the web UI as problems of the status.

export interface ObstacleText {
  readonly message: string;
  readonly hint: string;
}

/** The change that a limit has refused. Only that shows the limit to be full, so it is kept across a restart. */
export interface Refusal {
  readonly bytes: number;
  /** Set for a node's quota. */
  readonly nodeId?: number | undefined;
  /** The shared path, if it is not a node's root. */
  readonly path?: string | undefined;
  /** Set for a user's quota. Without it and `nodeId`, the limit is the disk's reserve. */
  readonly uid?: number | undefined;
}

export interface Obstacle extends ObstacleText {
  readonly check: 'accounts' | 'locks' | 'quota' | 'disks' | "nodes' files";
  /** The node's name is put before the message. Nodes with the same text are listed together. */
  readonly node?: string | undefined;
  /** The directory that was replaced under the server. Nothing may be created in the new one yet. */
  readonly replaced?: string | undefined;
  /** Replaces a text that names a user, for readers who have not logged in. */
  readonly anonymous?: ObstacleText | undefined;
  readonly refusal?: Refusal | undefined;
}
