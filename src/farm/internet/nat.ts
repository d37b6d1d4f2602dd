// Keeps farm's nftables table and the forwarding of its interfaces in place. It never sets net.ipv4.ip_forward, which
// would make the server a router between all of its networks.
import { FarmError } from '../../base/errors.ts';
import { ProgramError, run } from '../../base/processes.ts';
import type { Network } from '../config/farm.ts';
import { isForwarding, rightsHint, setForwarding, uplinksOf } from './forwarding.ts';
import { openedIn, removalText, rulesetText } from './ruleset.ts';

export class Nat {
  private readonly table: string;
  /** Undefined until the table of an earlier server has been looked for. */
  private opened: readonly string[] | undefined;
  /** The table as it was written, and as nft listed it then. */
  private applied: { readonly text: string; readonly listing: string | undefined } | undefined;

  constructor(table: string) {
    this.table = table;
  }

  /** Returns the uplinks if the table had to be written. Throws `program.missing` and `internet.*`. */
  async ensure(networks: readonly Network[]): Promise<readonly string[] | undefined> {
    const listing = await listTable(this.table);
    const uplinks = uplinksOf(networks);
    const wanted = [...networks.map(({ link }) => link.interface), ...uplinks];
    const before = this.ownInterfaces(listing);
    for (const nic of before) if (!wanted.includes(nic)) setForwarding(nic, false);
    const opened = wanted.filter((nic) => before.includes(nic) || isForwarding(nic) === false);
    const text = rulesetText(this.table, { networks, uplinks, opened });
    const isCurrent = text === this.applied?.text && listing === this.applied.listing;
    if (!isCurrent) {
      await applyRuleset(text);
      this.applied = { text, listing: await listTable(this.table) };
    }
    this.opened = opened;
    for (const nic of wanted) setForwarding(nic, true);
    return isCurrent ? undefined : uplinks;
  }

  /** Undoes `ensure`. Throws as it does. */
  async remove(): Promise<void> {
    if (this.applied === undefined) return;
    for (const nic of this.ownInterfaces(undefined)) setForwarding(nic, false);
    await applyRuleset(removalText(this.table));
    this.opened = undefined;
    this.applied = undefined;
  }

  /** Once another program has set net.ipv4.ip_forward, as Docker and libvirt do, forwarding is no longer farm's. */
  private ownInterfaces(listing: string | undefined): readonly string[] {
    return isForwarding('all') === true ? [] : (this.opened ?? openedIn(listing ?? ''));
  }
}

/** Returns undefined if there is no such table, or this user may not see it. */
export async function listTable(table: string): Promise<string | undefined> {
  try {
    return (await run('nft', ['list', 'table', 'ip', table])).toString();
  } catch (error) {
    if (error instanceof ProgramError) return undefined;
    throw error;
  }
}

async function applyRuleset(text: string): Promise<void> {
  try {
    // As an argument: nft reads standard input by opening /dev/stdin, which fails for the socket that Node.js passes.
    await run('nft', [text]);
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    throw new FarmError('internet.nftables', error.message, rightsHint, error);
  }
}
