// Recognizes a UEFI machine that has fetched an unsigned loader and not started it. No request reveals Secure Boot, so
// this is its only sign.
import { mayGetShim, shimRisk } from '../../boot/loader-choice.ts';
import type { Farm, Node } from '../config/farm.ts';
import type { SeenMachine } from './observed.ts';
import type { Problem } from './status-response.ts';

/** A loader that runs has asked for its next file by then. */
export const loaderStartMs = 20_000;

/** The firmware does not know GRUB's signer either; only shim does. */
const unsignedLoaders: ReadonlySet<string | undefined> = new Set(['snponly.efi', 'ipxe.efi', 'grubx64.efi']);

export const refusedLoader = {
  reason: 'the PC has not started its boot loader, probably because of Secure Boot',
  hint: `Secure Boot needs shim, but ${shimRisk}. To accept that, run: farm node set NODE loader=shim`,
} as const satisfies Problem;

/** True if the machine's last download was an unsigned loader, and no later boot would get shim. */
export function hasUnsignedLoader(farm: Farm, node: Node, machine: SeenMachine | undefined): boolean {
  return (
    machine?.stage === 'loader' &&
    unsignedLoaders.has(machine.detail) &&
    !mayGetShim(node.profile.loader, farm.autoShim)
  );
}

export function hasRefusedLoader(farm: Farm, node: Node, machine: SeenMachine, now: number): boolean {
  const { stage, detail, failedBoots, lastSeen } = machine;
  // A firmware that starts over at once is never silent, but its failures add up.
  if (failedBoots < 2 && now - lastSeen < loaderStartMs) return false;
  // After a refusal, the firmware's next boot option may ask for an address and fetch nothing.
  if (stage === 'dhcp' && detail === 'efi-x64 rom')
    return failedBoots > 0 && !mayGetShim(node.profile.loader, farm.autoShim);
  return hasUnsignedLoader(farm, node, machine);
}
