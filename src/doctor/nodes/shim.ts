// Names the nodes whose own systems shim can affect, and the CAs that a PC needs for the shim of their images.
import { join } from 'node:path';
import { mayGetShim, shimRisk } from '../../boot/loader-choice.ts';
import { imagesDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { authoritiesText, shimAuthorities } from '../../image/distros/secure-boot.ts';
import type { Finding } from '../finding.ts';

export function shimFindings({ directory, nodes, autoShim }: Farm): readonly Finding[] {
  const affected = nodes.filter(({ profile }) => mayGetShim(profile.loader, autoShim));
  if (affected.length === 0) return [];
  const ofImages = [...new Set(affected.map(({ profile }) => profile.image))].flatMap((image) => {
    const years = shimAuthorities(join(imagesDirectory(directory), image, 'current/loaders'));
    // Other checks report an image that is not built, or has no shim.
    return years === undefined ? [] : `the shim of image ${image} is ${authoritiesText(years)}`;
  });
  const names = foldNames(affected.map(({ name }) => name));
  return [`${names} can get shim; under Secure Boot, ${shimRisk}`, ...ofImages].map((message) => ({
    check: 'Secure Boot',
    state: 'ok',
    message,
  }));
}
