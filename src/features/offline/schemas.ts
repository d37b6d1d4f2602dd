// The requests and answers about a room's switches, on the control socket and in the web UI's API.
import * as z from 'zod';

export const defaultMinutes = 45;
/** The longest time for which something is off, which is a school day. */
export const maxMinutes = 12 * 60;
const maxSites = 100;

/** A host name, or a pasted address. It is reduced to the name that stands for all its subdomains. */
const siteSchema = z
  .string()
  .max(2000)
  .transform((text, context) => {
    const url = URL.parse(text.includes('://') ? text : `https://${text.replace(/^\*?\./, '')}`);
    const site = url?.hostname.replace(/^www\.(?=.*\.)|\.$/g, '') ?? '';
    if (/^[a-z0-9_-]+(\.[a-z0-9_-]+)+$/.test(site)) return site;
    context.addIssue({ code: 'custom', message: 'expected a site such as wikipedia.org' });
    return z.NEVER;
  });

export const sitesSchema = z
  .array(siteSchema)
  .max(maxSites)
  .describe('the sites that stay open, with their subdomains');

const whatSchema = z.enum(['internet', 'printing']);

export const changeSchema = z.strictObject({
  what: whatSchema,
  on: z.boolean(),
  minutes: z
    .number()
    .positive()
    .max(maxMinutes)
    .optional()
    .describe(`how long it is off; ${defaultMinutes} by default`),
  sites: sitesSchema.optional(),
});

/** Something that is switched off in a room. */
export const blockSchema = z.object({
  room: z.string(),
  what: whatSchema,
  sites: z.array(z.string()),
  by: z.string().describe('a login'),
  until: z.number().describe('milliseconds since 1970'),
});

export const confirmationsSchema = z.object({
  unconfirmed: z
    .array(z.object({ node: z.string(), failure: z.string().optional() }))
    .describe('the nodes that may be running, and have not confirmed the present state'),
  off: z.array(z.string()).describe('the nodes that are off; they get the state before their login screen'),
});

export const switchesSchema = confirmationsSchema.extend({
  room: z.string(),
  hasPrinter: z.boolean(),
  blocks: z.array(blockSchema).describe('what is switched off'),
});

export type Change = z.infer<typeof changeSchema>;
export type Block = z.infer<typeof blockSchema>;
export type Confirmations = z.infer<typeof confirmationsSchema>;
export type Switches = z.infer<typeof switchesSchema>;
