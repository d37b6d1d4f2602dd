import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { CallLoads } from '../base/disk/waiting-call.ts';
import type { Log } from '../base/log.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import { type Node, nfsdPaths, tagClient } from '../config/farm.ts';
import type { CallerChecks, Logins } from '../config/node-trust.ts';
import { findShared, firstSharedOwner, type SharedPath } from '../config/shared.ts';
import { mountable, trustOf } from '../config/trust.ts';
import type { Images, ImageVersion } from '../image-store/images.ts';
import type { FollowedFarm, Published } from '../overlays/live.ts';
import { acceptsSourcePort } from '../protocols/nfs/access.ts';
import type { ExportView, NfsExports, ServedTree } from '../protocols/nfs/exports.ts';
import type { Tree } from '../vfs/tree.ts';
import { OpenViews, type TreeCalls } from './open-views.ts';
import { SharedTrees } from './shared-trees.ts';

/** The calls from an NFS process to `farm serve`. */
export interface ServerCalls extends TreeCalls {
  /** Asks whether the node with this address runs, so that its mounts are no boots. */
  readonly hasRoot: (client: Ipv4) => Promise<boolean>;
}

/** Without a server, no node is known to run. */
const noServer: ServerCalls = {
  renderAgain: () => {},
  onKeyReader: () => {},
  onRevert: () => {},
  hasRoot: async () => false,
};

export class NodeViews implements NfsExports {
  readonly trees: OpenViews;
  readonly shared: SharedTrees;
  private readonly live: FollowedFarm;
  private readonly images: Images;
  private readonly server: ServerCalls;
  private readonly rootAnswers = new CallLoads<boolean>();
  private logins: Logins = new Map();
  /** The checks of which users a node may act as; undefined if it may act as any. */
  private callerChecks: CallerChecks | undefined;

  constructor(live: FollowedFarm, images: Images, clock: Clock, log: Log, server: ServerCalls = noServer) {
    this.live = live;
    this.images = images;
    this.server = server;
    this.shared = new SharedTrees(live.directory, clock, log, () => live.published.farm);
    this.trees = new OpenViews(live, images, clock, log, server);
    this.rebuildCallerChecks();
    live.onPublish((published) => this.followPublishedFarm(published));
  }

  /**
   * Resolves a mount path. `/` is the root as last booted. `/debian-13/4f2a90cc1b7e` starts a boot of that version,
   * carrying private files over; a running node gets only the version that it runs, and nothing changes. `/home` is a
   * shared tree. Longer paths name subdirectories.
   */
  readonly mount = (client: Ipv4, path: string, port: number): ExportView | undefined => {
    const node = this.live.published.byAddress.get(client);
    if (node === undefined) return undefined;
    const [name = '', version = '', ...rest] = path.split('/').filter((part) => part !== '');
    const named = this.trees.hasVersion(`${name}/${version}`) ? `${name}/${version}` : undefined;
    const { farm } = this.live.published;
    const common = named === undefined ? findShared(mountable(node.profile, farm), path) : undefined;
    // nfsd serves this path. The directory of that name in the node's root must not pass for it.
    if (named === undefined && common === undefined && findShared(node.profile.shared, path)) return undefined;
    // Check access first: opening the view could switch a running node's version.
    if (!acceptsSourcePort(common?.shared.access ?? node.profile.rootAccess, port)) return undefined;
    if (common !== undefined) {
      const { owner, access } = common.shared;
      // MOUNT checks no permissions, so a subdirectory would be a way past a closed home.
      if (this.callerChecks !== undefined && common.within !== '') return undefined;
      return { owner, tree: this.sharedTree(node, common.shared), access, within: common.within };
    }
    const within = named === undefined ? path : rest.join('/');
    return this.mountRoot(node, named, within);
  };

  /** `named` is the version in the mount's path, if it has one. */
  private mountRoot(node: Node, named: ImageVersion | undefined, within: string): ExportView | undefined {
    const isRunning = named !== undefined && this.rootAnswers.get(node.name, () => this.server.hasRoot(node.address));
    this.trees.requireIdle(node);
    if (isRunning && named !== (this.trees.lastVersion(node) ?? named)) return undefined;
    const wanted = named ?? this.trees.lastVersion(node) ?? this.images.current(node.profile.image);
    const isBoot = named !== undefined && within === '' && !isRunning;
    const view = wanted === undefined ? undefined : this.trees.viewOrWait(node, wanted, isBoot);
    if (view === undefined) return undefined;
    if (isBoot) this.trees.settleOrWait(node);
    if (this.callerChecks !== undefined && /[^/]/.test(within)) return undefined;
    return { owner: node.id, tree: view.tree, access: node.profile.rootAccess, within };
  }

  readonly view = (owner: number, generation: number, client: Ipv4): ServedTree | undefined => {
    const node = this.live.published.byAddress.get(client);
    if (node === undefined) return undefined;
    if (owner >= firstSharedOwner) return this.sharedView(node, owner);
    if (node.id !== owner) return undefined;
    this.trees.requireIdle(node);
    const version = this.trees.lastVersion(node);
    const tree = version === undefined ? undefined : this.trees.viewOrWait(node, version)?.tree;
    if (tree?.generation !== generation) return undefined;
    const access = node.profile.rootAccess;
    return { tree, access, checkCaller: this.callerChecks?.of(node.name, undefined, access) };
  };

  readonly paths = (client: Ipv4): readonly string[] => {
    const node = this.live.published.byAddress.get(client);
    if (node === undefined) return [];
    const paths = node.profile.shared.map(({ path }) => path);
    return ['/', ...paths.filter((path) => !nfsdPaths(this.live.published.farm).includes(path))];
  };

  /**
   * Returns the file handle owner of the shared tree that `client` mounts at `path`; undefined if it is not a shared
   * path.
   */
  sharedOwner(client: Ipv4, path: string): number | undefined {
    const node = this.live.published.byAddress.get(client);
    const [name = '', version = ''] = path.split('/').filter((part) => part !== '');
    const found = node && findShared(mountable(node.profile, this.live.published.farm), path);
    return found === undefined || this.images.base(`${name}/${version}`) !== undefined ? undefined : found.shared.owner;
  }

  /** Returns true if `path` names an image version. */
  isBootMount(path: string): boolean {
    return this.images.base(path.replace(/^\/|\/$/g, '')) !== undefined;
  }

  private sharedView(node: Node, owner: number): ServedTree | undefined {
    const shared = mountable(node.profile, this.live.published.farm).find((each) => each.owner === owner);
    if (shared === undefined) return undefined;
    const { path, access } = shared;
    const tree = this.sharedTree(node, shared);
    const checkCaller = this.callerChecks?.of(node.name, path, access);
    return { tree, access, checkCaller, requireInPlace: this.shared.placeCheck(path) };
  }

  setLogins(logins: Logins): void {
    this.logins = logins;
    this.callerChecks?.setLogins(logins);
  }

  private rebuildCallerChecks(): void {
    const { farm } = this.live.published;
    this.callerChecks = trustOf(farm).callerChecks(farm, this.logins);
  }

  private sharedTree(node: Node, shared: SharedPath): Tree {
    this.trees.abandonCallIfClosed();
    const client = () => tagClient(this.live.published.farm, node);
    return this.shared.view(shared, () => this.trees.baseOf(node), client, node.address);
  }

  private followPublishedFarm(published: Published): void {
    this.rebuildCallerChecks();
    this.images.replaceOverlay(published.overlay);
    this.trees.followPublishedFarm();
    this.shared.keep(
      new Set(published.farm.profiles.flatMap((profile) => mountable(profile, published.farm).map(({ path }) => path))),
    );
  }

  obstacles(): readonly Obstacle[] {
    return [...this.shared.obstacles(), ...this.trees.obstacles()];
  }

  async close(): Promise<void> {
    await this.trees.finishWork();
    await Promise.all([this.shared.close(), this.trees.close()]);
  }
}
