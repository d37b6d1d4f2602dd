// Remembers the processors and the memory of each node, so that Slurm knows nodes that are off, and notices a loss.
import { existsSync, readFileSync } from 'node:fs';
import { FarmError, WireError } from '../base/errors.ts';
import { fields, readJson } from '../base/fields.ts';
import { type Hardware, readHardware } from '../cluster/messages/server/facts.ts';
import { identityText, type Node } from '../farm/config/farm.ts';
import { underLock } from '../farm/edit/config-lock.ts';
import { replaceFile } from '../farm/edit/edit-config.ts';

/** The hardware that Slurm is told, by the identity of the machine: another PC under the same name begins anew, and a renamed one does not. */
export type KnownHardware = ReadonlyMap<string, Hardware>;

/** The part of its memory that a node must still report, in percent: each kernel keeps another amount for itself. */
const memoryPercent = 95;

export function cpusOf({ sockets, cores, threads }: Hardware): number {
  return sockets * cores * threads;
}

/** Says in words what a node has lost; undefined if it has all that Slurm was told. */
export function lossOf(known: Hardware, now: Hardware): string | undefined {
  if (now.memoryMiB * 100 < known.memoryMiB * memoryPercent) return `has ${now.memoryMiB} MB of memory, and had ${known.memoryMiB} MB`;
  return cpusOf(now) < cpusOf(known) ? `has ${cpusOf(now)} processors, and had ${cpusOf(known)}` : undefined;
}

/** Returns the hardware that Slurm is told after a report. A loss is not taken over: a person accepts it. */
export function afterReport(known: Hardware | undefined, now: Hardware): Hardware {
  return known === undefined || lossOf(known, now) === undefined ? now : known;
}

export function hardwareOfNode(known: KnownHardware, node: Node): Hardware | undefined {
  return known.get(identityText(node));
}

/** Throws `batch.damaged`. */
export function readKnownHardware(path: string): KnownHardware {
  if (!existsSync(path)) return new Map();
  try {
    return readJson(readFileSync(path, 'utf8'), (value) => new Map([...fields(value, 'the file')].map(([machine, has]) => [machine, readHardware(has)])));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError('batch.damaged', `${path} is damaged (${error.message})`, 'remove it: nodes report their hardware again', error);
  }
}

/** Replaces the hardware of `nodes` by the result of `change`, and returns all that is known then. Throws `batch.damaged`, `config.locked`. */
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
