// Finds a node's ComputerSystem in a paginated Redfish collection (DSP0266).
import * as z from 'zod';
import { FarmError } from '../base/errors.ts';
import { linkSchema, parseResource, type RedfishTransport, referenceSchema } from './redfish-response.ts';

const pageSchema = z.object({
  Members: z.array(referenceSchema).max(1000),
  'Members@odata.nextLink': linkSchema.nullish(),
  '@odata.nextLink': linkSchema.nullish(),
});

/** The most pages of a list that are read, in case it never ends. */
const maxPages = 100;

/** Returns the link of the system with this Id, or of the only one. Throws `power.redfish`. */
export async function findSystem(transport: RedfishTransport, id: string | undefined): Promise<string> {
  const links = new Map<string, string>();
  let next: string | undefined = '/redfish/v1/Systems';
  for (let count = 0; next !== undefined && (id === undefined || !links.has(id)); count++) {
    if (count === maxPages)
      throw new FarmError(
        'power.redfish',
        `the controller's list of systems has more than ${maxPages} pages`,
        'update its firmware',
      );
    const page: z.output<typeof pageSchema> = parseResource(await transport({ method: 'GET', link: next }), pageSchema);
    for (const { '@odata.id': link } of page.Members) links.set(link.replace(/\/$/, '').split('/').at(-1) ?? '', link);
    next = page['Members@odata.nextLink'] ?? page['@odata.nextLink'] ?? undefined;
  }
  const [only] = links.size === 1 ? links.values() : [];
  const found = id === undefined ? only : links.get(id);
  if (found !== undefined) return found;
  const message =
    id === undefined
      ? `the controller has ${links.size} computer systems`
      : `the controller has no computer system ${id}`;
  const hint =
    links.size === 0
      ? 'check its `address` in farm.yaml'
      : `set \`system\` under \`power.redfish\` in farm.yaml to one of ${[...links.keys()].join(', ')}`;
  throw new FarmError('power.redfish', message, hint);
}
