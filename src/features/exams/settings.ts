// The feature has no key. A farm that has a class serves the exams' homes as a shared path, which gives each pupil a
// second quota there.
import { defineSettings } from '../../config/feature-settings.ts';
import { type SharedPath, sharedOwner } from '../../config/shared.ts';
import { overflowId } from '../../protocols/nfs/access.ts';

export const examsPath = '/var/lib/farm/exams';

const examsShared: SharedPath = {
  path: examsPath,
  owner: sharedOwner(examsPath),
  access: { readOnly: false, squash: 'root', anonuid: overflowId, anongid: overflowId, privileged: true },
  tags: false,
};

export const settings = defineSettings({
  // `farm.classes` is not there yet, since the features run in alphabetical order.
  toFarm: ({ groups }, { nfs }) =>
    Object.values(groups).some((group) => group['class'] !== undefined)
      ? { nfs: { ...nfs, extraPaths: [...(nfs.extraPaths ?? []), examsShared] } }
      : {},
});
