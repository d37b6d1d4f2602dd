// Reads the feature's files in state/. The server alone writes the roll-outs, and `farm rollout rebuild` the rebuilds.

import { join } from 'node:path';
import * as z from 'zod';
import { FarmError, unlessError, WireError } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { readJson } from '../../base/json/read.ts';
import { parser } from '../../base/json/schemas.ts';
import { shellWord } from '../../base/shell.ts';
import { stateDirectory } from '../../config/directory.ts';
import { Images } from '../../image-store/images.ts';
import type { HeldVersion } from '../../nodes/images/boot-versions.ts';
import { imageOf, type Rollout, rolloutSchema, versionSchema } from './rollout.ts';
import { assignedVersion, isInForce } from './rules.ts';

/** The file has the latest roll-out of each image. */
export function rolloutsFile(directory: string): string {
  return join(stateDirectory(directory), 'rollouts.json');
}

export function rebuildsFile(directory: string): string {
  return join(stateDirectory(directory), 'rebuilds.json');
}

const rebuildSchema = z.object({
  image: z.string(),
  /** The end of the last attempt, in milliseconds since the epoch. */
  at: z.number(),
  /** Says why that attempt has failed. */
  error: z.string().optional(),
  /** The stored versions that weekly rebuilds have made. No other version is ever removed by one. */
  made: z.array(versionSchema),
});
export type Rebuild = z.infer<typeof rebuildSchema>;

const parseRollouts = parser(() => z.array(rolloutSchema));
const parseRebuilds = parser(() => z.array(rebuildSchema));

/** Throws `rollout.damaged`. */
export function readRollouts(directory: string): readonly Rollout[] {
  return readList(rolloutsFile(directory), parseRollouts);
}

/** Throws `rollout.damaged`. */
export function readRebuilds(directory: string): readonly Rebuild[] {
  return readList(rebuildsFile(directory), parseRebuilds);
}

function readList<Item>(path: string, parse: (value: unknown) => readonly Item[]): readonly Item[] {
  const text = unlessError(['ENOENT'], () => readState(path));
  try {
    return text === undefined ? [] : readJson(text, parse);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    const hint = `remove it, and start a roll-out again if one was running: rm ${shellWord(path)}`;
    throw new FarmError('rollout.damaged', `${path} is damaged (${error.message})`, hint, error);
  }
}

/** Returns the versions that nodes boot because of a roll-out. Throws `rollout.damaged`. */
export function heldVersions(directory: string): readonly HeldVersion[] {
  const images = new Images(directory, []);
  return readRollouts(directory)
    .filter((rollout) => isInForce(rollout, images.current(imageOf(rollout.version))))
    .flatMap(versionsHeldBy);
}

function versionsHeldBy(rollout: Rollout): readonly HeldVersion[] {
  const { version: rolledOut, state, base, turns, kept } = rollout;
  const nodes = [...new Set([...turns, ...kept].map(({ node }) => node))];
  const held = (version: string, reason: string): HeldVersion => ({
    version,
    reason,
    bootedBy: nodes.filter((node) => version !== base && assignedVersion(rollout, node, base) === version),
  });
  const earlier = [...new Set(kept.map(({ version }) => version))];
  return [
    ...(state === 'running' ? [held(rolledOut, 'it is being rolled out')] : []),
    ...earlier.map((version) => held(version, 'nodes have it from an unfinished roll-out')),
  ];
}
