// Hands out boot files, notes the stage that a machine has reached, and uses up boot actions that were for one boot.
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { takesNoMenu } from '../boot/plan.ts';
import type { DhcpExchange } from '../dhcp/exchange.ts';
import type { Node } from '../farm/config/farm.ts';
import type { BootActions } from '../farm/machines/action-store.ts';
import { seesDhcpOf } from '../farm/machines/overlay-access.ts';
import type { Sightings } from '../farm/machines/sightings.ts';
import type { LiveFarm } from '../farm/published/live.ts';
import type { BootFileBody, BootFiles } from './boot-files.ts';

/** Returns the file of `path`, which has no leading slash; undefined if there is none for this client. */
export type HandOut = (path: string, client: Ipv4) => Promise<BootFileBody | undefined>;

export interface HandOutParts {
  readonly files: BootFiles;
  readonly actions: BootActions;
  readonly sightings: Sightings;
  readonly live: LiveFarm;
  readonly clock: Clock;
}

export function handOut({ files, actions, sightings, live, clock }: HandOutParts): HandOut {
  /** Returns true if the node itself asks: from its own address, or from any address if another server gives those. A person who looks at a menu uses no action up. */
  const isOwn = ({ name, network }: Node, client: Ipv4): boolean => {
    const { byAddress, farm } = live.published;
    const asker = byAddress.get(client);
    if (asker !== undefined) return asker.name === name;
    return network.dhcp !== 'full' && farm.networks.every(({ server }) => server !== client);
  };

  return async (path, client) => {
    const found = files.find(path, client);
    if (found === undefined) return undefined;
    const { menuOf } = found;
    if (menuOf === undefined || !isOwn(menuOf, client)) {
      sightings.fetched(client, found.stage, found.detail);
      return found.body;
    }
    // A boot would have begun with DHCP. Should this be a loader all the same, it must not get an action that stays pending.
    if (seesDhcpOf(menuOf) && sightings.sessions.isRunning(menuOf)) return files.find(path, client, actions.standing(menuOf.name) ?? menuOf.profile.boot)?.body;
    // The disk says that the action is used up before the menu goes out: after a crash in between, the machine loses its action, and never gets it twice.
    const action = await actions.menu(menuOf.name, clock.now());
    const menu = files.find(path, client, action ?? menuOf.profile.boot) ?? found;
    sightings.fetched(menuOf.address, menu.stage, menu.detail);
    return menu.body;
  };
}

/** Milliseconds within which a ROM asks again that found no disk to boot from. A reboot of a system takes longer. */
const repeatWindow = 60_000;

/**
 * Returns a function that notes the effect of each DHCP answer on one-shot actions. `begins` is true for the first message of a boot. A ROM that takes no menu gets the order
 * to boot from the disk with its address, and fetches no file.
 */
export function noteAnswers(actions: BootActions, clock: Clock): (exchange: DhcpExchange, begins: boolean) => void {
  /** Time at which the ROM of a node was last sent to its disk, by the node's name. */
  const sentToDisk = new Map<string, number>();
  return ({ event, client, host }, begins) => {
    const node = host?.name;
    if (node === undefined) return;
    const now = clock.now();
    const toDisk = takesNoMenu(client) && actions.current(node, now) === 'local';
    const isRepeat = toDisk && Math.abs(now - (sentToDisk.get(node) ?? -Infinity)) < repeatWindow;
    if (begins && !isRepeat) actions.note(node, 'began', now);
    if (!toDisk || (event !== 'dhcp.ack' && event !== 'bootp.reply')) return;
    sentToDisk.set(node, now);
    void actions.menu(node, now);
  };
}
