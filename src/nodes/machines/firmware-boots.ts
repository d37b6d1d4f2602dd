// Follows a UEFI firmware that gets no boot file on its way to the disk, so that a one-shot `local` lasts one boot.
//
// Such a firmware fetches no menu, and accepts no offer. It repeats its DISCOVER, and then tries its other boot options:
// HTTP after PXE, and each further NIC, with minutes of IPv6 in between. All of that is one boot. The next begins when
// an option that has had its turn asks again.
import type { Mac } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { type BootAction, isUefiBoot } from '../../boot/plan.ts';
import { bootAttemptTimeoutMs } from '../../config/actions.ts';
import type { Node } from '../../config/farm.ts';
import type { DhcpExchange } from '../../protocols/dhcp/exchange.ts';
import type { BootClient } from '../../protocols/dhcp/pxe.ts';
import type { BootActions } from './action-store.ts';

/** A ROM waits at most 32 s before it repeats a request (PXE 2.1). */
const maxPauseMs = 45_000;

/** Ends the turn of a firmware that has no disk, and so asks forever. */
const maxTurnMs = 180_000;

/** The times of a boot option's first and last request. */
interface Turn {
  readonly first: number;
  readonly last: number;
}

export class FirmwareBoots {
  /** The boot options that each node has tried in this boot. */
  private readonly turns = new Map<string, Map<string, Turn>>();
  /** The nodes whose boot began before this server did, so that some of their turns are unknown. */
  private readonly resumed = new Set<string>();
  private readonly actions: BootActions;
  private readonly clock: Clock;

  constructor(actions: BootActions, clock: Clock) {
    this.actions = actions;
    this.clock = clock;
  }

  /** Returns the action of the boot that a DHCP request belongs to; undefined unless it comes from UEFI. */
  actionFor(node: Node, client: BootClient, mac: Mac | undefined): BootAction | undefined {
    if (!isUefiBoot(client)) return undefined;
    if (this.isSameBoot(node, bootOption(client, mac))) return 'local';
    const { once, standing } = this.actions.requested(node.name);
    return once ?? standing ?? node.profile.boot;
  }

  /** Records a DHCP exchange. Returns true if it has sent the firmware on to its next boot option. */
  note(node: Node, { event, reason, client, mac }: DhcpExchange): boolean {
    const { name } = node;
    const now = this.clock.now();
    const isOwnSystem = client.loader === 'none';
    if (isOwnSystem && this.turns.delete(name) && this.servedAt(node) !== undefined)
      this.actions.note(name, 'running', now);
    if (node.profile.localBoot === 'loader' || this.actionFor(node, client, mac) !== 'local') return false;
    const option = bootOption(client, mac);
    const isSameBoot = this.isSameBoot(node, option);
    if (event !== 'dhcp.offer' && event !== 'dhcp.ack' && reason !== 'no-boot-file') return isSameBoot;
    if (!isSameBoot) {
      this.turns.delete(name);
      this.actions.note(name, 'began', now);
      this.resumed.delete(name);
    } else if (!this.turns.has(name)) this.resumed.add(name);
    const turns = this.turns.get(name) ?? new Map<string, Turn>();
    this.turns.set(name, turns.set(option, { first: turns.get(option)?.first ?? now, last: now }));
    void this.actions.menu(name, now);
    return true;
  }

  private isSameBoot(node: Node, option: string): boolean {
    const seen = this.servedAt(node);
    const now = this.clock.now();
    if (seen === undefined || node.profile.localBoot === 'loader' || now - seen > bootAttemptTimeoutMs) return false;
    const turns = this.turns.get(node.name);
    // After a restart of the server, only the journal's time is known.
    if (turns === undefined) return now - seen < maxPauseMs;
    const turn = turns.get(option);
    if (turn !== undefined) return now - turn.last < maxPauseMs && now - turn.first < maxTurnMs;
    return !this.resumed.has(node.name) || turns.values().some(({ last }) => now - last < maxPauseMs);
  }

  /** Returns when the journal last recorded a one-shot `local` as served; undefined if none is under way. */
  private servedAt({ name }: Node): number | undefined {
    const { attempt } = this.actions.requested(name);
    return attempt?.action === 'local' ? attempt.seen : undefined;
  }
}

function bootOption({ loader, http }: BootClient, mac: Mac | undefined): string {
  return `${mac} ${http ? 'http' : loader}`;
}
