// The key `printer`, of the whole farm and of a room.
import * as z from 'zod';
import type { Farm, Room } from '../../config/farm.ts';

export interface Printer {
  /** The name of its queue on the nodes. */
  readonly name: string;
  /** An IPP address. */
  readonly address: string;
}

const addressMessage =
  'expected a printer such as ipp://10.11.0.5/ipp/print, or a CUPS queue such as ipp://10.11.0.1/printers/laser';

/** Names and addresses are words of a shell script on the nodes, so they have no character that is special to it. */
const addressPattern = /^ipps?:\/\/[a-z0-9][a-z0-9.-]*(:\d{1,5})?\/[\w./+-]*$/i;

/** JavaScript would sort names that are numbers, and so change the default printer. */
const namePattern = /^[a-z][\w-]{0,62}$/i;

/** The schema of `printer`: one address, or addresses by name. */
export const printerSchema = z
  .union([z.string(), z.record(z.string(), z.string())], { error: `${addressMessage}, or a map of names to these` })
  .transform((value, context): readonly Printer[] => {
    const entries = Object.entries(typeof value === 'string' ? { printer: value } : value);
    for (const [name, address] of entries) {
      const path = typeof value === 'string' ? [] : [name];
      if (!addressPattern.test(address)) context.addIssue({ code: 'custom', path, message: addressMessage });
      if (!namePattern.test(name))
        context.addIssue({ code: 'custom', path, message: 'expected a name: a letter, then letters, digits, - and _' });
    }
    return entries.map(([name, address]) => ({ name, address }));
  });

/** The first is the default printer. */
export function printersOf(farm: Pick<Farm, 'printers'>, room: Room): readonly Printer[] {
  return room.printers ?? farm.printers;
}

export function allPrinters({ printers, rooms }: Pick<Farm, 'printers' | 'rooms'>): readonly Printer[] {
  return [...printers, ...rooms.flatMap((room) => room.printers ?? [])];
}
