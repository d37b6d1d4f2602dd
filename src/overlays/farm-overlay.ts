// Renders all overlays. A broken file is reported and falls back to its last good version, or is omitted.

import { FarmError } from '../base/errors.ts';
import { printable } from '../base/printable.ts';
import { overlayDirectory } from '../config/directory.ts';
import type { Farm } from '../config/farm.ts';
import { featureSettings } from '../config/features.ts';
import type { HostKey } from '../config/ssh-keys.ts';
import {
  addFiles,
  type OverlaySource,
  type RenderedSource,
  sortedFiles,
  sourceRenderer,
} from '../templating/render.ts';
import type { RenderMemory } from '../templating/render-memory.ts';
import { pathOnNode, readOverlaySources } from '../templating/sources.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { unknownOwners } from './file-owners.ts';
import { nodesNeedingHomeKeys } from './managed/key-readers.ts';
import { placeRootKeys } from './managed/root-keys.ts';
import { type EffectiveMap, effectiveMap, farmMap, ownMapPath } from './own-map.ts';
import { combineOverlays } from './site-precedence.ts';
import { templateValues } from './values.ts';

/** An overlay file that is unusable for some or all nodes. */
export interface OverlayProblem {
  readonly file: string;
  readonly error: string;
  readonly hint: string | undefined;
  /** Number of nodes or users for which the file cannot be rendered; 1 for a file that is the same for all. */
  readonly count: number;
  /** Describes what nodes get instead. */
  readonly kept: string;
}

export interface FarmOverlay {
  readonly files: readonly OverlayFile[];
  readonly map: EffectiveMap;
  readonly faults: readonly (OverlayProblem & { readonly cause: Pick<FarmError, 'code' | 'message'> })[];
  /** Messages about templates that are valid, but probably not as intended. */
  readonly warnings: readonly string[];
  /** Error-free sources by origin: the fallbacks for the next rendering. */
  readonly good: ReadonlyMap<string, OverlaySource>;
  /** The nodes for whose sake root's authorized_keys has `ssh_keys` too. */
  readonly homeKeyNodes: readonly string[];
}

export interface FarmOverlayOptions {
  readonly farm: Farm;
  readonly directory: string;
  /** The directories of the built-in overlay: `templates/root`, and the features' templates. */
  readonly builtinOverlays: readonly string[];
  /** The farm's secret. */
  readonly key: Buffer;
  readonly hostKey: (node: string) => HostKey;
  /** The last good sources (`good`) from the previous render. */
  readonly before?: ReadonlyMap<string, OverlaySource>;
  readonly memory?: RenderMemory | undefined;
}

const lastGood = 'the last good version of this file';
const nothing = 'nothing of this file';
const rest = 'this file where it can be rendered';

/** Never throws `FarmError` for an overlay file: one bad file must not stop the server. */
export function renderFarmOverlay(options: FarmOverlayOptions): FarmOverlay {
  const { farm, directory, builtinOverlays, key, hostKey, before = new Map(), memory } = options;
  const faults = new Map<string, FarmOverlay['faults'][number]>();
  const recordProblem = (file: string, cause: FarmError, kept: string, more = 0): void => {
    // A line end in the name would pass for a line of farm's.
    const message = cause.message.replaceAll(file, () => printable(file));
    const error = more === 0 ? message : `${message} (and ${more} more like this)`;
    if (!faults.has(file)) faults.set(file, { file, error, hint: cause.hint, count: more + 1, kept, cause });
  };

  const map = mapWithFallback(farm, directory, before, recordProblem);
  const read = readOverlaySources([...builtinOverlays, overlayDirectory(directory)], (file, error) => {
    const old = before.get(file);
    // Large files are not held in memory, so they have no fallback.
    const usable = old?.body.kind === 'file' ? undefined : old;
    recordProblem(file, error, usable === undefined ? nothing : lastGood);
    return usable;
  });
  const sources =
    map.instead === undefined ? read : [...read.filter((source) => pathOnNode(source) !== ownMapName), map.instead];

  const values = templateValues(farm, key, map.text, hostKey);
  const render = sourceRenderer(values, memory?.begin(values));
  const builtin = new Map<string, OverlayFile>();
  const own = new Map<string, OverlayFile>();
  const good = new Map<string, OverlaySource>();
  const warnings: string[] = [];
  const isForServer = serverOnlyTest(farm, directory);
  for (const source of sources) {
    if (isForServer(source)) continue;
    const { files: made, fault, kept, used, warning } = usable(source, before.get(source.origin), render);
    if (fault !== undefined) recordProblem(source.origin, fault.error, kept, fault.more);
    if (warning !== undefined) warnings.push(warning);
    const clash = addFiles(isOwnFile(directory, source) ? own : builtin, made);
    if (clash !== undefined) recordProblem(source.origin, clash, rest);
    else if (used !== undefined) good.set(source.origin, used);
  }
  const combined = combineOverlays(farm, builtin.values(), own.values());
  const homeKeyNodes = nodesNeedingHomeKeys(directory, farm);
  placeRootKeys(combined.files, farm, (file) => isOwnFile(directory, file), homeKeyNodes.length > 0);
  const sorted = sortedFiles(combined.files);
  for (const fault of ownerProblems(farm, sorted)) if (!faults.has(fault.file)) faults.set(fault.file, fault);
  return {
    files: sorted,
    map,
    warnings: [...warnings, ...combined.warnings],
    faults: [...faults.values()].sort((a, b) => (a.file < b.file ? -1 : 1)),
    good,
    homeKeyNodes,
  };
}

/** Returns true for a file of the farm's overlay, and false for a built-in one. */
export function isOwnFile(directory: string, { origin }: Pick<OverlayFile, 'origin'>): boolean {
  return origin?.startsWith(`${overlayDirectory(directory)}/`) === true;
}

/** Returns the test for the files that features keep from the nodes, whatever tags their paths have. */
function serverOnlyTest(farm: Farm, directory: string): (source: OverlaySource) => boolean {
  const kept = featureSettings().flatMap((feature) => feature.serverOnlyPaths?.(farm) ?? []);
  return (source) => {
    const path = pathOnNode(source).replace(/\$\$[^/]*\$\$/g, '');
    return isOwnFile(directory, source) && kept.some((each) => path === each || path.startsWith(`${each}/`));
  };
}

/** Reports files whose owner is missing from an image; its nodes do not get them. */
export function ownerProblems(farm: Farm, files: readonly OverlayFile[]): FarmOverlay['faults'] {
  return unknownOwners(farm, files).map(({ origin, error, isKnownElsewhere }) => {
    const kept = isKnownElsewhere ? 'this file only if their image has its owner' : nothing;
    return { file: origin, error: error.message, hint: error.hint, count: 1, kept, cause: error };
  });
}

/** Renders `source`, falling back to `old`. `used` is the version that rendered cleanly, if any. */
function usable(
  source: OverlaySource,
  old: OverlaySource | undefined,
  render: (source: OverlaySource) => RenderedSource,
): RenderedSource & { readonly kept: string; readonly used: OverlaySource | undefined } {
  const now = render(source);
  if (now.fault === undefined) return { ...now, kept: '', used: source };
  const then = old === undefined ? undefined : render(old);
  if (then !== undefined && then.fault === undefined)
    return { files: then.files, fault: now.fault, kept: lastGood, used: old };
  return { ...now, kept: now.files.length > 0 ? rest : nothing, used: undefined };
}

/** Node-side path of the map, which may be hand-written. */
const ownMapName = 'etc/openmosix.map';

/** Returns the effective map. If a hand-written one is invalid, `instead` is the last good or the generated map. */
function mapWithFallback(
  farm: Farm,
  directory: string,
  before: ReadonlyMap<string, OverlaySource>,
  recordProblem: (file: string, cause: FarmError, kept: string) => void,
): EffectiveMap & { readonly instead?: OverlaySource } {
  try {
    return effectiveMap(farm, directory);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const origin = ownMapPath(directory);
    const old = before.get(origin);
    const bytes = old?.body.kind === 'bytes' ? old.body.bytes : Buffer.from(farmMap(farm));
    recordProblem(origin, error, old === undefined ? 'the map that farm makes of farm.yaml' : lastGood);
    const instead: OverlaySource = {
      path: ownMapName,
      origin,
      mode: 0o644,
      body: { kind: 'bytes', bytes },
      size: bytes.length,
    };
    return { text: bytes.toString(), file: undefined, warnings: [], instead };
  }
}

/** Renders with dummy keys to find errors, which do not depend on the secret. */
export function trialOverlay(farm: Farm, directory: string, builtinOverlays: readonly string[]): FarmOverlay {
  const hostKey = { private: 'none', public: 'none' };
  return renderFarmOverlay({ farm, directory, builtinOverlays, key: Buffer.alloc(32), hostKey: () => hostKey });
}
