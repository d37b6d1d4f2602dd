// The two kinds of error that farm knows: wrong bytes from a remote, and trouble that an operator can mend.

/** Thrown if the bytes of a remote break its protocol. Servers count the datagram or call, drop it, and go on. */
export class WireError extends Error {
  /** Name of the error, which never changes: `short`, `dhcp.cookie`. */
  readonly code: string;
  /** Byte offset into the datagram or record at which reading failed. */
  readonly offset: number;

  constructor(code: string, offset: number, message: string) {
    super(message);
    this.name = 'WireError';
    this.code = code;
    this.offset = offset;
  }
}

/** Trouble that the operator can mend: one sentence says what is wrong and where, another what to do. */
export class FarmError extends Error {
  /** Name of the error, which never changes: `config.invalid`, `node.duplicate`, `port.taken`. */
  readonly code: string;
  /** Advice about what to do; printed on its own line. */
  readonly hint: string | undefined;

  constructor(code: string, message: string, hint?: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'FarmError';
    this.code = code;
    this.hint = hint;
  }
}

/** Returns the `code` of a system error (`ENOENT`, `EADDRINUSE`), or undefined for any other error. */
export function systemCode(error: unknown): string | undefined {
  if (!(error instanceof Error) || !('code' in error)) return undefined;
  return typeof error.code === 'string' ? error.code : undefined;
}

/** Returns the message of an error, whatever was thrown. */
export function sentence(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** No such file; no such process; the cgroup was removed while its file was open. */
const goneCodes: readonly (string | undefined)[] = ['ENOENT', 'ESRCH', 'ENODEV'];

/** Returns undefined for an error that says that something is gone, and throws any other. For `catch` of a promise. */
export function ifGone(error: unknown): undefined {
  if (!goneCodes.includes(systemCode(error))) throw error;
}

/** Returns the result of `act`, or undefined if the thing that it works on is gone, as the files of a process that has just ended. */
export function unlessGone<Value>(act: () => Value): Value | undefined {
  try {
    return act();
  } catch (error) {
    return ifGone(error);
  }
}
