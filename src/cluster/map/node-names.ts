// Finds the node that a person means by a host name or an address.

export interface NamedNode {
  readonly id: number;
  /** The first name of the node in /etc/hosts, which may have a domain. */
  readonly name: string;
  readonly address: string;
}

/** Takes names in any letters, and without their domain if only one node has that name. */
export function nodeNamed<Node extends NamedNode>(nodes: readonly Node[], which: string): Node | undefined {
  const wanted = which.toLowerCase();
  const exact = nodes.find(({ address, name }) => wanted === address || wanted === name.toLowerCase());
  // A node without a name is called by its address, whose first number is no name.
  const short = nodes.filter(({ name, address }) => name !== address && name.toLowerCase().split('.')[0] === wanted);
  return exact ?? (short.length === 1 ? short[0] : undefined);
}
