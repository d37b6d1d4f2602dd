// `farm doctor` checks that users have passwords, and that the PAM of nodes reaches the server, where logins depend on it.

import { FarmError } from '../base/errors.ts';
import type { Farm } from '../config/farm.ts';
import { trustOf, usersWithoutLogin } from '../config/trust.ts';
import type { Finding } from '../doctor/finding.ts';
import { RootView } from '../image/distros/root-view.ts';
import { effectiveConfiguration, pamFiles } from '../image/distros/traits.ts';
import { Images } from '../image-store/images.ts';
import { imagesOf } from '../overlays/file-owners.ts';
import type { Base } from '../vfs/base.ts';
import type { OverlayFile } from '../vfs/graft.ts';

/** The most logins that a finding names, which is about one class. */
const maxNames = 30;

export function passwordFindings(farm: Farm, overlay: readonly OverlayFile[]): readonly Finding[] {
  return [...missingPasswordFindings(farm), ...pamFindings(farm, overlay)];
}

function missingPasswordFindings(farm: Farm): readonly Finding[] {
  const users = usersWithoutLogin(farm);
  return [users.filter(({ isFromServer }) => !isFromServer), users.filter(({ isFromServer }) => isFromServer)].flatMap(
    (some) => {
      const [first] = some;
      if (first === undefined) return [];
      const names = some.slice(0, maxNames).map(({ name }) => name);
      const others = some.length > maxNames ? ` and ${some.length - maxNames} more` : '';
      return {
        check: 'passwords',
        state: 'warn',
        message: `the farm is ${farm.trust}, so ${names.join(', ')}${others} cannot log in without a password`,
        hint: first.isFromServer ? `passwd ${first.name}` : `farm user passwd --make-password ${names.join(' ')}`,
      };
    },
  );
}

function pamFindings(farm: Farm, overlay: readonly OverlayFile[]): readonly Finding[] {
  const hasUsers = farm.users.length > 0 || farm.usersFromServer !== undefined || farm.hasOtherUsers === true;
  const mustChange = farm.users.some(({ mustChangePassword }) => mustChangePassword);
  const checksLogins = trustOf(farm).checksLogins && hasUsers;
  const needed = [...(checksLogins || mustChange ? ['auth'] : []), ...(mustChange ? ['password'] : [])];
  if (needed.length === 0) return [];
  // The accounts are most of a large farm's files, and have no effect on PAM's.
  const images = new Images(
    farm.directory,
    overlay.filter(({ path }) => !path.startsWith('etc/userdb/')),
  );
  return imagesOf(farm.nodes).flatMap((name) => {
    const base = currentBase(images, name);
    const root = base && new RootView(base);
    // Nobody of farm.yaml logs in on an image without PAM, such as minimal.
    if (root === undefined || effectiveConfiguration(root, 'etc/pam.d/other') === undefined) return [];
    return needed
      .flatMap((type) => fileWithoutHook(root, type).map((path) => ({ type, path })))
      .map(({ type, path }) => ({
        check: 'passwords',
        state: 'warn',
        message:
          `the PAM configuration of image ${name} does not ask the server, so ` +
          `${type === 'auth' && checksLogins ? 'users cannot log in' : 'must_change_password can lock users out'}`,
        hint: `begin the image's /${path}, or your overlay of it, with: ${type} include farm-${type}`,
      }));
  });
}

/** Returns undefined for an image that is missing or damaged, which other checks report. */
function currentBase(images: Images, name: string): Base | undefined {
  const version = images.current(name);
  try {
    return version === undefined ? undefined : images.base(version);
  } catch (error) {
    if (error instanceof FarmError && error.code === 'image.damaged') return undefined;
    throw error;
  }
}

function fileWithoutHook(root: RootView, type: string): readonly string[] {
  const paths = pamFiles(root, type);
  if (paths.length === 0) return [`etc/pam.d/common-${type}`];
  return paths.filter((path) => root.text(path)?.includes(`farm-${type}`) !== true).slice(0, 1);
}
