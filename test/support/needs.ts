// Skips a test where the machine lacks an ability of scripts/abilities.mjs, and tells `npm test` why.
import { join } from 'node:path';
import type { TestOptions } from 'vitest';

declare module 'vitest' {
  interface TaskMeta {
    lacks?: string;
  }
}

type Ability = 'root' | 'mappedFiles' | 'othersProcesses' | 'userNamespaces' | 'seteuid' | 'git' | 'nic';

const { lacking }: { lacking(names: readonly Ability[]): readonly string[] } = await import(
  join(import.meta.dirname, '../../scripts/abilities.mjs')
);

/** Returns the options of a test or suite. */
export function needs(...abilities: readonly Ability[]): TestOptions {
  const [lacks] = lacking(abilities);
  return lacks === undefined ? {} : { skip: true, meta: { lacks } };
}

/** For a test that checks less without an ability. */
export function can(ability: Ability): boolean {
  return lacking([ability]).length === 0;
}
