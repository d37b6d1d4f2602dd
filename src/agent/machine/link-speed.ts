// Reads a NIC's negotiated link speed (sysfs-class-net).
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';

/** Returns the name of the NIC that has this address. */
export function nicOf(address: string): string | undefined {
  return Object.entries(networkInterfaces()).find(([, all]) => all?.some((each) => each.address === address))?.[0];
}

/** Returns the Mbit/s of a NIC; undefined if unreported, as with virtual NICs. */
export function linkSpeed(nic: string | undefined, top = '/sys/class/net'): number | undefined {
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
