// The settings `root_access:` and `shared:` of farm.yaml: what nodes may do with their root and with shared paths.
import * as z from 'zod';
import { overflowId } from '../protocols/nfs/access.ts';
import { sharedPathProblem } from './shared.ts';

const userIdSchema = z
  .int()
  .min(0)
  .max(2 ** 32 - 2); // 2^32 - 1 means "no change" to chown(2)
const accessKeys = {
  access: z.enum(['rw', 'ro']).default('rw').meta({ public: true }),
  squash: z.enum(['none', 'root', 'all']).meta({ public: true }),
  anonuid: userIdSchema.default(overflowId),
  anongid: userIdSchema.default(overflowId),
  privileged: z.boolean().default(true).meta({ public: true }),
};
export const rootAccessSchema = z.strictObject({ ...accessKeys, squash: accessKeys.squash.default('none') });
export const sharedObjectSchema = z.strictObject({
  path: z
    .string()
    .superRefine((path, context) => {
      const problem = sharedPathProblem(path);
      if (problem !== undefined) context.addIssue({ code: 'custom', message: problem });
    })
    .meta({ public: true }),
  ...accessKeys,
  squash: accessKeys.squash.default('root'),
  tags: z.boolean().default(false).meta({ public: true }),
  async: z.boolean().default(false).meta({ public: true }),
});
/** `/home`, or `{ path: /home, access: ro, ... }`. */
export const sharedSchema = z
  .preprocess((value) => (typeof value === 'string' ? { path: value } : value), sharedObjectSchema)
  .meta({ shortForm: { type: 'string' } });

/**
 * Returns a hint for an unknown `key` at `path` that is meant as an option of exports(5). A guess by spelling would
 * turn `sync: true` into its opposite, `async: true`.
 */
export function exportOptionHint(path: readonly PropertyKey[], key: string): string | undefined {
  const example = '`shared: [{ path: /home, async: true }]` (farm docs images/shared-paths#faster-saving-with-async)';
  const setting = path.at(-2);
  if (key === 'options' && setting === 'shared') return `each option of a shared path is a key, as in ${example}`;
  if (key !== 'sync' && key !== 'async') return undefined;
  if (setting === 'mounts') return 'mount options go into `options`, and export options are set on the file server';
  return `the server syncs every change, unless you accept losses in a power cut for a shared path, as in ${example}`;
}
