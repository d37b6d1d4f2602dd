// Builds the error for an unknown kernel package, with suggestions.

import { FarmError } from '../../base/errors.ts';
import { didYouMean } from '../../base/validation-errors.ts';
import { compareVersions } from '../versions.ts';

const prefix = 'linux-image-';
/** Names without a digit after `linux-image-` are metapackages, including Ubuntu's `linux-image-generic-6.8`. */
const versionedKernelPattern = /^linux-image-[0-9]/;

export function noSuchKernel(suite: string, kernel: string, known: readonly string[]): FarmError {
  const packages = known.filter((name) => !/-(dbg|unsigned|template)(-|$)/.test(name));
  const metapackages = packages.filter((name) => !versionedKernelPattern.test(name)).sort();
  const versions = packages
    .filter((name) => versionedKernelPattern.test(name))
    .sort((a, b) => compareVersions(b.slice(prefix.length), a.slice(prefix.length)));
  const [newest] = versions;
  const more =
    newest === undefined
      ? ''
      : `${metapackages.length === 0 ? '' : '; and '}${versions.length} of one version each, such as ${newest}`;
  return new FarmError(
    'image.kernel',
    `${suite} has no kernel package ${kernel}${didYouMean(kernel, packages)}`,
    `it has: ${metapackages.join(', ')}${more}`,
  );
}
