// Answers NFS calls about this node's files, without a socket.
// Opening a mount can block, so the agent runs this in a thread (files-thread.ts).

import type { Ipv4 } from '../../base/addresses.ts';
import { ByteWriter } from '../../base/bytes.ts';
import { systemClock } from '../../base/clock.ts';
import { whenReady } from '../../base/disk/waiting-call.ts';
import type { Log } from '../../base/log.ts';
import { FileHandles } from '../../protocols/nfs/handles.ts';
import { nfsProgram } from '../../protocols/nfs/routing.ts';
import { nfsPrograms } from '../../protocols/nfs/server.ts';
import { writeFileAttributes } from '../../protocols/nfs/v3/attributes.ts';
import { type DispatchContext, dispatchCall, encodeReplySafely, type Program } from '../../protocols/rpc/program.ts';
import { ReplyCache } from '../../protocols/rpc/reply-cache.ts';
import { rpcErrorLogger } from '../../protocols/rpc/server.ts';
import type { LocalFilesOptions } from './local-exports.ts';
import { LocalExports, type LocatedFile } from './local-exports.ts';

export interface LocalFiles {
  /**
   * Returns the reply to one call. `from` is the address of another node's agent, or of this one. Throws `WireError`
   * for a message that is not a call.
   */
  answer(from: Ipv4, message: Buffer): Promise<Buffer>;
  /** Returns the root handle followed by its fattr3. Throws the `FarmError`s of `openDiskTree`. */
  root(away: boolean): Promise<Buffer>;
  /** Resolves a file handle; undefined if stale. */
  locate(handle: Buffer): Promise<LocatedFile | undefined>;
  close(): Promise<void>;
}

/** The most cached replies for all nodes together, at about 700 bytes each. */
const maxCachedReplies = 4096;

/**
 * Signs file handles in an unsealed farm. Not secret, since only agents and root can send handles, and both can open any file
 * anyway. Being fixed, it survives key rotation and lets pre-reboot handles be recognised as STALE.
 */
export const handleKey = Buffer.from('farm mfs');

export function signingKey({ handleSecret }: LocalFilesOptions): Buffer {
  return handleSecret === undefined ? handleKey : Buffer.from(handleSecret);
}

/** NFSv2 file ids are too small for multiple trees. */
export function onlyNfsVersion3(programs: readonly Program[]): readonly Program[] {
  return programs.map((program) =>
    program.number === nfsProgram
      ? { ...program, versions: new Map([...program.versions].filter(([version]) => version === 3)) }
      : program,
  );
}

export function openLocalFiles(options: LocalFilesOptions, log: Log): LocalFiles {
  const files = new LocalExports({ ...options, clock: systemClock, log });
  const key = signingKey(options);
  const handles = new FileHandles(key);
  const programs = onlyNfsVersion3(nfsPrograms({ exports: files, key, log })).filter(
    ({ number }) => number === nfsProgram,
  );
  const context: DispatchContext = {
    programs: new Map(programs.map((program) => [program.number, program])),
    replies: new ReplyCache(systemClock, maxCachedReplies),
    fault: rpcErrorLogger('mfs', log),
  };
  const pending = new Set<Promise<unknown>>();
  return {
    async answer(client, message) {
      const call = Promise.resolve(dispatchCall(context, { client, port: 0, transport: 'tcp' }, message));
      pending.add(call);
      const reply = await call.finally(() => pending.delete(call));
      const writer = new ByteWriter();
      const tail = encodeReplySafely(context, writer, reply);
      if (tail !== undefined) writer.put(tail.bytes);
      tail?.sent?.();
      return writer.bytes();
    },
    async root(away) {
      const { tree, owner, joined } = files.root(away);
      const { generation, root } = tree;
      const writer = new ByteWriter();
      writer.put(handles.encode({ owner, generation, object: root }));
      writeFileAttributes(writer, {
        fsid: { owner, generation, joined },
        attributes: await whenReady(() => tree.attributes(root)),
      });
      return writer.bytes();
    },
    async locate(handle) {
      const fields = handles.decode(handle);
      return fields && (await whenReady(() => files.locate(fields)));
    },
    async close() {
      // A call that met a closed tree would tell a job that its file is gone.
      await Promise.allSettled(pending);
      await files.close();
    },
  };
}
