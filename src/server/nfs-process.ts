// Entry point of an NFS process, which owns some nodes' private trees and serves their calls.

import { Socket } from 'node:net';
import { type Ipv4, ipv4Number } from '../base/addresses.ts';
import { systemClock } from '../base/clock.ts';
import { diskReports } from '../base/disk/disk-queue.ts';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { runCooperatively } from '../base/steps.ts';
import { isInsider } from '../config/addresses/insiders.ts';
import { nfsDoneCalls } from '../config/directory.ts';
import { nfsProcessesMax } from '../config/farm.ts';
import { loadTrustPolicies, useFeatures } from '../config/features.ts';
import { indexFarm } from '../config/registry.ts';
import { firstSharedOwner } from '../config/shared.ts';
import { changeServedTree, withRefusal } from '../conflicts/end.ts';
import * as features from '../features/index.ts';
import { Images } from '../image-store/images.ts';
import { applyingChanges } from '../overlays/farm-changes.ts';
import type { FollowedFarm, Published } from '../overlays/live.ts';
import { CompletedCalls } from '../protocols/nfs/completed-calls.ts';
import type { NfsEvent } from '../protocols/nfs/exports.ts';
import { claimedOwner, mountedPath } from '../protocols/nfs/routing.ts';
import { nfsPrograms } from '../protocols/nfs/server.ts';
import { type LockServer, type Locks, startLockServer } from '../protocols/nlm/server.ts';
import { Relay, startRelay } from '../protocols/rpc/process-relay.ts';
import type { CallForwarder } from '../protocols/rpc/program.ts';
import { ReplyCache } from '../protocols/rpc/reply-cache.ts';
import { openAcceptor, type RpcAcceptor, rpcErrorLogger } from '../protocols/rpc/server.ts';
import { handleKey } from '../roots/handle-key.ts';
import { fenceObstacles, openFarmLocks, withLeases } from '../roots/locks.ts';
import { PrivatePlaces } from '../roots/private-places.ts';
import { NodeViews } from '../roots/views.ts';
import { LoadWatch } from './load/load-watch.ts';
import type {
  FromProcess,
  NfsWorkerAnswer,
  NfsWorkerRequest,
  PackedServed,
  Served,
  ToProcess,
} from './nfs-messages.ts';
import { connectionLimits, openTransferBuffers } from './nfs-resources.ts';
import { FullLimits } from './obstacles/full-limits.ts';
import { reportObstacles } from './obstacles/process-obstacles.ts';

function sendToParent(message: FromProcess): void {
  if (process.connected) process.send?.(message);
}

const log: Log = (level, event, fields = {}) => sendToParent({ kind: 'log', level, event, fields });

const load = new LoadWatch();

/** The mounts that wait for `has-root`, by the number of their question. */
const rootQuestions = new Map<number, (hasRoot: boolean) => void>();
let lastRootQuestion = 0;

function askHasRoot(client: Ipv4): Promise<boolean> {
  const { promise, resolve } = Promise.withResolvers<boolean>();
  rootQuestions.set(++lastRootQuestion, resolve);
  sendToParent({ kind: 'ask-root', number: lastRootQuestion, client });
  return promise;
}

/** The latest configuration received from `farm serve`. */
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

/** The process that owns all shared trees and locks: each tree has one owner, and locks span trees. */
const sharedProcess = 0;

interface Running {
  readonly farm: ReceivedFarm;
  readonly images: Images;
  readonly views: NodeViews;
  readonly places: PrivatePlaces;
  /** The lock service; undefined in all processes but one. */
  readonly locks: Locks | undefined;
  readonly lockServers: LockServer[];
  readonly acceptor: RpcAcceptor;
  readonly close: () => Promise<void>;
}

async function start({
  index,
  relays,
  directory,
  key,
  served,
  logins,
}: Extract<ToProcess, { readonly kind: 'start' }>): Promise<Running> {
  useFeatures(Object.values(features));
  await loadTrustPolicies();
  const farm = new ReceivedFarm(directory, served);
  const images = new Images(directory, served.overlay);
  const views = new NodeViews(farm, images, systemClock, log, {
    renderAgain: () => sendToParent({ kind: 'render' }),
    onKeyReader: (node) => sendToParent({ kind: 'key-reader', node }),
    onRevert: (node) => sendToParent({ kind: 'reverted', node }),
    hasRoot: askHasRoot,
  });
  views.setLogins(logins);
  const observe = (event: NfsEvent) =>
    sendToParent({ kind: 'observed', event, begins: event.kind === 'mounted' && views.isBootMount(event.path) });
  const ring = nfsDoneCalls(directory, index);
  const rings = Array.from({ length: nfsProcessesMax }, (_, each) => nfsDoneCalls(directory, each));
  const doneCalls = new CompletedCalls(ring, log, {
    isSynced: served.farm.nfs.syncsCalls === true,
    others: rings.filter((path) => path !== ring),
  });
  const locks = index === sharedProcess ? openFarmLocks(farm, Buffer.from(key), views, log) : undefined;
  const serves = (name: string): boolean => {
    const address = farm.published.byName.get(name)?.address;
    return (address === undefined ? sharedProcess : ipv4Number(address) % relays.length) === index;
  };
  const restart = () => void handleMessage({ kind: 'close' }, undefined).catch(exitWithError);
  const places = new PrivatePlaces({ live: farm, views, serves, restart, log });
  const exports = locks === undefined ? places.guarded() : withLeases(places.guarded(), locks);
  if (index === sharedProcess) void views.shared.syncLeftovers();
  const buffers = openTransferBuffers();
  const { meter } = load;
  load.start(farm, systemClock, log);
  const programs = nfsPrograms({
    exports,
    key: handleKey(Buffer.from(key)),
    doneCalls,
    buffers,
    meter,
    servesAcls: true,
    log,
    observe,
  });
  const others = relays.map((path) => new Relay(path));
  const passOn: CallForwarder = (peer, call, args, message) => {
    if (index === sharedProcess) return undefined;
    const path = mountedPath(call, args);
    const owner = path === undefined ? claimedOwner(call, args) : views.sharedOwner(peer.client, path);
    return owner === undefined || owner < firstSharedOwner ? undefined : others[sharedProcess]?.forward(peer, message);
  };
  const acceptor = openAcceptor({
    name: 'nfs',
    programs,
    privileged: false,
    replies: new ReplyCache(systemClock),
    passOn,
    limits: connectionLimits,
    buffers,
    log,
  });
  const relay = await startRelay(relays[index] ?? '', acceptor.answer, rpcErrorLogger('nfs', log));
  const lockServers: LockServer[] = [];
  const fullLimits = new FullLimits({
    live: farm,
    views,
    places,
    index,
    serves,
    servesShared: index === sharedProcess,
    log,
  });
  const stopReports = reportObstacles(
    directory,
    () => [
      ...places.obstacles(),
      ...fullLimits.update(views.obstacles()),
      ...(locks === undefined ? [] : fenceObstacles(farm, locks)),
    ],
    (obstacles) => sendToParent({ kind: 'obstacles', obstacles }),
    log,
  );
  const close = async () => {
    stopReports();
    places.stop();
    await Promise.all([acceptor.close(), ...lockServers.map((server) => server.close())]);
    await locks?.close();
    relay.refuse();
    for (const other of others) other.close();
    await places.recordReplacements();
    // Private trees have synced all that they have confirmed, and closing them would write into the new directory.
    await (places.isReplaced ? views.shared.close() : views.close());
    await Promise.all([doneCalls.close(), fullLimits.saved]);
    // The socket tells the next server that this process may still write, so it closes last.
    relay.close();
  };
  return { farm, images, views, places, locks, lockServers, acceptor, close };
}

async function handleRequest(
  question: NfsWorkerRequest,
  { farm, views, places, locks, lockServers }: Running,
): Promise<NfsWorkerAnswer> {
  if (question.kind === 'wipe') places.refuseIfReplaced(question.node);
  if (question.kind === 'hold') places.refuseIfReplaced();
  if (question.kind === 'change')
    return withRefusal(() => {
      places.refuseIfReplaced(question.request.node);
      return changeServedTree(views.trees, question.request);
    });
  if (question.kind === 'wipe') {
    await views.trees.wipe(question.node);
    return undefined;
  }
  if (question.kind === 'charge') {
    for (const { uid, bytes } of question.charges) views.shared.charge(question.path, uid, bytes);
    return undefined;
  }
  if (question.kind === 'hold') {
    await views.trees.holdForBackup(question.nodes);
    return undefined;
  }
  if (question.kind === 'logins') {
    views.setLogins(question.logins);
    return undefined;
  }
  if (locks === undefined) throw new Error('this process has no locks');
  // Require a privileged port, or any program on a node could release other programs' locks.
  const server = await startLockServer({
    locks,
    address: question.address,
    privileged: true,
    admits: (client) => isInsider(farm.published.farm, client),
    log,
  });
  lockServers.push(server);
  return { sockets: server.sockets, mappings: server.mappings };
}

async function republish(now: Running, { changes, openmosixMap }: PackedServed): Promise<Running> {
  const { published } = now.farm;
  const before = { farm: published.farm, files: published.overlay };
  const { farm, files } = await runCooperatively(applyingChanges(before, changes));
  const served: Served = { farm, overlay: files, openmosixMap };
  await now.images.prepareOverlay(served.overlay);
  now.farm.publish(served);
  return now;
}

let running: Promise<Running> | undefined;

async function handleMessage(message: ToProcess, socket: unknown): Promise<void> {
  // A connection may be reset while it waits for a reload.
  if (socket instanceof Socket) socket.on('error', () => socket.destroy());
  if (message.kind === 'start') {
    running = start(message);
    await running;
    sendToParent({ kind: 'ready' });
    return;
  }
  if (message.kind === 'disks') {
    // This must not wait for a reload, which may be waiting for a disk.
    sendToParent({ kind: 'disks', reports: diskReports(), bottlenecks: load.bottlenecks });
    return;
  }
  if (message.kind === 'has-root') {
    rootQuestions.get(message.number)?.(message.hasRoot);
    rootQuestions.delete(message.number);
    return;
  }
  if (message.kind === 'published') {
    // Later messages wait for the reload: a connection may come from a new node.
    running = running?.then((now) => republish(now, message.served));
    await running;
    return;
  }
  const now = await running;
  if (message.kind === 'release') now?.locks?.service.release(message.address, message.why);
  else if (message.kind === 'ask' && now !== undefined) {
    const { number, question } = message;
    await handleRequest(question, now).then(
      (answer) => sendToParent({ kind: 'answer', number, answer, error: undefined }),
      (error: unknown) => sendToParent({ kind: 'answer', number, answer: undefined, error: errorMessage(error) }),
    );
  } else if (message.kind === 'connection') {
    if (socket instanceof Socket) now?.acceptor.accept(socket);
  } else {
    await now?.close();
    process.exit(0);
  }
}

function exitWithError(error: unknown): void {
  log('error', 'nfs.fault', { error: error instanceof Error ? error.stack : errorMessage(error) });
  // Flush the log message before exiting. If `farm serve` has ended, that message fails too, and leads here again.
  if (process.connected) process.disconnect?.();
  process.exitCode = 1;
  setImmediate(() => process.exit());
}

process.on('message', (message, socket) => void handleMessage(message as ToProcess, socket).catch(exitWithError));
process.on('uncaughtException', exitWithError);
// Exit with `farm serve`, even if it was killed: its successor needs the private trees.
process.on('disconnect', () => process.exit(1));
// Ignore signals sent to the whole group by a terminal or systemd; `farm serve` coordinates shutdown.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => {});
