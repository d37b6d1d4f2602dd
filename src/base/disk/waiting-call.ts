// Lets synchronous code wait without blocking: it throws `NotReady`, and its call is attempted again later.
//
// A call is one request, such as an NFS LOOKUP. Its code is written as if everything were in memory. Where something is
// not, the code starts to load it and throws `NotReady` with a promise. `whenReady` catches that, waits for the
// promise, and runs the call's function again from its first line. Each such run is an attempt:
//
//   attempt 1:  check the handle, look up the name  -> not cached: start lstat(2) in a thread, throw NotReady
//               (the event loop serves other calls)
//   attempt 2:  check the handle, look up the name  -> cached: return the result
//
// A call that needs no disk thus costs no promise. In exchange, its code must follow two rules:
// - It changes nothing before the last place that can throw `NotReady`, since the next attempt would repeat the change.
// - A `catch` on the way up must rethrow `NotReady`.
//
// Code deep in a tree finds its call through `currentCall`, which is set only until the attempt's first `await`. After
// an `await`, use `call.whenReady` again. Without a current call, as in a command, trees block instead.
//
// A call has two kinds of memory:
// - `CallLoads` keeps the results of its loads across attempts. So a call ends even if the shared caches drop a value
//   before the next attempt can use it.
// - `CallCache` keeps what one attempt has seen. Waiting empties it, because the disk may change meanwhile.
//
// src/vfs/README.md#three-ways-to-wait compares this with promises and `Steps`.

import { setTimeout as delay } from 'node:timers/promises';

const pauseMs = 50;

/** Thrown before a call has changed anything, so that it can be attempted again once `until` has resolved. */
export class NotReady extends Error {
  readonly until: Promise<unknown>;

  constructor(until: Promise<unknown>) {
    // A stack trace would cost more than the call.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super('the call must wait');
    Error.stackTraceLimit = stackTraceLimit;
    this.until = until;
  }
}

/** A disk is shared fairly between requesters. */
export interface Requester {
  /** The client's address; empty for the server's own work. */
  readonly client: string;
  readonly uid: number;
}

export const ownWork: Requester = { client: '', uid: 0 };

/** The call whose attempt is running. An attempt ends at its first `await`. */
let current: WaitingCall | undefined;

function runAs<Result>(call: WaitingCall | undefined, act: () => Result): Result {
  const outer = current;
  current = call;
  try {
    return act();
  } finally {
    current = outer;
  }
}

/** Runs work that cannot be attempted again, and so must not meet `NotReady`. */
export function outsideCall<Result>(act: () => Result): Result {
  return runAs(undefined, act);
}

/** The state of one call across its attempts. */
export class WaitingCall {
  readonly requester: Requester;
  /** The outcomes of this call's loads, by `CallLoads` instance and key. */
  outcomes: Map<object, Map<string, () => unknown>> | undefined;
  /** See `CallCache`. A call rarely looks at two trees, so it keeps only the cache of the last. */
  cache: { readonly owner: object; readonly values: Map<number, unknown> } | undefined;
  /** The reply must not be sent before this resolves. */
  beforeReply: Promise<void> | undefined;
  private pausedMs = 0;

  constructor(requester: Requester = ownWork) {
    this.requester = requester;
  }

  /** Runs `act`, again after each `NotReady`. The result is a promise only if the call had to wait. */
  whenReady<Result>(act: () => Result | Promise<Result>): Result | Promise<Result> {
    try {
      const result = this.attempt(act);
      return result instanceof Promise ? result.catch((error: unknown) => this.retry(act, error)) : result;
    } catch (error) {
      return this.retry(act, error);
    }
  }

  /** Runs `act` once on behalf of this call. */
  attempt<Result>(act: () => Result): Result {
    return runAs(this, act);
  }

  /** Throws `NotReady` for a short pause, unless the call's pauses add up to `maxMs`. */
  retrySoon(maxMs: number): void {
    this.pausedMs += pauseMs;
    if (this.pausedMs <= maxMs) throw new NotReady(delay(pauseMs));
  }

  private retry<Result>(act: () => Result | Promise<Result>, error: unknown): Promise<Result> {
    if (!(error instanceof NotReady)) throw error;
    this.cache = undefined;
    return error.until.then(() => this.whenReady(act));
  }
}

/** Runs `act` as a call of its own. */
export function whenReady<Result>(
  act: () => Result | Promise<Result>,
  requester?: Requester,
): Result | Promise<Result> {
  const call = new WaitingCall(requester);
  const reply = (result: Result) => call.beforeReply?.then(() => result) ?? result;
  const result = call.whenReady(act);
  return result instanceof Promise ? result.then(reply) : reply(result);
}

/** Returns undefined outside an attempt. Nobody would catch `NotReady` there, so the code must block instead. */
export function currentCall(): WaitingCall | undefined {
  return current;
}

/** A per-call cache by object id, so that a call looks at each object only once. `NotReady` empties it. */
export class CallCache<Value> {
  /** Returns the cached values of the current call. Outside a call, nothing is remembered. */
  get ofCurrentCall(): Map<number, Value> {
    if (current === undefined) return new Map();
    if (current.cache?.owner !== this) current.cache = { owner: this, values: new Map() };
    return current.cache.values as Map<number, Value>;
  }
}

/** Values that a call loads asynchronously. They stay with the call, so it ends even if all caches drop them. */
export class CallLoads<Value> {
  /** Returns the value or throws the error of `load`. The first time, it starts `load` and throws `NotReady`. */
  get(key: string, load: () => Promise<Value>): Value {
    const outcome = current?.outcomes?.get(this)?.get(key);
    if (outcome === undefined) throw new NotReady(this.start(key, load));
    return outcome() as Value;
  }

  has(key: string): boolean {
    return current?.outcomes?.get(this)?.has(key) === true;
  }

  /** Resolves when `get` has the outcome. */
  start(key: string, load: () => Promise<Value>): Promise<unknown> {
    if (current === undefined) throw new Error('a load was started outside whenReady');
    current.outcomes ??= new Map();
    const outcomes = current.outcomes.getOrInsert(this, new Map());
    return load().then(
      (value) => outcomes.set(key, () => value),
      (error: unknown) =>
        outcomes.set(key, () => {
          throw error;
        }),
    );
  }
}
