// What the server asks of `farm standby receive` through ssh, as one JSON object each way.
import * as z from 'zod';
import { type Ipv4, parseIpv4 } from '../../base/addresses.ts';

const ipv4 = z.custom<Ipv4>((value) => typeof value === 'string' && parseIpv4(value) !== undefined);

export const requestSchema = z.object({
  /** `prepare` makes the machine a standby, `check` changes nothing, `update` restores a backup. */
  step: z.enum(['prepare', 'check', 'update']),
  password: z.string().min(1),
  term: z.number().int(),
  /** How many copies this server's state has sent. */
  syncs: z.number().int(),
  addresses: z.array(z.object({ network: z.string(), nic: z.string(), address: ipv4, prefix: z.number().int() })),
  /** The backup's id, which `update` needs. */
  backup: z.string().min(8).optional(),
  /** Time since this sync began, because the two clocks may differ. */
  ageMs: z.number().nonnegative(),
});

export type Request = z.infer<typeof requestSchema>;

export const replySchema = z.discriminatedUnion('role', [
  z.object({
    role: z.literal('standby'),
    version: z.string(),
    addresses: z.array(z.string()),
    /** Messages for the administrator. */
    notes: z.array(z.string()),
  }),
  /** The machine has taken over. */
  z.object({ role: z.literal('server'), term: z.number().int() }),
]);

export type Reply = z.infer<typeof replySchema>;
