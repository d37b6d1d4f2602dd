// The interface of a running server: the sockets that it has bound, and how to close it.

export interface Service {
  /** Name of the protocol: `dhcp`, `tftp`, `http`, `nfs`. */
  readonly name: string;
  /** The bound sockets, for display: `udp 10.11.0.1:69`. */
  readonly sockets: readonly string[];
  /** Stops accepting requests, finishes pending ones and closes the sockets. Idempotent. */
  close(): Promise<void>;
}
