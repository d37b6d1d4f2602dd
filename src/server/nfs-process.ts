// Entry point of an NFS process, which alone has the private trees of some nodes, and answers their NFS calls.
import { Socket } from 'node:net';
import { deserialize } from 'node:v8';
import { systemClock } from '../base/clock.ts';
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { inTurns } from '../base/steps.ts';
import { nfsDoneCalls } from '../farm/config/directory.ts';
import { indexFarm } from '../farm/config/registry.ts';
import { firstSharedOwner } from '../farm/config/shared.ts';
import { Images } from '../farm/images/images.ts';
import type { FollowedFarm, Published } from '../farm/published/live.ts';
import { unpackingList } from '../farm/published/packed-list.ts';
import { handleKey } from '../farm/published/values.ts';
import { openFarmLocks } from '../farm/roots/locks.ts';
import { NodeViews } from '../farm/roots/views.ts';
import { DoneCalls } from '../nfs/done-calls.ts';
import type { NfsEvent } from '../nfs/exports.ts';
import { claimedOwner, mountedPath } from '../nfs/routing.ts';
import { nfsPrograms } from '../nfs/server.ts';
import { type LockServer, type Locks, startLockServer } from '../nlm/server.ts';
import { Relay, startRelay } from '../rpc/process-relay.ts';
import type { PassOn } from '../rpc/program.ts';
import { ReplyCache } from '../rpc/reply-cache.ts';
import { openAcceptor, type RpcAcceptor, rpcFault } from '../rpc/server.ts';
import type { Answer, FromProcess, PackedServed, Question, Served, ToProcess } from './nfs-messages.ts';

function tell(message: FromProcess): void {
  if (process.connected) process.send?.(message);
}

const log: Log = (level, event, fields = {}) => tell({ kind: 'log', level, event, fields });

/** The farm, as `farm serve` published it last. */
class ReceivedFarm implements FollowedFarm {
  readonly directory: string;
  published: Published;
  private readonly listeners: ((published: Published) => void)[] = [];

  constructor(directory: string, served: Served) {
    this.directory = directory;
    this.published = { ...served, ...indexFarm(served.farm) };
  }

  onPublish(listener: (published: Published) => void): void {
    this.listeners.push(listener);
  }

  publish(served: Served): void {
    this.published = { ...served, ...indexFarm(served.farm) };
    for (const listener of this.listeners) listener(this.published);
  }
}

/** Index of the process that has all shared trees and locks. One tree has one process, and locks are on files of all trees. */
const sharedProcess = 0;

interface Running {
  readonly farm: ReceivedFarm;
  readonly images: Images;
  readonly views: NodeViews;
  /** The lock service; undefined in all processes but one. */
  readonly locks: Locks | undefined;
  readonly lockServers: LockServer[];
  readonly acceptor: RpcAcceptor;
  readonly close: () => Promise<void>;
}

async function start({ index, relays, directory, key, served }: Extract<ToProcess, { readonly kind: 'start' }>): Promise<Running> {
  const farm = new ReceivedFarm(directory, served);
  const images = new Images(directory, served.overlay);
  const views = new NodeViews(farm, images, systemClock, log);
  const observe = (event: NfsEvent) => tell({ kind: 'observed', event, begins: event.kind === 'mounted' && views.begins(event.path) });
  const doneCalls = new DoneCalls(nfsDoneCalls(directory, index), log);
  const programs = nfsPrograms({ exports: views, key: handleKey(Buffer.from(key)), doneCalls, log, observe });
  const others = relays.map((path) => new Relay(path));
  const passOn: PassOn = (peer, call, args, message) => {
    if (index === sharedProcess) return undefined;
    const path = mountedPath(call, args);
    const owner = path === undefined ? claimedOwner(call, args) : views.sharedOwner(peer.client, path);
    return owner === undefined || owner < firstSharedOwner ? undefined : others[sharedProcess]?.forward(peer, message);
  };
  const acceptor = openAcceptor({ name: 'nfs', programs, privileged: false, replies: new ReplyCache(systemClock), passOn, log });
  const relay = await startRelay(relays[index] ?? '', acceptor.answer, rpcFault('nfs', log));
  const locks = index === sharedProcess ? openFarmLocks(farm, Buffer.from(key), views, log) : undefined;
  const lockServers: LockServer[] = [];
  const close = async () => {
    await Promise.all([acceptor.close(), ...lockServers.map((server) => server.close())]);
    await locks?.close();
    relay.close();
    for (const other of others) other.close();
    await views.close();
    doneCalls.close();
  };
  return { farm, images, views, locks, lockServers, acceptor, close };
}

async function answerTo(question: Question, { views, locks, lockServers }: Running): Promise<Answer | undefined> {
  if (question.kind === 'wipe') {
    await views.wipe(question.node);
    return undefined;
  }
  if (question.kind === 'hold') {
    views.hold(question.nodes);
    return undefined;
  }
  if (locks === undefined) throw new Error('this process has no locks');
  // Calls have to come from a privileged port: else any program on a node could free the locks of all other programs there.
  const server = await startLockServer({ locks, address: question.address, privileged: true, log });
  lockServers.push(server);
  return { sockets: server.sockets, mappings: server.mappings };
}

async function republish(now: Running, { overlay, rest }: PackedServed): Promise<Running> {
  const served: Served = { ...deserialize(rest), overlay: await inTurns(unpackingList(overlay)) };
  await now.images.prepareOverlay(served.overlay);
  now.farm.publish(served);
  return now;
}

let running: Promise<Running> | undefined;

async function take(message: ToProcess, socket: unknown): Promise<void> {
  if (message.kind === 'start') {
    running = start(message);
    await running;
    tell({ kind: 'ready' });
    return;
  }
  if (message.kind === 'published') {
    // Later messages wait for the new farm: a connection may come from a node that only this farm has.
    running = running?.then((now) => republish(now, message.served));
    await running;
    return;
  }
  const now = await running;
  if (message.kind === 'release') now?.locks?.service.release(message.address, message.why);
  else if (message.kind === 'ask' && now !== undefined) {
    const { number, question } = message;
    await answerTo(question, now).then(
      (answer) => tell({ kind: 'answer', number, answer, error: undefined }),
      (error: unknown) => tell({ kind: 'answer', number, answer: undefined, error: sentence(error) }),
    );
  } else if (message.kind === 'connection') {
    if (socket instanceof Socket) now?.acceptor.accept(socket);
  } else {
    await now?.close();
    process.exit(0);
  }
}

function end(error: unknown): void {
  log('error', 'nfs.fault', { error: error instanceof Error ? error.stack : sentence(error) });
  // The process ends only after the channel to `farm serve` has sent the log line.
  process.disconnect();
  process.exitCode = 1;
  setImmediate(() => process.exit());
}

process.on('message', (message, socket) => void take(message as ToProcess, socket).catch(end));
process.on('uncaughtException', end);
// The process ends when `farm serve` is gone, which may have been killed: the next `farm serve` needs the private trees.
process.on('disconnect', () => process.exit(1));
// Signals are ignored: a terminal and systemd send them to the whole group, and `farm serve` tells this process when to end.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => {});
