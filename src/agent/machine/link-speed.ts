// Reads a NIC's negotiated link speed (sysfs-class-net).
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';

/** Returns the Mbit/s of the NIC with this address; undefined if unreported, as with virtual NICs. */
export function linkSpeed(address: string, top = '/sys/class/net'): number | undefined {
  const [nic] =
    Object.entries(networkInterfaces()).find(([, all]) => all?.some((each) => each.address === address)) ?? [];
  if (nic === undefined) return undefined;
  try {
    const speed = Number(readFileSync(join(top, nic, 'speed'), 'utf8'));
    return Number.isInteger(speed) && speed > 0 ? speed : undefined;
  } catch (error) {
    // Drivers fail with various errors, none of which may block the report.
    if (systemCode(error) === undefined) throw error;
    return undefined;
  }
}
