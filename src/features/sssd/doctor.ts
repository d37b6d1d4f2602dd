// Checks for `farm doctor` that SSSD has its configuration, and is in the nodes' images or on the server.

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { shellWord } from '../../base/shell.ts';
import type { Farm } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { DoctorContext } from '../../feature.ts';
import { hasRecipe } from '../../image-store/make-image-hint.ts';
import { currentRoot, imagesOf } from '../../overlays/file-owners.ts';
import { serverFindings } from './on-server/findings.ts';
import { runsOnServer, sssdDirectory } from './settings.ts';

const check = 'sssd';

export async function doctor({ farm, status }: Pick<DoctorContext, 'farm' | 'status'>): Promise<readonly Finding[]> {
  const path = join(sssdDirectory(farm.directory), 'sssd.conf');
  if (runsOnServer(farm)) {
    const faults = configurationFindings(farm, path);
    return [...(faults.length > 0 ? faults : await serverFindings(farm, status)), ...imageSecretFindings(farm)];
  }
  if (farm.sssd) return [...configurationFindings(farm, path), ...imageFindings(farm)];
  const isSealed = trustOf(farm).checksLogins;
  if (!(hasSlurm(farm) || isSealed) || !existsSync(path)) return [];
  const message = isSealed
    ? `nothing uses ${path}, which the nodes of a sealed farm do not get`
    : "the nodes have an sssd.conf, but Slurm does not know the directory's users";
  return [{ check, state: 'warn', message, hint: 'write `sssd: true` into farm.yaml' }];
}

/** The field belongs to the feature slurm, without which this one must compile too. */
function hasSlurm(farm: Farm): boolean {
  return Reflect.get(farm, 'batch') !== undefined;
}

function configurationFindings(farm: Farm, path: string): readonly Finding[] {
  if (existsSync(`${path}.hbs`)) {
    const message = `${path}.hbs is a template, which SSSD on the server cannot use`;
    return hasSlurm(farm) || runsOnServer(farm)
      ? [{ check, state: 'bad', message, hint: 'make it a plain file, with mode 600' }]
      : [];
  }
  if (!existsSync(path))
    return [{ check, state: 'bad', message: `there is no ${path}`, hint: 'for an example, see: farm docs nodes/ldap' }];
  if ((statSync(path).mode & 0o077) !== 0)
    return [
      {
        check,
        state: 'bad',
        message: `others may read ${path}${runsOnServer(farm) ? '' : ', so SSSD refuses it'}`,
        hint: `chmod 600 ${shellWord(path)}`,
      },
    ];
  // A user who may not read the file cannot check it.
  const text = unlessError(['EACCES'], () => readInput(path, 'settings').toString());
  if (text === undefined || /^[ \t]*services[ \t]*=(?=.*\bnss\b)(?=.*\bpam\b)/m.test(text)) return [];
  const hint = 'write `services = nss, pam` into its section [sssd]';
  return [{ check, state: 'bad', message: `${path} does not start the services that logins need`, hint }];
}

/** An overlay cannot hide these files, since an image can also be downloaded whole. */
function imageSecretFindings({ directory, nodes }: Farm): readonly Finding[] {
  return imagesOf(nodes).flatMap((image) =>
    ['/etc/sssd/sssd.conf', '/etc/krb5.keytab']
      .filter((path) => existsSync(join(currentRoot(directory, image), path)))
      .map((path) => ({
        check,
        state: 'warn',
        message: `image ${image} has ${path}, which nodes do not need, and which can hold a password or key of the directory`,
        hint: `remove the file from the image, and change that password or key`,
      })),
  );
}

function imageFindings({ directory, nodes }: Farm): readonly Finding[] {
  return imagesOf(nodes).flatMap((image): Finding[] => {
    const root = currentRoot(directory, image);
    if (!existsSync(root) || existsSync(join(root, 'usr/sbin/sssd'))) return [];
    return [
      {
        check,
        state: 'warn',
        message: `image ${image} has no SSSD`,
        hint: hasRecipe(directory, image)
          ? `farm image build ${image}`
          : 'install SSSD in its root, and import it again',
      },
    ];
  });
}
