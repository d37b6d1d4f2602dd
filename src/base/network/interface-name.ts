// Checks names of network interfaces: at most 15 bytes (IFNAMSIZ is 16 with the final NUL), no blanks, no slashes.
import { FarmError } from '../errors.ts';

/** Returns an `interface.absent` error if `name` is invalid. */
export function interfaceNameError(name: string): FarmError | undefined {
  if (/^[^\s/\0]{1,15}$/.test(name)) return undefined;
  return new FarmError(
    'interface.absent',
    `"${name}" cannot be the name of a network interface`,
    'list the names with: ip -br link',
  );
}
