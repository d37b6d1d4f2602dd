// Lets a call wait for a tree that is being opened, while the calls for other trees are answered.

/** The answer of `NfsExports` for a tree that cannot be used yet. The call has changed nothing, and runs again from its beginning. */
export class NotReady extends Error {
  readonly until: Promise<void>;

  constructor(until: Promise<void>) {
    super('the tree is not ready');
    this.until = until;
  }
}

/** Runs `act`, and again each time that the tree for which it had to wait is ready. */
export function whenReady<Result>(act: () => Result | Promise<Result>): Result | Promise<Result> {
  try {
    const result = act();
    return result instanceof Promise ? result.catch((error: unknown) => again(act, error)) : result;
  } catch (error) {
    return again(act, error);
  }
}

function again<Result>(act: () => Result | Promise<Result>, error: unknown): Promise<Result> {
  if (!(error instanceof NotReady)) throw error;
  return error.until.then(() => whenReady(act));
}
