// The server's record of each node's versions, in the journal state/fallback. The changes of a record are pure.
import { join } from 'node:path';
import * as z from 'zod';
import { replayUndamaged } from '../../base/journal/journal.ts';
import { JournaledMap } from '../../base/journal/journaled-map.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import type { Images, ImageVersion } from '../../image-store/images.ts';
import { checkedEntry } from '../../nodes/machines/journal-entry.ts';
import { followRenames, identitiesOf, identityOf } from '../../nodes/machines/renames.ts';

/** The number of failed trials after which a node falls back. One failure may be an accident of that boot. */
export const maxFailures = 2;

/** Enough for any rollback. A version that has dropped out of the list is only tried again. */
const maxEarlierVersions = 16;

const recordSchema = z.object({
  node: z.string(),
  /** The node's identity, by which the record follows a rename. */
  identity: z.string().optional(),
  /** True while farm.yaml has no use for the record. It is kept, because that may be a typo. */
  isDormant: z.literal(true).optional(),
  /** The version on which the node was last up. */
  good: z.object({ version: z.string(), hasLoginScreen: z.boolean() }).optional(),
  /** The versions on which it was up before, the latest first. */
  earlier: z.array(z.string()).optional(),
  /** The version whose trial has carried out a revert of the node's own files. */
  revertedFor: z.string().optional(),
  /** `chosenAt` is that of the image when the version failed. `failures` says how each trial ended. */
  failed: z.object({ version: z.string(), chosenAt: z.number().optional(), failures: z.array(z.string()) }).optional(),
});
export type NodeRecord = z.infer<typeof recordSchema>;

export type StoredImages = Pick<Images, 'chosenAt' | 'exists'>;

export function imageOf(version: ImageVersion): string {
  return version.slice(0, version.indexOf('/'));
}

export function hasBeenUp({ good, earlier = [] }: NodeRecord, version: ImageVersion): boolean {
  return good?.version === version || earlier.includes(version);
}

/** Returns the failures that still count. They end when the administrator chooses a version, even the same one. */
export function standingFailures({ failed }: NodeRecord, images: StoredImages): NodeRecord['failed'] {
  if (failed === undefined || !images.exists(failed.version)) return undefined;
  return failed.chosenAt === images.chosenAt(imageOf(failed.version)) ? failed : undefined;
}

export function withFailure(record: NodeRecord, version: ImageVersion, how: string, images: StoredImages): NodeRecord {
  const standing = standingFailures(record, images);
  const failures = [...(standing?.version === version ? standing.failures : []), how].slice(-maxFailures);
  return { ...record, failed: { version, chosenAt: images.chosenAt(imageOf(version)), failures } };
}

/** Returns the record of a node that is up on `version`. Failures stay while the node is up on its fallback. */
export function withGood(record: NodeRecord, version: ImageVersion, hasLoginScreen: boolean): NodeRecord {
  const { node, good, earlier = [], failed } = record;
  if (good?.version === version) return { ...record, good: { version, hasLoginScreen } };
  const versions = [...(good === undefined ? [] : [good.version]), ...earlier];
  return {
    node,
    good: { version, hasLoginScreen },
    earlier: versions.filter((each) => each !== version).slice(0, maxEarlierVersions),
    failed: failed?.version !== version && earlier.includes(version) ? failed : undefined,
  };
}

/** Returns the records as they belong to this farm. A name that has lost its record gets an empty one. */
export function inFarm(records: readonly NodeRecord[], farm: Pick<Farm, 'nodes' | 'fallback'>): readonly NodeRecord[] {
  const stored = records.flatMap(({ node, identity }) => (identity === undefined ? [] : [[node, identity] as const]));
  const newName = followRenames(Object.fromEntries(stored), identitiesOf(farm.nodes));
  const nodes = new Map(farm.nodes.map((node) => [node.name, node]));
  const followed = new Map<string, NodeRecord>(records.map(({ node }) => [node, { node }]));
  for (const { isDormant: _, ...record } of records) {
    const name = newName(record.node);
    if (name === undefined || record.good === undefined) continue;
    const node = nodes.get(name);
    const isUsed = farm.fallback !== undefined && node?.profile.image === imageOf(record.good.version);
    const identity = node && { identity: identityOf(node) };
    followed.set(name, { ...record, node: name, ...identity, ...(!isUsed && { isDormant: true }) });
  }
  return [...followed.values()];
}

function journalPath(directory: string): string {
  return join(stateDirectory(directory), 'fallback');
}

/** Opens the journal for the server. A damaged line is skipped, and passed to `damaged`. */
export function openRecords(directory: string, damaged: (error: unknown) => void): JournaledMap<NodeRecord> {
  const path = journalPath(directory);
  return new JournaledMap(
    path,
    (line) => checkedEntry(recordSchema, path, line),
    ({ node }) => node,
    damaged,
  );
}

/** Reads the journal for a command. It skips damaged lines, as the server does, which logs them. */
export function readRecords(directory: string): readonly NodeRecord[] {
  const path = journalPath(directory);
  const records = new Map<string, NodeRecord>();
  const take = (line: unknown): void => {
    const record = checkedEntry(recordSchema, path, line);
    records.set(record.node, record);
  };
  replayUndamaged(path, take, () => {});
  return [...records.values()];
}
