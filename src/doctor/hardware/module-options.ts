// Finds lines of modprobe.d that do not reach the drivers in a node's initramfs, for `farm doctor`.

import type { Farm } from '../../config/farm.ts';
import { ImageParts } from '../../image-store/image-parts.ts';
import { Images } from '../../image-store/images.ts';
import { type IgnoredRule, ModuleOptions } from '../../image-store/module-options.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import type { Finding } from '../finding.ts';

export function moduleOptionFindings(farm: Farm, overlay: readonly OverlayFile[]): readonly Finding[] {
  const images = new Images(farm.directory, []);
  const options = new ModuleOptions(farm.directory, new ImageParts(farm.directory));
  const findings = farm.nodes.flatMap((node) => {
    const version = images.current(node.profile.image);
    const ignored = version === undefined ? [] : options.of(farm, overlay, node, version).ignored;
    // The files in /usr belong to packages.
    return ignored
      .filter(({ rule }) => rule.path.startsWith('etc/'))
      .map((each) => findingOf(each, node.profile.image));
  });
  return [...new Map(findings.map((finding) => [finding.message, finding])).values()];
}

function findingOf({ rule: { path, command, module }, why }: IgnoredRule, image: string): Finding {
  const hints = {
    command: 'use `options` or `blacklist`, which the initramfs applies',
    argument: `this line cannot go on the kernel command line; put the file into image ${image}`,
  };
  const line = `/${path}: \`${command}\` for ${module}`.replace(/[^\x20-\x7e]/g, '?');
  return {
    check: 'drivers',
    state: 'warn',
    message: `${line} has no effect if the initramfs of image ${image} loads that module`,
    hint: hints[why],
  };
}
