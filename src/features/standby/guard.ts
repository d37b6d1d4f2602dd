// Ends `farm serve` when another machine has taken the farm over (src/features/standby/README.md).

import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { inNetwork, parseIpv4 } from '../../base/addresses.ts';
import type { Log } from '../../base/log.ts';
import { loadFarm } from '../../config/config.ts';
import { isServed } from '../../config/edit/control-client.ts';
import { type ServerAddress, serverAddresses } from '../../host/server-addresses.ts';
import type { Guard } from '../../server/feature-server.ts';
import { dropAddresses } from './addresses.ts';
import { NicGuard, probeTicks, tickMs } from './nic-guard.ts';
import { passwordFile, standbyFile, supersededError, supersededFile, type Term, termFile } from './records.ts';

/** After this many ticks the services start even though a NIC is still muted. */
const maxStartTicks = probeTicks + 3;

export class ServerGuard implements Guard {
  /** Rejects with `standby.superseded`, or another error that must end the server. Resolves after `close`. */
  readonly ended: Promise<void>;
  private readonly directory: string;
  private readonly log: Log;
  private addresses: readonly ServerAddress[] = [];
  /** Undefined until the farm has a standby. */
  private nics: readonly NicGuard[] | undefined;
  private higherTerm: number | undefined;
  private readonly closing = new AbortController();
  private readonly settled = Promise.withResolvers<void>();

  /** Resolves at once for a farm without a standby. Throws `standby.superseded`. */
  static async start(directory: string, log: Log): Promise<ServerGuard> {
    const guard = new ServerGuard(directory, log);
    await Promise.race([guard.settled.promise, guard.ended]);
    return guard;
  }

  private constructor(directory: string, log: Log) {
    this.directory = directory;
    this.log = log;
    this.ended = this.run();
    this.ended.catch(() => {}); // the server awaits it once its services have started
  }

  get announcesAddresses(): boolean {
    return termFile(this.directory).exists();
  }

  isMuted(nic: string): boolean {
    return this.addresses.some((server, index) => server.nic === nic && this.nics?.[index]?.isMuted === true);
  }

  async close(): Promise<void> {
    this.closing.abort();
    await this.ended.catch(() => {}); // as above
  }

  private async run(): Promise<void> {
    const { signal } = this.closing;
    try {
      for (let tick = 0; !signal.aborted; tick++) {
        await this.tick(tick === 0);
        if (tick >= maxStartTicks || this.nics?.some(({ isMuted }) => isMuted) !== true) this.settled.resolve();
        await delay(tickMs, undefined, { signal }).catch(() => {}); // aborted
      }
    } finally {
      await Promise.all((this.nics ?? []).map((nic) => nic.close()));
    }
  }

  private async tick(isFirst: boolean): Promise<void> {
    const superseded = supersededFile(this.directory);
    if (this.nics === undefined) {
      // `farm standby init` may run at any time.
      const term = termFile(this.directory).read();
      if (term === undefined) return;
      this.nics = this.guardNics(term);
      // A second server on this machine is about to be refused, and must not disturb the first.
      if (isFirst && !superseded.exists() && !(await isServed(this.directory)))
        await Promise.all(this.nics.map((nic) => nic.mute()));
    }
    if (this.higherTerm !== undefined || superseded.read() !== undefined) {
      await dropAddresses(this.addresses).finally(() => {
        if (this.higherTerm !== undefined) superseded.write({ term: this.higherTerm });
      });
      throw supersededError();
    }
    await Promise.all(this.nics.map((nic) => nic.tick()));
  }

  private guardNics(term: Term): readonly NicGuard[] {
    const { directory, log } = this;
    const farm = loadFarm(directory);
    const key = readFileSync(passwordFile(directory));
    const known = [
      ...(standbyFile(directory).read()?.addresses ?? []).flatMap((text) => parseIpv4(text) ?? []),
      ...farm.networks.flatMap(({ router }) => router ?? []),
      ...farm.nodes.map(({ address }) => address),
    ];
    const onHigherTerm = (higher: number): void => {
      this.higherTerm = higher;
    };
    this.addresses = serverAddresses(farm);
    return this.addresses.map((server) => {
      const neighbours = known.filter((address) => inNetwork(server, address));
      return new NicGuard({ server, term, key, neighbours, onHigherTerm, log });
    });
  }
}
