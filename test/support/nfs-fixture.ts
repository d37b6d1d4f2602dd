// Serves NFS and MOUNT calls from an in-memory tree, through all server layers except sockets.
import type { Ipv4 } from '../../src/base/addresses.ts';
import { BufferPool } from '../../src/base/buffer-pool.ts';
import type { CompletedCalls } from '../../src/protocols/nfs/completed-calls.ts';
import type { NfsEvent, NfsExports } from '../../src/protocols/nfs/exports.ts';
import { FileHandles } from '../../src/protocols/nfs/handles.ts';
import { mountVersions } from '../../src/protocols/nfs/mount.ts';
import { aclProgram } from '../../src/protocols/nfs/routing.ts';
import { nfs2 } from '../../src/protocols/nfs/v2/program.ts';
import { nfsAcl3 } from '../../src/protocols/nfs/v3/acl-program.ts';
import { nfs3 } from '../../src/protocols/nfs/v3/program.ts';
import type { DispatchContext, Transport } from '../../src/protocols/rpc/program.ts';
import { ReplyCache } from '../../src/protocols/rpc/reply-cache.ts';
import type { Tree } from '../../src/vfs/tree.ts';
import { loopback, singleExport, testKey } from './nfs-farm.ts';
import { Nfs2Client } from './nfs2-client.ts';
import { mountProgram, Nfs3Client, nfsProgram } from './nfs3-client.ts';
import { directExchange, type Exchange } from './rpc-client.ts';

export interface NfsFixture {
  readonly client: Nfs3Client;
  readonly client2: Nfs2Client;
  readonly exchange: Exchange;
  readonly exchangeAs: (client: Ipv4, transport?: Transport) => Exchange;
  readonly answering: DispatchContext;
  readonly handles: FileHandles;
  readonly root: Buffer;
  readonly events: NfsEvent[];
  /** Unexpected exceptions. */
  readonly faults: unknown[];
}

export const environmentOwner = 7;

export function nfsFixture(
  tree: Tree,
  exports: NfsExports = singleExport(tree, loopback, environmentOwner),
  doneCalls?: CompletedCalls,
): NfsFixture {
  const handles = new FileHandles(testKey);
  const events: NfsEvent[] = [];
  const faults: unknown[] = [];
  const onError = (error: unknown) => void faults.push(error);
  const verifier = Buffer.from('verify-1');
  const state = { exports, handles, verifier, doneCalls, locks: new Map(), buffers: new BufferPool(), onError };
  const answering: DispatchContext = {
    programs: new Map([
      [
        nfsProgram,
        {
          number: nfsProgram,
          versions: new Map([
            [2, nfs2(state)],
            [3, nfs3(state)],
          ]),
        },
      ],
      [aclProgram, { number: aclProgram, versions: new Map([[3, nfsAcl3(state)]]) }],
      [
        mountProgram,
        {
          number: mountProgram,
          versions: mountVersions({ exports, handles, observe: (event) => events.push(event), onError }),
        },
      ],
    ]),
    replies: new ReplyCache({ now: () => 0 }),
    fault: (_name, error) => onError(error),
  };
  const exchange = directExchange(answering, loopback);
  return {
    client: new Nfs3Client(exchange),
    client2: new Nfs2Client(exchange),
    exchange,
    exchangeAs: (client, transport) => directExchange(answering, client, transport),
    answering,
    handles,
    root: handles.encode({ owner: environmentOwner, generation: tree.generation, object: tree.root }),
    events,
    faults,
  };
}
