// Finds the interfaces with a default route in the kernel's table /proc/net/route (proc(5)).
import { readFileSync } from 'node:fs';
import { unlessError } from '../errors.ts';

/** Returns the interfaces with a default route, in table order; empty if /proc/net/route is missing. */
export function defaultRouteInterfaces(): readonly string[] {
  return unlessError(['ENOENT'], () => defaultRoutesIn(readFileSync('/proc/net/route', 'latin1'))) ?? [];
}

/** Parses the table. Column 1 is the interface; 2 and 8 are the destination and netmask in hex. */
export function defaultRoutesIn(table: string): readonly string[] {
  return table
    .split('\n')
    .slice(1)
    .map((line) => line.split('\t'))
    .flatMap(([name, target, , , , , , mask]) =>
      name !== undefined && target === '00000000' && mask === '00000000' ? [name] : [],
    );
}
