// Renders all overlays of a farm. A file that cannot be used keeps its last good version or is left out, and is named.
import { FarmError } from '../../base/errors.ts';
import { addFiles, type OverlaySource, type RenderedSource, sortedFiles, sourceRenderer } from '../../overlay/render.ts';
import { landingPath, readOverlaySources } from '../../overlay/sources.ts';
import type { OverlayFile } from '../../tree/graft.ts';
import { overlayDirectory } from '../config/directory.ts';
import type { Farm } from '../config/farm.ts';
import type { HostKey } from '../config/ssh-keys.ts';
import { unknownOwners } from './file-owners.ts';
import { farmMap, type MapInForce, mapInForce, ownMapPath } from './own-map.ts';
import { templateValues } from './values.ts';

/** A file of the overlays that cannot be used, or not for all nodes. */
export interface OverlayFault {
  readonly file: string;
  readonly error: string;
  readonly hint: string | undefined;
  /** Number of nodes or users for which the file cannot be rendered; 1 for a file that is the same for all. */
  readonly count: number;
  /** The content that nodes get in place of the file as it is now. */
  readonly kept: string;
}

export interface FarmOverlay {
  readonly files: readonly OverlayFile[];
  readonly map: MapInForce;
  readonly faults: readonly (OverlayFault & { readonly cause: Pick<FarmError, 'code' | 'message'> })[];
  /** Messages about templates that are valid, but probably not as intended. */
  readonly warnings: readonly string[];
  /** The files without a fault, by their origin. The next rendering takes them in place of versions that cannot be used. */
  readonly good: ReadonlyMap<string, OverlaySource>;
}

export interface FarmOverlayOptions {
  readonly farm: Farm;
  readonly directory: string;
  /** Directory of the built-in overlay, `templates/root`. */
  readonly builtinOverlay: string;
  /** The farm's secret. */
  readonly key: Buffer;
  readonly hostKey: (node: string) => HostKey;
  /** The `good` of the last rendering. */
  readonly before?: ReadonlyMap<string, OverlaySource>;
}

const lastGood = 'the last good version of this file';
const nothing = 'nothing of this file';
const rest = 'this file where it can be rendered';

/** Renders everything that can be used. Throws no `FarmError` for a file of the overlays: one bad file must not keep a farm from being served. */
export function renderFarmOverlay(options: FarmOverlayOptions): FarmOverlay {
  const { farm, directory, builtinOverlay, key, hostKey, before = new Map() } = options;
  const faults = new Map<string, FarmOverlay['faults'][number]>();
  const blame = (file: string, cause: FarmError, kept: string, more = 0): void => {
    const error = more === 0 ? cause.message : `${cause.message} (and ${more} more like this)`;
    if (!faults.has(file)) faults.set(file, { file, error, hint: cause.hint, count: more + 1, kept, cause });
  };

  const map = mapOrOther(farm, directory, before, blame);
  const read = readOverlaySources([builtinOverlay, overlayDirectory(directory)], (file, error) => {
    const old = before.get(file);
    // The content of a large file is not in memory.
    const usable = old?.body.kind === 'file' ? undefined : old;
    blame(file, error, usable === undefined ? nothing : lastGood);
    return usable;
  });
  const sources = map.instead === undefined ? read : [...read.filter((source) => landingPath(source) !== ownMapName), map.instead];

  const render = sourceRenderer(templateValues(farm, key, map.text, hostKey));
  const files = new Map<string, OverlayFile>();
  const good = new Map<string, OverlaySource>();
  const warnings: string[] = [];
  for (const source of sources) {
    const { files: made, fault, kept, used, warning } = usable(source, before.get(source.origin), render);
    if (fault !== undefined) blame(source.origin, fault.error, kept, fault.more);
    if (warning !== undefined) warnings.push(warning);
    const clash = addFiles(files, made);
    if (clash !== undefined) blame(source.origin, clash, rest);
    else if (used !== undefined) good.set(source.origin, used);
  }
  const sorted = sortedFiles(files);
  for (const fault of ownerFaults(farm, sorted)) if (!faults.has(fault.file)) faults.set(fault.file, fault);
  return { files: sorted, map, warnings, faults: [...faults.values()].sort((a, b) => (a.file < b.file ? -1 : 1)), good };
}

/** Returns a fault for each file whose owner an image does not know at present: nodes of that image do not get it. */
export function ownerFaults(farm: Farm, files: readonly OverlayFile[]): FarmOverlay['faults'] {
  return unknownOwners(farm, files).map(({ origin, error, isKnownElsewhere }) => {
    const kept = isKnownElsewhere ? 'this file where their image has its owner' : nothing;
    return { file: origin, error: error.message, hint: error.hint, count: 1, kept, cause: error };
  });
}

/** Renders `source`, or its last good version if that has no fault and `source` has one. `used` is the version without a fault; undefined if there is none. */
function usable(
  source: OverlaySource,
  old: OverlaySource | undefined,
  render: (source: OverlaySource) => RenderedSource,
): RenderedSource & { readonly kept: string; readonly used: OverlaySource | undefined } {
  const now = render(source);
  if (now.fault === undefined) return { ...now, kept: '', used: source };
  const then = old === undefined ? undefined : render(old);
  if (then !== undefined && then.fault === undefined) return { files: then.files, fault: now.fault, kept: lastGood, used: old };
  return { ...now, kept: now.files.length > 0 ? rest : nothing, used: undefined };
}

/** Path on the nodes of the map, which a person may have written. */
const ownMapName = 'etc/openmosix.map';

/** Returns the map in force. If a person's map is wrong, `instead` is the file that takes its place: the last good map, or the one of farm.yaml. */
function mapOrOther(
  farm: Farm,
  directory: string,
  before: ReadonlyMap<string, OverlaySource>,
  blame: (file: string, cause: FarmError, kept: string) => void,
): MapInForce & { readonly instead?: OverlaySource } {
  try {
    return mapInForce(farm, directory);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const origin = ownMapPath(directory);
    const old = before.get(origin);
    const bytes = old?.body.kind === 'bytes' ? old.body.bytes : Buffer.from(farmMap(farm));
    blame(origin, error, old === undefined ? 'the map that farm makes of farm.yaml' : lastGood);
    const instead: OverlaySource = { path: ownMapName, origin, mode: 0o644, body: { kind: 'bytes', bytes }, size: bytes.length };
    return { text: bytes.toString(), file: undefined, warnings: [], instead };
  }
}

/** Renders the overlays with made-up keys, to find their faults: those do not depend on the farm's secret. */
export function trialOverlay(farm: Farm, directory: string, builtinOverlay: string): FarmOverlay {
  const hostKey = { private: 'none', public: 'none' };
  return renderFarmOverlay({ farm, directory, builtinOverlay, key: Buffer.alloc(32), hostKey: () => hostKey });
}
