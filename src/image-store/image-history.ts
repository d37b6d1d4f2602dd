// Offers a private tree the stored versions of its image.
import { systemCode } from '../base/errors.ts';
import type { ImageHistory } from '../vfs/private/adapt.ts';
import type { Images } from './images.ts';

/** A damaged or unreadable version counts as gone: it must not keep a node from booting a good one. Doctor reports it. */
export function imageHistory(images: Images): ImageHistory {
  return (version) => {
    try {
      return images.base(version);
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      return undefined;
    }
  };
}
