// Writes new users into farm.yaml: all of them, or none.
import { parseFarm } from '../config/config.ts';
import { type EditedConfig, editConfig } from '../edit/edit-config.ts';
import { entrySpans } from '../edit/map-text.ts';
import { insertUsers, setStatuses } from '../edit/users-text.ts';
import { hashPassword } from './passwords.ts';
import type { Person, Secret } from './person.ts';
import { planUsers, type UsersPlan } from './plan-users.ts';
import { takenAccounts } from './taken-accounts.ts';

export interface AddedUsers extends EditedConfig, UsersPlan {}

/**
 * Calls `secretOf` for each new user without a password, after validation but before locking farm.yaml, since it may
 * prompt. Throws `users.invalid` and the errors of `editConfig`.
 */
export async function addUsers(
  directory: string,
  people: readonly Person[],
  secretOf: (person: Person) => Promise<Secret>,
  dryRun: boolean,
): Promise<AddedUsers> {
  const hashes = new Map<Person, string | undefined>();
  const edit = async (isTrial: boolean): Promise<AddedUsers> => {
    let plan: UsersPlan = { added: [], known: [], closed: new Map(), notes: [] };
    const change = (text: string): string => {
      plan = planUsers(people, takenAccounts(parseFarm(text, directory)), new Set(entrySpans(text, 'users')?.keys()));
      const entries = plan.added.map(({ person, entry }) => ({ ...entry, password: hashes.get(person) }));
      return insertUsers(setStatuses(text, plan.closed), entries);
    };
    const edited = await editConfig(directory, change, isTrial);
    return { ...edited, ...plan };
  };
  for (const { person } of (await edit(true)).added)
    hashes.set(person, hashOf(person.secret ?? (await secretOf(person))));
  return await edit(dryRun);
}

/** Returns the value of `password` in farm.yaml. */
export function hashOf(secret: Secret): string | undefined {
  if (secret.kind === 'none') return undefined;
  return secret.kind === 'hash' ? secret.hash : hashPassword(secret.text);
}
