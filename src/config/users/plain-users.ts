// Validates the one-line users of farm.yaml, and remembers the result for each line. A command reads the file before and
// after its edit, and the server after every edit, while nearly all of these lines stay the same.
import { type FarmConfig, farmSchemas } from '../schema.ts';
import { accountNameSchema } from './accounts.ts';
import { userLineValues } from './user-lines.ts';

export type UserConfig = FarmConfig['users'][string];

/** The users of the last valid file, by their lines. */
let known = new Map<string, UserConfig>();

/** Returns the users by name; undefined if one is invalid, or is there twice. */
export function plainUsers(
  lines: readonly (readonly [name: string, line: string])[],
): ReadonlyMap<string, UserConfig> | undefined {
  const byName = new Map<string, UserConfig>();
  const byLine = new Map<string, UserConfig>();
  for (const [name, line] of lines) {
    const user = known.get(line) ?? validUser(name, line);
    if (user === undefined || byName.has(name)) return undefined;
    byName.set(name, user);
    byLine.set(line, user);
  }
  known = byLine;
  return byName;
}

function validUser(name: string, line: string): UserConfig | undefined {
  // The strings of a user would otherwise be views of the whole file, and keep each version of that in memory.
  const values = userLineValues(structuredClone(line));
  return accountNameSchema.safeParse(name).success ? farmSchemas().user.safeParse(values).data : undefined;
}
