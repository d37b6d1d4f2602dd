// Runs what only nodes may use: NFS, and the features' services beside it. The trust policy chooses their addresses, so
// they can stop and start again while the server runs.

import type { Ipv4 } from '../base/addresses.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import type { Service } from '../base/service.ts';
import { type DiskActivity, noDiskActivity } from '../config/disks/activity.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import type { Logins } from '../config/node-trust.ts';
import { firstSharedOwner } from '../config/shared.ts';
import { trustOf } from '../config/trust.ts';
import { changeClosedTree, type TreeOutcome, type TreeRequest, withRefusal } from '../conflicts/end.ts';
import { Images } from '../image-store/images.ts';
import type { NfsEvent } from '../protocols/nfs/exports.ts';
import { removePrivate } from '../roots/private-directories.ts';
import type { Charge } from './nfs-messages.ts';
import { holdTrees, NfsProcesses, type NfsProcessesOptions, nfsProcessCount } from './nfs-processes.ts';

export interface NodeServicesOptions
  extends Pick<NfsProcessesOptions, 'live' | 'admits' | 'hasRoot' | 'onRevert' | 'log' | 'clock'> {
  readonly servesNfs: boolean;
  readonly logins: () => Logins | undefined;
  /** Receives the NFS events of nodes' roots. */
  readonly onRootEvent: (event: NfsEvent, begins: boolean) => void;
  /** Returns the starters of the features' services. */
  readonly others: () => readonly ((addresses: readonly Ipv4[]) => Promise<Service | undefined>)[];
}

export class NodeServices {
  private readonly options: NodeServicesOptions;
  private readonly started: Service[] = [];
  /** Changes of private trees without NFS, for which its start waits: a journal allows one writer. */
  private readonly closedTrees = new SerialQueue();
  private nfs: Promise<NfsProcesses> | undefined;
  /** The value of `nfs`, once it has resolved. */
  private runningNfs: NfsProcesses | undefined;

  constructor(options: NodeServicesOptions) {
    this.options = options;
  }

  get sockets(): readonly string[] {
    return this.started.flatMap(({ sockets }) => sockets);
  }

  get obstacles(): readonly Obstacle[] {
    return this.runningNfs?.obstacles ?? [];
  }

  /** Starts all services or none. */
  async start(): Promise<void> {
    const { live, servesNfs, others } = this.options;
    const { farm } = live.published;
    const direct = farm.networks.filter(({ link }) => link.kind === 'direct');
    const addresses = [...new Set(direct.map((network) => trustOf(farm).serverAddress(network)))];
    try {
      if (servesNfs) for (const address of addresses) this.started.push(await (await this.processes()).serve(address));
      for (const start of others()) {
        const service = await start(addresses);
        if (service !== undefined) this.started.push(service);
      }
    } catch (error) {
      await this.stop();
      throw error;
    }
  }

  async stop(): Promise<void> {
    await Promise.all(this.started.splice(0).map((service) => service.close()));
    await (await this.nfs?.catch(() => undefined))?.close();
    this.nfs = undefined;
    this.runningNfs = undefined;
  }

  /** Releases the locks of a node that boots, and so has forgotten them. */
  release(address: Ipv4): void {
    this.nfs?.then(
      (processes) => processes.release(address, 'it boots'),
      () => {}, // whoever started the processes reports the error
    );
  }

  /** Removes all files that a node has written. If NFS is not running, none are open and they can be deleted directly. */
  async wipe(node: string): Promise<void> {
    // biome-ignore lint/plugin/recursiveDeletion: it is a private tree that a command has named, and is renamed first
    if (this.nfs === undefined) removePrivate(this.options.live.directory, node);
    else await (await this.nfs).wipe(node);
  }

  /** Carries out `farm private revert` or `keep`. If NFS is not running, this process opens the tree. */
  async changeTree(request: TreeRequest): Promise<TreeOutcome> {
    if (this.nfs !== undefined) return (await this.nfs).changeTree(request);
    const { live, clock } = this.options;
    const { farm, overlay } = live.published;
    const context = { farm, images: new Images(live.directory, overlay), clock };
    return this.closedTrees.run(() => withRefusal(() => changeClosedTree(context, request)));
  }

  /** Freezes all private trees while they are copied. Throws `nfs.process`. */
  hold(): Promise<void> {
    return holdTrees(this.options.live.directory, this.nfs);
  }

  /** Adds to users' usage of /home. Throws `nfs.process`. */
  async charge(charges: readonly Charge[]): Promise<void> {
    await (await this.nfs)?.charge(charges);
  }

  async setLogins(logins: Logins): Promise<void> {
    await (await this.nfs)?.setLogins(logins);
  }

  /** Does not wait for processes that are starting, since a stalled disk may hold them up. */
  async diskActivity(): Promise<DiskActivity> {
    const started = await Promise.race([this.nfs, undefined]).catch(() => undefined);
    return started?.diskActivity() ?? noDiskActivity;
  }

  private processes(): Promise<NfsProcesses> {
    const { live, logins, onRootEvent, admits, hasRoot, onRevert, log, clock } = this.options;
    const observe = (event: NfsEvent, begins: boolean): void => {
      if (hasRoot(event.client)) return;
      // If another server answers DHCP, the mount is the first sign of a boot.
      if (begins) this.release(event.client);
      // Mounting a shared path is not a boot stage.
      if (event.kind !== 'mounted' || event.owner < firstSharedOwner) onRootEvent(event, begins);
    };
    const count = nfsProcessCount(live.published.farm);
    this.nfs ??= this.closedTrees.run(async () => {
      this.runningNfs = await NfsProcesses.start({
        live,
        count,
        logins: logins(),
        observe,
        admits,
        hasRoot,
        onRevert,
        log,
        clock,
      });
      return this.runningNfs;
    });
    return this.nfs;
  }
}
