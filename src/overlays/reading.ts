// Loads a whole farm. Input and output are plain data, so it can run in a worker process.

import { loadFarm } from '../config/config.ts';
import { followEdits } from '../config/edit/history/follow-edits.ts';
import type { AccountReuse } from '../config/edit/history/reuses.ts';
import { subordinateRanges } from '../config/edit/history/subordinate-ranges.ts';
import type { Farm } from '../config/farm.ts';
import { trustOf } from '../config/trust.ts';
import { readServerAccounts } from '../config/users/server-account-files.ts';
import { withServerAccounts } from '../config/users/server-accounts.ts';
import type { OverlaySource } from '../templating/render.ts';
import { RenderMemory } from '../templating/render-memory.ts';
import { type FarmChanges, farmChanges, type RenderedFarm } from './farm-changes.ts';
import { type FarmOverlay, renderFarmOverlay } from './farm-overlay.ts';
import { hostKeys } from './host-keys.ts';
import { rememberGivenLines } from './managed/given-lines.ts';

export interface FarmReadRequest {
  readonly directory: string;
  readonly builtinOverlays: readonly string[];
  /** Directory of passwd, group and shadow for `users_from_server`. */
  readonly accounts: string | undefined;
  readonly key: Buffer;
  /** Overrides the trust policy of farm.yaml. */
  readonly trust?: string | undefined;
  /** Overrides `nfsd` of farm.yaml. */
  readonly nfsdPaths?: readonly string[];
  /** True for the server, which keeps the history of accounts. */
  readonly keepsHistory?: boolean | undefined;
  /** The last good version of each overlay file, by its path. */
  readonly before: ReadonlyMap<string, OverlaySource>;
}

export interface FarmReading extends FarmOverlay {
  readonly farm: Farm;
  readonly reuses: readonly AccountReuse[];
  readonly trustInFile: string;
  readonly accountWarnings: readonly string[];
  readonly historyWarnings: readonly string[];
}

/** Throws `FarmError` for anything but overlay file errors. */
export function readFarm(request: FarmReadRequest, memory?: RenderMemory): FarmReading {
  const { directory, builtinOverlays, accounts, key, trust, before, keepsHistory = false } = request;
  const loaded = loadFarm(directory);
  const nfs = request.nfsdPaths === undefined ? loaded.nfs : { ...loaded.nfs, nfsdPaths: request.nfsdPaths };
  const inForce = { trust: trust ?? loaded.trust };
  const sshBetweenNodes = loaded.sshBetweenNodes && trustOf(inForce).trustsAddresses;
  const written = { ...loaded, ...inForce, nfs, sshBetweenNodes };
  const found = readServerAccounts(written, accounts);
  const merged = found === undefined ? written : withServerAccounts(written, found);
  const { farm, reuses, warnings: historyWarnings } = followEdits(merged, keepsHistory);
  const { warnings: rangeWarnings } = subordinateRanges(farm, keepsHistory);
  const keys = hostKeys(directory, key);
  const overlay = renderFarmOverlay({ farm, directory, builtinOverlays, key, hostKey: keys.of, before, memory });
  keys.save();
  const faults = overlay.faults.map(({ cause: { code, message }, ...fault }) => ({
    ...fault,
    cause: { code, message },
  }));
  return {
    ...overlay,
    faults,
    warnings: [...overlay.warnings, ...(keepsHistory ? rememberGivenLines(directory, overlay.files) : [])],
    farm,
    reuses,
    trustInFile: loaded.trust,
    accountWarnings: found?.warnings ?? [],
    historyWarnings: [...historyWarnings, ...rangeWarnings],
  };
}

/** A reading whose farm and files are given as the changes since the reader's last one. */
export interface ChangesReading extends Omit<FarmReading, keyof RenderedFarm> {
  readonly changes: FarmChanges;
}

/** Returns a function that reads the farm again and again, and renders only the accounts that have changed. */
export function farmChangesReader(): (request: FarmReadRequest) => ChangesReading {
  const memory = new RenderMemory();
  let last: RenderedFarm | undefined;
  return (request) => {
    const { farm, files, ...rest } = readFarm(request, memory);
    const changes = farmChanges(last, { farm, files });
    last = { farm, files };
    return { ...rest, changes };
  };
}
