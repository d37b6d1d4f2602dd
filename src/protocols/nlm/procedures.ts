// The Network Lock Manager RPC program, on top of the lock service (C702 11, 14).

import type { Ipv4 } from '../../base/addresses.ts';
import { ByteReader, type ByteWriter } from '../../base/bytes.ts';
import type { Body } from '../rpc/message.ts';
import { type Caller, nullProcedure, type Procedure, type Program, voidBody } from '../rpc/program.ts';
import {
  readCancelArguments,
  readFreeArguments,
  readLockArguments,
  readShareArguments,
  readTestArguments,
  readUnlockArguments,
} from './arguments.ts';
import { CallOrder } from './call-order.ts';
import type { LockDependencies, NlmCaller } from './dependencies.ts';
import type { LockService } from './lock-service.ts';
import {
  type LockArguments,
  type NlmVersion,
  nlmProcedures,
  nlmProgram,
  nlmVersions,
  type StatusResult,
  type TestResult,
} from './nlm.ts';
import { readStatusResult, writeShareResult, writeStatusResult, writeTestResult } from './results.ts';

/** Its result is sent as the reply, or as a _RES call after a _MSG request. */
interface Operation<Result> {
  readonly run: (nlmCaller: NlmCaller, args: ByteReader, asynchronous: boolean) => Result | Promise<Result>;
  readonly write: (writer: ByteWriter, version: NlmVersion, result: Result) => void;
}

type Settled<Result> = (result: Result) => void;

function whenSettled<Result>(result: Result | Promise<Result>, then: Settled<Result>): void {
  if (result instanceof Promise) void result.then(then);
  else then(result);
}

/** Returns the program for one local address, which is also the source of callbacks. */
export function nlm(
  service: LockService,
  dependencies: Pick<LockDependencies, 'call' | 'callbacks'>,
  server: Ipv4,
): Program {
  return {
    number: nlmProgram,
    versions: new Map(nlmVersions.map((version) => [version, proceduresOf(service, dependencies, server, version)])),
  };
}

function proceduresOf(
  service: LockService,
  dependencies: Pick<LockDependencies, 'call' | 'callbacks'>,
  server: Ipv4,
  version: NlmVersion,
): readonly (Procedure | undefined)[] {
  const toNlmCaller = (caller: Caller): NlmCaller => ({ ...caller, server, version });
  const table: (Procedure | undefined)[] = [nullProcedure];
  const order = new CallOrder((client, handled) => service.onWaitingCall(client, handled));
  const define = (name: keyof typeof nlmProcedures, once: boolean, run: Procedure['run']) => {
    // Use a fresh reader, since a call that waits for its tree is decoded again.
    table[nlmProcedures[name]] = {
      name,
      once,
      run: (caller, { bytes, offset }) => order.run(caller, () => run(caller, new ByteReader(bytes, offset))),
    };
  };

  /**
   * Defines a procedure with its _MSG and _RES variants. `once` marks non-idempotent ones, where a late duplicate would
   * undo newer changes.
   */
  const defineSyncAndAsync = <Result>(
    name: 'TEST' | 'LOCK' | 'CANCEL' | 'UNLOCK' | 'GRANTED',
    once: boolean,
    { run, write }: Operation<Result>,
  ) => {
    const bodyOf = (result: Result): Body => ({ encode: (writer) => write(writer, version, result) });
    define(name, once, (caller, args) => {
      const result = run(toNlmCaller(caller), args, false);
      return result instanceof Promise ? result.then(bodyOf) : bodyOf(result);
    });
    define(`${name}_MSG`, false, (caller, args) => {
      const nlmCaller = toNlmCaller(caller);
      const result = run(nlmCaller, args, true);
      if (dependencies.callbacks.admits(nlmCaller.client))
        whenSettled(
          result,
          (settled) => void dependencies.call(resultCall(nlmCaller, name, (writer) => write(writer, version, settled))),
        );
      return voidBody;
    });
    // Only GRANTED_RES matters: the server makes no other asynchronous calls.
    define(`${name}_RES`, false, (caller, args) => {
      if (name !== 'GRANTED') return voidBody;
      const { cookie, status } = readStatusResult(args);
      service.grantedResult(caller.client, cookie, status);
      return voidBody;
    });
  };

  defineSyncAndAsync<TestResult>('TEST', false, {
    run: (nlmCaller, reader) => {
      const args = readTestArguments(reader, version);
      return { cookie: args.cookie, ...service.test(nlmCaller, args) };
    },
    write: writeTestResult,
  });
  const lock = (
    nlmCaller: NlmCaller,
    args: LockArguments,
    how: { readonly monitored: boolean; readonly asynchronous: boolean },
  ) => {
    const { cookie } = args;
    const status = service.lock(nlmCaller, args, how);
    return status instanceof Promise
      ? status.then((settled): StatusResult => ({ cookie, status: settled }))
      : { cookie, status };
  };
  defineSyncAndAsync<StatusResult>('LOCK', true, {
    run: (nlmCaller, reader, asynchronous) =>
      lock(nlmCaller, readLockArguments(reader, version), { monitored: true, asynchronous }),
    write: writeStatusResult,
  });
  defineSyncAndAsync<StatusResult>('CANCEL', true, {
    run: (nlmCaller, reader) => {
      const args = readCancelArguments(reader, version);
      return { cookie: args.cookie, status: service.cancel(nlmCaller, args) };
    },
    write: writeStatusResult,
  });
  defineSyncAndAsync<StatusResult>('UNLOCK', true, {
    run: (nlmCaller, reader) => {
      const args = readUnlockArguments(reader, version);
      return { cookie: args.cookie, status: service.unlock(nlmCaller, args.lock) };
    },
    write: writeStatusResult,
  });
  // Always denied, since this server never waits for remote locks.
  defineSyncAndAsync<StatusResult>('GRANTED', false, {
    run: (_caller, reader) => ({ cookie: readTestArguments(reader, version).cookie, status: 'DENIED' }),
    write: writeStatusResult,
  });
  if (version === 1) return table;

  const shareResult = (result: StatusResult): Body => ({
    encode: (writer) => writeShareResult(writer, version, result),
  });
  define('SHARE', true, (caller, reader) => {
    const args = readShareArguments(reader);
    return shareResult({ cookie: args.cookie, status: service.share(toNlmCaller(caller), args) });
  });
  define('UNSHARE', true, (caller, reader) => {
    const args = readShareArguments(reader);
    return shareResult({ cookie: args.cookie, status: service.unshare(toNlmCaller(caller), args) });
  });
  define('NM_LOCK', true, (caller, reader) => {
    const result = lock(toNlmCaller(caller), readLockArguments(reader, version), {
      monitored: false,
      asynchronous: false,
    });
    const bodyOf = (settled: StatusResult): Body => ({
      encode: (writer) => writeStatusResult(writer, version, settled),
    });
    return result instanceof Promise ? result.then(bodyOf) : bodyOf(result);
  });
  define('FREE_ALL', true, ({ client }, reader) => {
    readFreeArguments(reader);
    service.release(client, 'the client asked to release all its locks (FREE_ALL)');
    return voidBody;
  });
  return table;
}

/** Builds the _RES call. Tries UDP first, which asynchronous clients use. */
function resultCall(
  { server, client, version }: NlmCaller,
  name: 'TEST' | 'LOCK' | 'CANCEL' | 'UNLOCK' | 'GRANTED',
  args: (writer: ByteWriter) => void,
): Parameters<LockDependencies['call']>[0] {
  return {
    from: server,
    to: client,
    transports: ['udp', 'tcp'],
    repeatable: true,
    program: nlmProgram,
    version,
    procedure: nlmProcedures[`${name}_RES`],
    args,
  };
}
