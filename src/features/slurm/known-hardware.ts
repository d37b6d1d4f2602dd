// Persists each node's CPUs and memory, to configure powered-off nodes in Slurm and detect lost hardware.

import { existsSync } from 'node:fs';
import { FarmError, WireError } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { readJson } from '../../base/json/read.ts';
import { parser, recordOf } from '../../base/json/schemas.ts';
import { type Hardware, readHardware } from '../../cluster/messages/server/facts.ts';
import { underLock } from '../../config/edit/config-lock.ts';
import { identityText, type Node } from '../../config/farm.ts';

const readFile = parser(() => recordOf(readHardware.schema), 'the file');

/** Keyed by machine identity, so an entry survives a rename but not a replacement PC. */
export type KnownHardware = ReadonlyMap<string, Hardware>;

/** Tolerance for kernels that reserve different amounts of memory. */
const minMemoryPercent = 95;

export function cpusOf({ sockets, cores, threads }: Hardware): number {
  return sockets * cores * threads;
}

/** Returns undefined if the node still has all its known hardware. */
export function describeHardwareLoss(known: Hardware, now: Hardware): string | undefined {
  if (now.memoryMiB * 100 < known.memoryMiB * minMemoryPercent)
    return `has ${now.memoryMiB} MB of memory, and had ${known.memoryMiB} MB`;
  return cpusOf(now) < cpusOf(known) ? `has ${cpusOf(now)} processors, and had ${cpusOf(known)}` : undefined;
}

/** Adopts reported hardware unless it is a loss, which an administrator must accept. */
export function hardwareAfterReport(known: Hardware | undefined, now: Hardware): Hardware {
  return known === undefined || describeHardwareLoss(known, now) === undefined ? now : known;
}

export function hardwareOfNode(known: KnownHardware, node: Node): Hardware | undefined {
  return known.get(identityText(node));
}

/** Throws `batch.damaged`. */
export function readKnownHardware(path: string): KnownHardware {
  if (!existsSync(path)) return new Map();
  try {
    return readJson(readState(path), (value) => new Map(Object.entries(readFile(value))));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError(
      'batch.damaged',
      `${path} is damaged (${error.message})`,
      'remove the file; the nodes will report their hardware again',
      error,
    );
  }
}

/** Applies `change` to `nodes` and returns the whole table. Throws `batch.damaged`, `config.locked`. */
export function changeKnownHardware(
  path: string,
  nodes: readonly Node[],
  change: (node: Node, known: Hardware | undefined) => Hardware | undefined,
): Promise<KnownHardware> {
  const asText = (known: KnownHardware): string => `${JSON.stringify(Object.fromEntries(known))}\n`;
  const work = (): KnownHardware => {
    const before = readKnownHardware(path);
    const after = new Map(before);
    for (const node of nodes) {
      const hardware = change(node, hardwareOfNode(before, node));
      if (hardware !== undefined) after.set(identityText(node), hardware);
    }
    if (asText(after) !== asText(before)) replaceFile(path, asText(after));
    return after;
  };
  return underLock(`${path}.lock`, work, 'noting the hardware of nodes');
}
