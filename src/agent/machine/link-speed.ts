// Reads the speed that a network card has agreed on with its switch: Linux's sysfs-class-net.
import { readFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';

/** Returns the Mbit/s of the card that has this address, or undefined if the card does not tell, as virtual ones do not. */
export function linkSpeed(address: string, top = '/sys/class/net'): number | undefined {
  const [card] = Object.entries(networkInterfaces()).find(([, all]) => all?.some((each) => each.address === address)) ?? [];
  if (card === undefined) return undefined;
  try {
    const speed = Number(readFileSync(join(top, card, 'speed'), 'utf8'));
    return Number.isInteger(speed) && speed > 0 ? speed : undefined;
  } catch (error) {
    // Drivers refuse the question with errors of their own choice, and a report must go out all the same.
    if (systemCode(error) === undefined) throw error;
    return undefined;
  }
}
