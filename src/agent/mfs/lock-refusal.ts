// The lock manager of /mfs: an NLM v4 server that refuses every lock, for which Linux returns ENOLCK. With the mount
// option `nolock`, each node would instead grant its own programs a lock that the others do not see.
import {
  readCancelArguments,
  readLockArguments,
  readTestArguments,
  readUnlockArguments,
} from '../../protocols/nlm/arguments.ts';
import { type NlmStatus, nlmProcedures, nlmProgram } from '../../protocols/nlm/nlm.ts';
import { writeStatusResult, writeTestResult } from '../../protocols/nlm/results.ts';
import type { Body } from '../../protocols/rpc/message.ts';
import { type Program, programOf } from '../../protocols/rpc/program.ts';

const statusBody = (cookie: Buffer, status: NlmStatus): Body => ({
  encode: (writer) => writeStatusResult(writer, 4, { cookie, status }),
});

/** The kernel sends CANCEL or UNLOCK after a request that a signal has interrupted. */
export const lockRefusal: Program = programOf(nlmProgram, 4, nlmProcedures, {
  TEST(_caller, reader) {
    const { cookie } = readTestArguments(reader, 4);
    return { encode: (writer) => writeTestResult(writer, 4, { cookie, status: 'DENIED_NOLOCKS' }) };
  },
  LOCK: (_caller, reader) => statusBody(readLockArguments(reader, 4).cookie, 'DENIED_NOLOCKS'),
  CANCEL: (_caller, reader) => statusBody(readCancelArguments(reader, 4).cookie, 'GRANTED'),
  UNLOCK: (_caller, reader) => statusBody(readUnlockArguments(reader, 4).cookie, 'GRANTED'),
});
