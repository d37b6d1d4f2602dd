// Keeps the standby's own addresses from the nodes. The standby has no key in farm.yaml.
import { hasCode } from '../../base/errors.ts';
import { defineSettings } from '../../farm/config/feature-settings.ts';
import { standbyFile } from './records.ts';

export const settings = defineSettings({
  namedAddresses: ({ directory }) => addressesOf(directory).map((host) => ({ host, role: 'the standby' })),
});

/** Not every user may read state/, and the standby's own doctor check reports a damaged record. */
function addressesOf(directory: string): readonly string[] {
  try {
    return standbyFile(directory).read()?.addresses ?? [];
  } catch (error) {
    if (hasCode(error, ['EACCES', 'standby.damaged'])) return [];
    throw error;
  }
}
