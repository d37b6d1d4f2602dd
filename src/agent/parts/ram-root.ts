// The part that keeps a root in RAM up to date with farm.yaml and the overlays.
import { existsSync } from 'node:fs';
import { errorMessage } from '../../base/errors.ts';
import { listingPath, overlayPollMs } from '../../cluster/messages/server/overlay.ts';
import { OverlayFollower } from '../ram-root/follower.ts';
import type { Part, Wiring } from '../wiring.ts';

/** Where images/initramfs/init.d/ram-root.sh has mounted the squashfs. */
const imageMount = '/run/farm/below';

export function followOverlay({ settings, keys, log }: Wiring): Part {
  if (!existsSync(imageMount) || !existsSync(`/${listingPath}`)) return {};
  const { server, serverPort: port } = settings;
  let follower: OverlayFollower;
  try {
    follower = new OverlayFollower({ server, port, key: () => keys()[0], root: '/', image: imageMount, log });
  } catch (error) {
    log('warn', 'overlay.unfollowed', { reason: errorMessage(error) });
    return {};
  }
  let isUpdating = false;
  const timer = setInterval(() => {
    if (isUpdating) return;
    isUpdating = true;
    void follower.update().finally(() => {
      isUpdating = false;
    });
  }, overlayPollMs);
  return { leave: () => clearInterval(timer) };
}
