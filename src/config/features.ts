// Holds the features' settings and trust policies for the whole process, because every part of farm reads farm.yaml.
// An entry point calls `useFeatures` once.
import type { FeatureSettings } from './feature-settings.ts';
import type { NodeTrust } from './node-trust.ts';

/** The parts of a feature that give farm.yaml its meaning. */
export interface ConfigFeature {
  /** The feature's keys in farm.yaml. */
  readonly settings?: () => Promise<FeatureSettings>;
  /**
   * A policy that the feature's settings can choose with `Farm.trust`. NFS processes use it, so it must load no package,
   * and be in the feature's trust.ts, the only part that their bundle has.
   */
  readonly trust?: () => Promise<NodeTrust>;
}

let features: readonly ConfigFeature[] | undefined;
let settings: readonly FeatureSettings[] | undefined;
let policies: readonly NodeTrust[] | undefined;

export function useFeatures(list: readonly ConfigFeature[]): void {
  features = list;
}

/** Imports one part of each feature that has it. */
export function loadParts<Part>(loaders: readonly ((() => Promise<Part>) | undefined)[]): Promise<readonly Part[]> {
  return Promise.all(loaders.flatMap((load) => load?.() ?? []));
}

/** Merges what the core and the features define. Throws if two of them use one name, since one would silently lose. */
export function mergeDistinct<Core extends object>(
  what: string,
  core: Core,
  ofFeatures: readonly (object | undefined)[],
): Core {
  const merged = { ...core };
  for (const part of ofFeatures) {
    const taken = Object.keys(part ?? {}).find((name) => Object.hasOwn(merged, name));
    if (taken !== undefined) throw new Error(`a feature defines the ${what} ${taken}, which exists already; rename it`);
    Object.assign(merged, part);
  }
  return merged;
}

/** Must be awaited before farm.yaml is read. */
export async function loadFeatureSettings(): Promise<void> {
  const all = loadParts(prepared(features, 'useFeatures').map((feature) => feature.settings));
  const [loaded] = await Promise.all([all, loadTrustPolicies()]);
  settings ??= loaded;
}

/** This is enough for a process that gets its farm from another. */
export async function loadTrustPolicies(): Promise<void> {
  policies ??= await loadParts(prepared(features, 'useFeatures').map((feature) => feature.trust));
}

export const featureSettings = (): readonly FeatureSettings[] => prepared(settings, 'loadFeatureSettings');

export const trustPolicies = (): readonly NodeTrust[] => prepared(policies, 'loadTrustPolicies');

function prepared<Value>(value: Value | undefined, step: string): Value {
  if (value === undefined) throw new Error(`this program has not called ${step}`);
  return value;
}
