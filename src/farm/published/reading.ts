// Reads everything that a farm is made of. Question and answer are plain values, so that another thread can do it.

import type { OverlaySource } from '../../overlay/render.ts';
import { loadFarm } from '../config/config.ts';
import type { Farm } from '../config/farm.ts';
import { readServerAccounts } from '../config/server-account-files.ts';
import { withServerAccounts } from '../config/server-accounts.ts';
import { type FarmOverlay, renderFarmOverlay } from './farm-overlay.ts';
import { hostKeys } from './host-keys.ts';
import { type PackedList, packList } from './packed-list.ts';

export interface ReadingOrder {
  readonly directory: string;
  readonly builtinOverlay: string;
  /** Directory of passwd, group and shadow for `users_from_server`. */
  readonly accounts: string | undefined;
  readonly key: Buffer;
  /** The last good version of each overlay file, by its path. */
  readonly before: ReadonlyMap<string, OverlaySource>;
}

export interface FarmReading extends FarmOverlay {
  readonly farm: Farm;
  readonly accountWarnings: readonly string[];
  /** `files` as they came from another thread; absent if this one has rendered them. */
  readonly packed?: PackedList;
}

/** Throws `FarmError` if anything but a file of the overlays is wrong. */
export function readFarm({ directory, builtinOverlay, accounts, key, before }: ReadingOrder): FarmReading {
  const written = loadFarm(directory);
  const found = readServerAccounts(written, accounts);
  const farm = found === undefined ? written : withServerAccounts(written, found);
  const keys = hostKeys(directory, key);
  const overlay = renderFarmOverlay({ farm, directory, builtinOverlay, key, hostKey: keys.of, before });
  keys.save();
  const faults = overlay.faults.map(({ cause: { code, message }, ...fault }) => ({ ...fault, cause: { code, message } }));
  return { ...overlay, faults, farm, accountWarnings: found?.warnings ?? [] };
}

/** Reads the farm for another thread. A farm of 1,000 nodes has 5,000 files, which that thread must not unpack in one go. */
export function readPackedFarm(order: ReadingOrder): Omit<FarmReading, 'files'> & { readonly packed: PackedList } {
  const { files, ...rest } = readFarm(order);
  return { ...rest, packed: packList(files) };
}
