// farm's two error classes: protocol violations by a peer, and errors an operator can fix.

/** A peer violated the protocol. Servers count the datagram or call, drop it and continue. */
export class WireError extends Error {
  /** Stable error code: `short`, `dhcp.cookie`. */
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

/** An error the operator can fix. The message says what is wrong and where; the hint says what to do. */
export class FarmError extends Error {
  /** Stable error code: `config.invalid`, `node.duplicate`, `port.taken`. */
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
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Names the file in the error of a call on a descriptor, as Node.js does for a call on a path. */
export function withPath(error: unknown, path: string): unknown {
  if (!(error instanceof Error) || !('syscall' in error) || 'path' in error) return error;
  return Object.assign(error, { path, message: `${error.message} '${path}'` });
}

/** Returns true for a system error with one of these codes. */
export function hasCode(error: unknown, codes: readonly string[]): boolean {
  return codes.includes(systemCode(error) ?? '');
}

/** Returns the result of a synchronous `action`, or undefined if it throws a system error with one of these codes. */
export function unlessError<Value>(codes: readonly string[], action: () => Value): Value | undefined {
  try {
    return action();
  } catch (error) {
    if (hasCode(error, codes)) return undefined;
    throw error;
  }
}

/** No such file; no such process; the cgroup was removed while its file was open. */
const goneCodes = ['ENOENT', 'ESRCH', 'ENODEV'];

/** Promise `catch` handler that ignores `goneCodes` and rethrows everything else. */
export function ignoreGone(error: unknown): undefined {
  if (!hasCode(error, goneCodes)) throw error;
}

/**
 * Returns the result of `action`, or undefined if its target no longer exists, e.g. the /proc files of an exited
 * process.
 */
export function unlessGone<Value>(action: () => Value): Value | undefined {
  return unlessError(goneCodes, action);
}
