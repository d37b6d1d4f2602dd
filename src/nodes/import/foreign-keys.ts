// Finds the columns with which another program numbers its records. They say nothing about a machine.
import { columnOf, normalizeHeading } from './columns.ts';
import { isStateHeading } from './disabled.ts';

/** The columns that people add to a list of their own. */
const remarkHeading = /^(?:comments?|notes?|remarks?|description|room|location|)$/;

/** The headings that always mean the machine's own value. */
const ownHeadings = { id: 'node_id', uuid: 'smbios_uuid' } as const;

/**
 * Returns the headings among `keys`, each with a message, if the list has further columns, as another program's export
 * does.
 */
export function foreignKeys(
  headings: readonly string[],
  keys: readonly (keyof typeof ownHeadings)[],
): ReadonlyMap<string, string> {
  const isOwn = (heading: string): boolean =>
    !/^[_.]id$/i.test(heading) &&
    (columnOf(heading) !== undefined || isStateHeading(heading) || remarkHeading.test(normalizeHeading(heading)));
  if (headings.every(isOwn)) return new Map();
  return new Map(
    headings.flatMap((heading) => {
      const key = keys.find((each) => each === normalizeHeading(heading));
      if (key === undefined) return [];
      return [
        [heading, `${heading}, which may be another program's; if it is the node's, call it ${ownHeadings[key]}`],
      ];
    }),
  );
}
