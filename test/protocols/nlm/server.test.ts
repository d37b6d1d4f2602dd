// The lock manager and the status monitor on real sockets, in all versions.

import { randomInt } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { NotReady } from '../../../src/base/disk/waiting-call.ts';
import { silentLog } from '../../../src/base/log.ts';
import type { Service } from '../../../src/base/service.ts';
import { writeTestArguments } from '../../../src/protocols/nlm/arguments.ts';
import { openRpcClient } from '../../../src/protocols/nlm/calls/rpc-client.ts';
import { nlmProcedures, nlmProgram, nlmVersions } from '../../../src/protocols/nlm/nlm.ts';
import { nsmProcedures, nsmProgram, writeStateChange } from '../../../src/protocols/nlm/nsm.ts';
import { readStatusResult, writeStatusResult } from '../../../src/protocols/nlm/results.ts';
import { type LockServer, type Locks, openLocks, startLockServer } from '../../../src/protocols/nlm/server.ts';
import { portmap } from '../../../src/protocols/rpc/portmap/program.ts';
import { startRpcServer } from '../../../src/protocols/rpc/server.ts';
import { type LockNode, type Over, startLockNode, wantedLock } from '../../support/lock-node.ts';
import {
  readMonitorResult,
  readShareResult,
  readTestResult,
  writeCancelArguments,
  writeFreeArguments,
  writeLockArguments,
  writeMonitorRequest,
  writeShareArguments,
  writeUnlockArguments,
} from '../../support/nlm-client-codec.ts';
import { decodeReply, encodeCall, tcpExchange } from '../../support/rpc-client.ts';

const server = ipv4('127.0.0.1');
const one = ipv4('127.0.0.2');
const two = ipv4('127.0.0.3');
const wide: Over = { version: 4, transport: 'tcp' };
const cookie = Buffer.from([9, 9, 9, 9]);

let folder: string;
let mapperPort: number;
let locks: Locks;
let lockServer: LockServer;
let mapper: Service;
let nodes: LockNode[] = [];

/** Starts the server and its port mapper. The nodes' port mappers use the same port on their own addresses. */
async function start(): Promise<void> {
  locks = openLocks({
    path: join(folder, 'locks-monitored'),
    lostPath: join(folder, 'locks-lost'),
    callbacks: {
      admits: (client) => client === one || client === two,
      identify: (handle) => (handle.toString().startsWith('file') ? handle.toString() : undefined),
      permit: () => 'yes',
    },
    log: silentLog,
    caller: openRpcClient({ portmapPort: mapperPort }),
  });
  lockServer = await startLockServer({
    locks,
    address: server,
    nlmPort: 0,
    nsmPort: 0,
    privileged: false,
    log: silentLog,
  });
  const programs = [portmap({ address: server, mappings: lockServer.mappings, now: () => 0 })];
  mapper = await startRpcServer({
    name: 'portmap',
    address: server,
    port: mapperPort,
    transports: ['tcp', 'udp'],
    programs,
    log: silentLog,
  });
}

async function stop(): Promise<void> {
  await Promise.all([lockServer.close(), mapper.close(), locks.close()]);
}

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'farm-nlm-'));
  mapperPort = randomInt(10_000, 32_000); // below the ephemeral range
  await start();
  nodes = [
    await startLockNode({ address: one, portmapPort: mapperPort }),
    await startLockNode({ address: two, portmapPort: mapperPort }),
  ];
});

afterEach(async () => {
  await Promise.all(nodes.map((node) => node.close()));
  await stop();
  rmSync(folder, { recursive: true });
});

test('a lock waits for a tree that is being opened', async () => {
  const identify = vi.spyOn(locks.dependencies.callbacks, 'identify').mockImplementationOnce(() => {
    throw new NotReady(Promise.resolve());
  });
  expect(await nodes[0]?.lock(server, wide, 1)).toBe('GRANTED');
  expect(identify).toHaveBeenCalledTimes(2);
});

const everyWay = nlmVersions.flatMap((version) =>
  (['tcp', 'udp'] as const).map((transport) => [version, transport] as const),
);

describe('version %i over %s', () => {
  test.each(everyWay)(
    'version %i over %s: a locked range is denied to another client, with its holder',
    async (version, transport) => {
      const [first, second] = nodes;
      const over = { version, transport };
      expect(await first!.lock(server, over, 1)).toBe('GRANTED');
      expect(await second!.lock(server, over, 1)).toBe('DENIED');
      const { status, holder } = readTestResult(await second!.test(server, over, 1), version);
      expect(status).toBe('DENIED');
      expect(holder).toEqual({ exclusive: true, svid: 1, ownerHandle: Buffer.from('1@node'), offset: 0n, length: 10n });
      expect(await first!.unlock(server, over, 1)).toBe('GRANTED');
      expect(readTestResult(await second!.test(server, over, 1), version).status).toBe('GRANTED');
    },
  );

  test.each(everyWay)(
    'version %i over %s: a waiting client is called back in the same version',
    async (version, transport) => {
      const [first, second] = nodes;
      const over = { version, transport };
      await first!.lock(server, over, 1);
      expect(await second!.lock(server, over, 7, { block: true })).toBe('BLOCKED');
      await first!.unlock(server, over, 1);
      const grant = await second!.grants.next();
      expect(grant).toMatchObject({ version, procedure: 'GRANTED', exclusive: true });
      expect(grant.lock).toMatchObject({ handle: Buffer.from('file a'), svid: 7, offset: 0n, length: 10n });
      expect(await first!.lock(server, over, 1)).toBe('DENIED');
    },
  );
});

describe('callbacks', () => {
  test('a callback reaches a node whose lock manager has only UDP', async () => {
    await nodes[1]!.close();
    nodes[1] = await startLockNode({ address: two, portmapPort: mapperPort, transports: ['udp'] });
    await nodes[0]!.lock(server, wide, 1);
    await nodes[1].lock(server, wide, 1, { block: true });
    await nodes[0]!.unlock(server, wide, 1);
    expect((await nodes[1].grants.next()).procedure).toBe('GRANTED');
  });

  test('a node that refuses its lock in a callback does not keep it', async () => {
    const [first, second] = nodes;
    second!.willingness = 'DENIED';
    await first!.lock(server, wide, 1);
    await second!.lock(server, wide, 1, { block: true });
    await first!.lock(server, wide, 2, { block: true });
    await first!.unlock(server, wide, 1);
    await second!.grants.next();
    expect((await first!.grants.next()).lock.svid).toBe(2);
  });

  test('LOCK_MSG gets LOCK_RES, and the grant uses GRANTED_MSG and GRANTED_RES', async () => {
    const [first, second] = nodes;
    await first!.lock(server, wide, 1);
    await second!.lock(server, wide, 1, { block: true }, 'LOCK_MSG');
    expect(await second!.results.next()).toMatchObject({ procedure: 'LOCK_RES', status: 'BLOCKED' });
    await first!.unlock(server, wide, 1);
    const grant = await second!.grants.next();
    expect(grant.procedure).toBe('GRANTED_MSG');
    await second!.ask(server, wide, 'GRANTED_RES', (writer) =>
      writeStatusResult(writer, 4, { cookie: grant.cookie, status: 'DENIED' }),
    );
    expect(readTestResult(await first!.test(server, wide, 1), 4).status).toBe('GRANTED');
  });

  test('each asynchronous call gets its result', async () => {
    const [node] = nodes;
    const args = { cookie, block: false, exclusive: true, lock: wantedLock(1), reclaim: false, state: 1 };
    const other = { ...args, lock: wantedLock(2) };
    const calls = [
      ['LOCK', writeLockArguments, args, 'GRANTED'],
      ['TEST', writeTestArguments, other, 'DENIED'],
      ['LOCK', writeLockArguments, { ...other, block: true }, 'BLOCKED'],
      ['CANCEL', writeCancelArguments, { ...other, block: true }, 'GRANTED'],
      ['CANCEL', writeCancelArguments, { ...other, block: true }, 'DENIED'],
      ['UNLOCK', writeUnlockArguments, args, 'GRANTED'],
      ['TEST', writeTestArguments, other, 'GRANTED'],
    ] as const;
    for (const [name, write, sent, status] of calls) {
      await node!.ask(server, wide, `${name}_MSG`, (writer) => write(writer, 4, sent));
      expect(await node!.results.next()).toEqual({ procedure: `${name}_RES`, status, cookie });
    }
  });

  test('GRANTED and GRANTED_MSG are denied, since the server waits for no lock', async () => {
    const [node] = nodes;
    const grant = (procedure: 'GRANTED' | 'GRANTED_MSG') =>
      node!.ask(server, wide, procedure, (writer) =>
        writeTestArguments(writer, 4, { cookie, exclusive: true, lock: wantedLock(1) }),
      );
    expect(readStatusResult(await grant('GRANTED'))).toEqual({ cookie, status: 'DENIED' });
    await grant('GRANTED_MSG');
    expect(await node!.results.next()).toEqual({ procedure: 'GRANTED_RES', status: 'DENIED', cookie });
  });
});

describe('a restart', () => {
  test('after a server restart, nodes are notified and reclaim their locks', async () => {
    const [first, second] = nodes;
    const { state } = locks.service;
    await first!.lock(server, wide, 1);
    await stop();
    await start();
    expect(await first!.notices.next()).toEqual({ name: server, state: state + 2 });
    expect(await second!.lock(server, wide, 1)).toBe('DENIED_GRACE_PERIOD');
    expect(await first!.lock(server, wide, 1, { reclaim: true })).toBe('GRANTED');
    expect(second!.notices.count).toBe(0);
  });

  test('after a node restarts, its locks are released and waiters are notified', async () => {
    const [first, second] = nodes;
    await first!.lock(server, wide, 1);
    await second!.lock(server, wide, 1, { block: true });
    const args = { name: 'whatever', state: 3 };
    const procedure = { program: nsmProgram, version: 1, procedure: nsmProcedures.NOTIFY };
    await first!.call({
      from: one,
      to: server,
      transports: ['udp'],
      repeatable: false,
      ...procedure,
      args: (writer) => writeStateChange(writer, args),
    });
    expect((await second!.grants.next()).lock.svid).toBe(1);
  });

  test('FREE_ALL frees the locks and shares of its own client only', async () => {
    const [first, second] = nodes;
    const over = { version: 3, transport: 'udp' } as const;
    const share = {
      cookie,
      caller: 'pc',
      handle: Buffer.from('file b'),
      ownerHandle: Buffer.from('o'),
      mode: 3,
      access: 3,
      reclaim: false,
    };
    const shared = async (node: LockNode, procedure: 'SHARE' | 'UNSHARE') =>
      readShareResult(await node.ask(server, over, procedure, (writer) => writeShareArguments(writer, share))).status;
    const free = (node: LockNode) =>
      node.ask(server, over, 'FREE_ALL', (writer) => writeFreeArguments(writer, { name: 'pc', state: 0 }));
    expect(await first!.lock(server, over, 1, {}, 'NM_LOCK')).toBe('GRANTED');
    expect(await shared(first!, 'SHARE')).toBe('GRANTED');
    await free(second!);
    expect([await second!.lock(server, over, 1), await shared(second!, 'SHARE')]).toEqual(['DENIED', 'DENIED']);
    await free(first!);
    expect([
      await second!.lock(server, over, 1),
      await shared(second!, 'SHARE'),
      await shared(second!, 'UNSHARE'),
    ]).toEqual(['GRANTED', 'GRANTED', 'GRANTED']);
  });
});

describe('the wire protocol', () => {
  const portOf = (program: number) => lockServer.mappings.find((mapping) => mapping.program === program)?.port ?? 0;

  test.each([
    ['NULL', 4, 0, 0],
    ['arguments that end early', 4, nlmProcedures.LOCK, 4],
    ['a procedure that does not exist', 4, 17, 3],
    ['SHARE in version 1', 1, nlmProcedures.SHARE, 3],
    ['version 2', 2, nlmProcedures.TEST, 2],
  ])('%s gets the reply specified by RFC 5531', async (_, version, procedure, status) => {
    const { exchange, close } = await tcpExchange(portOf(nlmProgram));
    expect(decodeReply(await exchange(encodeCall({ xid: 1, program: nlmProgram, version, procedure })))).toMatchObject({
      denied: false,
      status,
    });
    close();
  });

  test('a repeated call with the same xid does not run again, so a late UNLOCK frees nothing', async () => {
    const { exchange, close } = await tcpExchange(portOf(nlmProgram));
    // 127.0.0.1 is not a farm client, but its reply is cached anyway.
    const unlock = encodeCall({ xid: 5, program: nlmProgram, version: 4, procedure: nlmProcedures.UNLOCK }, (writer) =>
      writeUnlockArguments(writer, 4, { cookie, lock: wantedLock(1) }),
    );
    const first = Buffer.from(await exchange(unlock));
    expect(readStatusResult(decodeReply(first).results).status).toBe('STALE_FH');
    expect(await exchange(unlock)).toEqual(first);
    close();
  });

  test('the status monitor refuses to monitor others, and returns its state number', async () => {
    const { exchange, close } = await tcpExchange(portOf(nsmProgram));
    const monitoring = {
      name: 'n1',
      informed: { name: 'n2', program: nlmProgram, version: 4, procedure: 16 },
      secret: Buffer.alloc(16),
    };
    const call = (procedure: number) =>
      encodeCall({ xid: procedure, program: nsmProgram, version: 1, procedure }, (writer) =>
        writeMonitorRequest(writer, monitoring),
      );
    const { state } = locks.service;
    expect(readMonitorResult(decodeReply(await exchange(call(nsmProcedures.MON))).results)).toEqual({
      accepted: false,
      state,
    });
    expect(readMonitorResult(decodeReply(await exchange(call(nsmProcedures.STAT))).results)).toEqual({
      accepted: false,
      state,
    });
    expect(decodeReply(await exchange(call(nsmProcedures.UNMON))).results.u32()).toBe(state);
    expect(decodeReply(await exchange(call(nsmProcedures.UNMON_ALL))).status).toBe(0);
    expect(decodeReply(await exchange(call(nsmProcedures.SIMU_CRASH)))).toMatchObject({ status: 0 });
    close();
  });
});
