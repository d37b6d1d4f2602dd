// Tracks which NIC last held each node's address.
import type { Ipv4, Mac } from '../../base/addresses.ts';
import { macsOf, type Node } from '../config/farm.ts';
import type { SeenMachine } from './observed.ts';

export class LastNics {
  private readonly macs = new Map<Ipv4, Mac>();

  /** Initializes from earlier observations. */
  constructor(machines: readonly SeenMachine[]) {
    const byAge = [...machines].sort((a, b) => a.lastSeen - b.lastSeen);
    for (const { mac, address } of byAge) if (address !== undefined) this.macs.set(address, mac);
  }

  note(address: Ipv4, mac: Mac): void {
    this.macs.set(address, mac);
  }

  /** Returns the active NIC of a multi-NIC node, if known. */
  inUse(node: Node): Mac | undefined {
    const last = this.macs.get(node.address);
    return node.otherMacs !== undefined && last !== undefined && macsOf(node).includes(last) ? last : undefined;
  }

  /** Returns the MAC address under which a node is tracked, even if farm.yaml has none. */
  of(node: Node): Mac | undefined {
    return this.inUse(node) ?? node.mac ?? this.macs.get(node.address);
  }
}
