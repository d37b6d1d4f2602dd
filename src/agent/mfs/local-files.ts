// Answers NFS calls about this node's files, without a socket.
// Files are read and written synchronously, so the agent runs this in a thread (files-thread.ts).
import type { Ipv4 } from '../../base/addresses.ts';
import { ByteWriter } from '../../base/bytes.ts';
import { systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { FileHandles } from '../../nfs/handles.ts';
import { nfsProgram } from '../../nfs/routing.ts';
import { nfsPrograms } from '../../nfs/server.ts';
import { writeFileAttributes } from '../../nfs/v3/attributes.ts';
import { type AnswerContext, answer, encodeAnswer, type Program } from '../../rpc/program.ts';
import { ReplyCache } from '../../rpc/reply-cache.ts';
import { rpcFault } from '../../rpc/server.ts';
import type { LocalFilesOptions } from './local-exports.ts';
import { LocalExports, type Located } from './local-exports.ts';

export interface LocalFiles {
  /** Returns the reply to one call. `from` is the address of another node's agent, or of this one. Throws `WireError` for a message that is not a call. */
  answer(from: Ipv4, message: Buffer): Promise<Buffer>;
  /** Returns the file handle of the topmost directory, followed by its attributes (fattr3). Throws the `FarmError`s of `openDiskTree`. */
  root(away: boolean): Promise<Buffer>;
  /** Finds the file that has a handle; undefined if it is gone. */
  locate(handle: Buffer): Promise<Located | undefined>;
  close(): Promise<void>;
}

/** Number of answers that are remembered for all nodes together; each takes some 700 bytes. */
const answersMax = 4096;

/**
 * The key that signs file handles, the same on all nodes. It is no secret: only agents and root can send handles here, and both may open any file by its
 * name anyway. So handles stay valid when the farm's key is replaced, and a handle from before a reboot is recognised (STALE).
 */
export const handleKey = Buffer.from('farm mfs');

/** Leaves out NFS version 2, which has no room for the file ids of several trees. */
export function version3(programs: readonly Program[]): readonly Program[] {
  return programs.map((program) =>
    program.number === nfsProgram ? { ...program, versions: new Map([...program.versions].filter(([version]) => version === 3)) } : program,
  );
}

export function openLocalFiles(options: LocalFilesOptions, log: Log): LocalFiles {
  const files = new LocalExports({ ...options, clock: systemClock, log });
  const handles = new FileHandles(handleKey);
  const programs = version3(nfsPrograms({ exports: files, key: handleKey, log })).filter(({ number }) => number === nfsProgram);
  const context: AnswerContext = {
    programs: new Map(programs.map((program) => [program.number, program])),
    replies: new ReplyCache(systemClock, answersMax),
    fault: rpcFault('mfs', log),
  };
  return {
    async answer(client, message) {
      const reply = await answer(context, { client, port: 0, transport: 'tcp' }, message);
      const writer = new ByteWriter();
      const tail = encodeAnswer(context, writer, reply);
      if (tail !== undefined) writer.put(tail.bytes);
      tail?.sent?.();
      return writer.bytes();
    },
    async root(away) {
      const { tree, owner, joined } = files.root(away);
      const { generation, root } = tree;
      const writer = new ByteWriter();
      writer.put(handles.encode({ owner, generation, object: root }));
      writeFileAttributes(writer, { fsid: { owner, generation, joined }, attributes: tree.attributes(root) });
      return writer.bytes();
    },
    async locate(handle) {
      const fields = handles.decode(handle);
      return fields && files.locate(fields);
    },
    close: () => files.close(),
  };
}
