// The key `sssd` of farm.yaml.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod';
import { overlayDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { defineSettings } from '../../config/feature-settings.ts';
import { trustOf } from '../../config/trust.ts';
import { withPackages } from '../../image/recipe-packages.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    readonly sssd: boolean;
  }
}

export const packages = ['sssd-ldap', 'libnss-sss', 'libpam-sss'];

export const settings = defineSettings({
  keys: { sssd: z.boolean().default(false).meta({ public: true }) },
  toFarm: ({ sssd }) => ({ sssd, hasOtherUsers: sssd }),
  templateValues: (farm) => ({ sssd: farm.sssd, sssdOnServer: runsOnServer(farm) }),
  serverOnlyPaths: (farm) =>
    trustOf(farm).checksLogins ? ['etc/sssd', ...(farm.sssd ? ['etc/krb5.keytab'] : [])] : [],
  completeRecipe: (recipe, farm) =>
    runsOnNodes(farm) && recipe.base === 'packages' ? withPackages(recipe, packages) : recipe,
});

/** A server that checks all logins also asks the directory, so that its nodes need no secret for that. */
export function runsOnServer(farm: Pick<Farm, 'sssd' | 'trust'>): boolean {
  return farm.sssd && trustOf(farm).checksLogins;
}

export function runsOnNodes(farm: Pick<Farm, 'sssd' | 'trust'>): boolean {
  return farm.sssd && !runsOnServer(farm);
}

/** Returns the directory that becomes SSSD's /etc/sssd. */
export function sssdDirectory(farm: string): string {
  return join(overlayDirectory(farm), 'etc/sssd');
}

/** Returns a text that changes with SSSD's files, which are copied when it starts on the server. */
export function configurationStamp(farm: string): string {
  const directory = sssdDirectory(farm);
  if (!existsSync(directory)) return '';
  // An editor's hidden files must not cause a restart.
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => !/(^|\/)\./.test(name));
  return names.map((name) => statSync(join(directory, name), { throwIfNoEntry: false })?.ctimeMs).join();
}
