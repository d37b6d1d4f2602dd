// Makes the calls of the kernel's NFS client in the network namespace of /mfs. test/machines/spreading.test.ts has the
// real client, which this host may lack.
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ByteReader, ByteWriter } from '../../../src/base/bytes.ts';
import { writeTestArguments } from '../../../src/protocols/nlm/arguments.ts';
import { nlmProcedures, nlmProgram } from '../../../src/protocols/nlm/nlm.ts';
import { readStatusResult } from '../../../src/protocols/nlm/results.ts';
import { decodeReply, encodeCall } from '../../../src/protocols/rpc/client-message.ts';
import { writeLockArguments } from '../../support/nlm-client-codec.ts';
import { bundle } from '../support/namespaces.ts';

const scratch = mkdtempSync(join(tmpdir(), 'farm-mfs-locks-'));
let node: ChildProcessWithoutNullStreams;

beforeAll(async () => {
  const program = join(scratch, 'node.mjs');
  const top = join(scratch, 'top');
  mkdirSync(top);
  await bundle(new URL('../../support/mfs-node.ts', import.meta.url), program);
  const places = { top, scratch, mountPoint: join(scratch, 'mfs') };
  const settings = JSON.stringify({ self: 1, host: '127.0.0.1', peers: {}, linkPort: 4700, mfsPort: 4702, ...places });
  const script = /* sh */ 'ip link set lo up && exec "$@"';
  node = spawn('unshare', ['--mount', '--net', 'sh', '-c', script, '-', process.execPath, program, settings]);
  for await (const line of createInterface({ input: node.stdout })) if (JSON.parse(line).event === 'ready') break;
  node.stdout.resume();
});

afterAll(async () => {
  node.stdin.end();
  await once(node, 'exit');
  rmSync(scratch, { recursive: true });
});

function inNetwork(words: readonly string[], input?: Buffer): Buffer {
  const enter = ['--mount', `--target=${node.pid}`, 'nsenter', `--net=${scratch}/numbers/mount/network`];
  return execFileSync('nsenter', [...enter, ...words], { input: input ?? '' });
}

/** Sends its input as one record to port 111, and prints the reply. */
const exchange = /* perl */ `use Socket; my $call = do { local $/ = undef; <STDIN> }; socket my $server, AF_INET, SOCK_STREAM, 0;
  connect $server, pack_sockaddr_in(111, INADDR_LOOPBACK) or die "connect: $!";
  syswrite $server, pack("N", 2**31 + length $call) . $call;
  read $server, my $mark, 4; read $server, my $reply, unpack("N", $mark) - 2**31; print $reply`;

function callLockManager(procedure: number, write: (writer: ByteWriter) => void): ByteReader {
  const call = encodeCall(1, { program: nlmProgram, version: 4, procedure }, write);
  const { results } = decodeReply(inNetwork(['perl', '-e', exchange], call));
  if (results === undefined) throw new Error('the call was rejected');
  return results;
}

test('/mfs can be mounted and listed there', () => {
  expect(String(inNetwork(['nfs-ls', 'nfs://127.0.0.1/mfs?nfsport=111&mountport=111']))).toMatch(/ 1$/m);
});

test.each([true, false])('a lock is refused, and so is a test for one (exclusive: %s)', (exclusive) => {
  const lock = {
    caller: 'n1',
    handle: Buffer.alloc(24),
    ownerHandle: Buffer.alloc(0),
    svid: 5,
    offset: 0n,
    length: 0n,
  };
  const request = { cookie: Buffer.alloc(4), lock, exclusive, block: true, reclaim: false, state: 1 };
  const replies = [
    callLockManager(nlmProcedures.LOCK, (writer) => writeLockArguments(writer, 4, request)),
    callLockManager(nlmProcedures.TEST, (writer) => writeTestArguments(writer, 4, request)),
  ];
  expect(replies.map((reply) => readStatusResult(reply).status)).toEqual(['DENIED_NOLOCKS', 'DENIED_NOLOCKS']);
});
