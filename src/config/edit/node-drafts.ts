// Tries changes to single nodes. Validating the whole farm for each would take quadratic time.
import { parseDocument } from 'yaml';
import type { ZodError } from 'zod';
import { describeZodIssue } from '../../base/validation-errors.ts';
import { plainValue } from '../../base/yaml/value.ts';
import { deviceErrors } from '../devices/device-errors.ts';
import { interfaceAddress } from '../devices/interfaces.ts';
import type { Farm, Node } from '../farm.ts';
import { featureSettings } from '../features.ts';
import { profileFor } from '../inherit.ts';
import { bootSchema } from '../inherited-keys.ts';
import { type FarmConfig, farmSchemas } from '../schema.ts';
import { keepVarsSpelling } from '../vars.ts';
import type { NodeChange } from './nodes-text.ts';

/** A node and its entry in farm.yaml, with the changes accepted so far. */
export interface Draft {
  readonly original: NodeChange;
  written: NodeChange;
  node: Node;
}

export class NodeDrafts {
  readonly all: readonly Draft[];
  private readonly farm: Farm;
  private readonly config: FarmConfig;
  /** The name of the node that has each address. */
  private readonly holders: Map<string, string>;

  /** `text` is the farm.yaml of `farm`. */
  constructor(farm: Farm, text: string) {
    const document = parseDocument(text, { uniqueKeys: false });
    keepVarsSpelling(document);
    const data = plainValue(document);
    this.farm = farm;
    this.config = farmSchemas().farm.parse(data);
    this.holders = new Map(farm.nodes.flatMap((node) => addressesOf(node).map((address) => [address, node.name])));
    this.all = farm.nodes.map((node) => {
      const written: NodeChange = Object(data).nodes[node.name];
      return { original: written, written, node };
    });
  }

  /** Sets a key of a node, or returns the reason why the farm would then be invalid. */
  set(draft: Draft, key: string, value: unknown): string | undefined {
    const { name, profile } = draft.node;
    const written = { ...draft.written, [key]: value };
    const bootValues = Object.entries(written).filter(([each]) => each in bootSchema.shape);
    const parsed = bootSchema.safeParse(Object.fromEntries(bootValues), { error: describeZodIssue });
    if (!parsed.success) return schemaReason(parsed.error);
    const node = { ...draft.node, profile: profileFor(name, parsed.data, profile, this.config.profiles) };
    const reason = this.addressError(node) ?? this.newError(draft.node, node);
    if (reason !== undefined) return reason;
    for (const address of addressesOf(draft.node)) this.holders.delete(address);
    for (const address of addressesOf(node)) this.holders.set(address, name);
    draft.written = written;
    draft.node = node;
    return undefined;
  }

  private addressError(node: Node): string | undefined {
    const taken = addressesOf(node).find((address) => (this.holders.get(address) ?? node.name) !== node.name);
    return taken && `${taken} is an address of ${this.holders.get(taken)} already`;
  }

  /** A feature may miss the other nodes, so only the errors that the change adds count. */
  private newError(before: Node, after: Node): string | undefined {
    return this.errorsOf(after).find((message) => !this.errorsOf(before).includes(message));
  }

  private errorsOf(node: Node): readonly string[] {
    const farm = { ...this.farm, nodes: [node] };
    return [
      ...deviceErrors(this.config, farm.networks, farm.nodes),
      ...featureSettings().flatMap((feature) => feature.check?.(this.config, farm) ?? []),
    ].map(({ message }) => message.replace(`for node ${node.name}: `, ''));
  }
}

function addressesOf(node: Node): readonly string[] {
  return [node.address, ...node.profile.interfaces.flatMap((each) => interfaceAddress(each, node)?.address ?? [])];
}

function schemaReason({ issues }: ZodError): string {
  const causes = issues.flatMap((issue) => (issue.code === 'invalid_key' ? issue.issues : [issue]));
  return [...new Set(causes.map(({ path, message }) => [...path.slice(2, 3), message].join(': ')))].join('; ');
}
