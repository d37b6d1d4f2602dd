// Lets what the server has stored under a node's name follow a rename. Pure.
//
// A rename may be an edit by hand, or happen while no server runs. So each record also has its node's identity, such as
// the MAC address, and a name that now belongs to that identity is the new one.
import { identityTexts, type Node } from '../../config/farm.ts';

/** The identities of nodes, by the names under which a record knows them. */
export type Identities = Readonly<Record<string, string>>;

/** A node that farm.yaml gives no identifier is known by its address. */
export function identityOf(node: Node): string {
  return identityTexts(node)[0] ?? node.address;
}

export function identitiesOf(nodes: readonly Node[]): Identities {
  return Object.fromEntries(nodes.map((node) => [node.name, identityOf(node)]));
}

/**
 * Returns a function that gives today's name for a stored one. A name whose machine is unknown stays, since the node may
 * have got a new NIC, or be missing from farm.yaml by mistake. It gives undefined if a renamed node has taken that name.
 */
export function followRenames(stored: Identities, present: Identities): (name: string) => string | undefined {
  const presentNames = new Map(Object.entries(present).map(([name, identity]) => [identity, name]));
  const newNames = new Map<string, string>();
  for (const [name, identity] of Object.entries(stored)) {
    const newName = presentNames.get(identity);
    if (newName !== undefined) newNames.set(name, newName);
  }
  const taken = new Set(newNames.values());
  return (name) => newNames.get(name) ?? (taken.has(name) ? undefined : name);
}
