// Lists and archives a node's overlay files at once, where the server does it in steps.
import { runToCompletion } from '../../src/base/steps.ts';
import { archivingOverlay } from '../../src/image/build/overlay-archive.ts';
import { listingOverlay } from '../../src/image/build/overlay-listing.ts';

export const overlayArchive = (...given: Parameters<typeof archivingOverlay>) =>
  runToCompletion(archivingOverlay(...given));

export const listOverlay = (...given: Parameters<typeof listingOverlay>) => runToCompletion(listingOverlay(...given));
