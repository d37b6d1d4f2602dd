// Turns the devices that nodes report without a driver or firmware into findings of `farm doctor`.
import { join } from 'node:path';
import type { LackingDevice } from '../../cluster/messages/server/facts.ts';
import { imagesDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { debianPackageOf, notPackaged } from '../../image/boot/firmware-packages.ts';
import type { ImageManifest } from '../../image/manifest.ts';
import { readManifest } from '../../image/manifest.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import type { Finding } from '../finding.ts';

const nouns = { network: 'network card', graphics: 'graphics card', sound: 'sound card', usb: 'USB controller' };

/** Nodes that lack the same in the same image share a finding. */
export function lackingDeviceFindings(farm: Farm, nodes: readonly NodeStatus[]): readonly Finding[] {
  const images = new Map(farm.nodes.map(({ name, profile }) => [name, profile.image]));
  const groups = new Map<string, { device: LackingDevice; image: string; isOutdated: boolean; names: Set<string> }>();
  for (const { name, agent, nextImage } of nodes) {
    const image = images.get(name);
    if (image === undefined) continue;
    for (const device of agent?.lackingDevices ?? []) {
      const isOutdated = nextImage !== undefined;
      const key = `${image} ${isOutdated} ${describe(device)}`;
      const group = groups.getOrInsertComputed(key, () => ({ device, image, isOutdated, names: new Set() }));
      group.names.add(name);
    }
  }
  return [...groups.values()].map(({ device, image, isOutdated, names }) => ({
    check: 'drivers',
    state: 'warn',
    message: `${foldNames([...names])}: ${describe(device)}`,
    hint: isOutdated ? 'restart them first, since their image has changed' : hintFor(device, farm, image),
  }));
}

function describe({ kind, id, driver, firmware }: LackingDevice): string {
  const device = `the ${nouns[kind]} ${id}`;
  if (firmware !== undefined) return `${device} lacks the firmware ${firmware}`;
  return driver === undefined ? `${device} has no driver` : `the driver ${driver} did not accept ${device}`;
}

function hintFor({ driver, firmware }: LackingDevice, { directory }: Farm, image: string): string {
  if (firmware !== undefined) {
    const { suite = '', packages = {} } = readManifest(join(imagesDirectory(directory), image, 'current')) ?? {};
    return firmwareHint(firmware, { name: image, suite, packages });
  }
  const hint = `give image ${image} a newer kernel, or the vendor's driver (farm docs images/software#drivers)`;
  return driver === undefined ? hint : `\`dmesg\` on the node tells why; if the device is too new, ${hint}`;
}

/** Returns the hint for a missing firmware file, which names its package in the image's distribution. */
export function firmwareHint(
  file: string,
  { name, suite, packages }: Pick<ImageManifest, 'name' | 'suite' | 'packages'>,
): string {
  const isUbuntu = 'ubuntu-keyring' in packages;
  const isDebian = !isUbuntu && 'debian-archive-keyring' in packages;
  const sof = isUbuntu ? 'firmware-sof-signed' : 'alsa-sof-firmware (or sof-firmware)';
  const general = file.startsWith('intel/sof') ? sof : 'linux-firmware';
  const found = isDebian ? debianPackageOf(file, suite) : general;
  if (found === undefined) return `find its package with \`apt-file search ${file}\`, and add it to image ${name}`;
  if (found === notPackaged)
    return `Debian has no package with it; add the vendor's file to /lib/firmware of image ${name}`;
  if (found in packages)
    return `${found} of image ${name} lacks that file; if the device does not work, install a newer version`;
  return isDebian
    ? `add the package ${found} to image ${name}, with \`components: [main, non-free-firmware]\` in its recipe`
    : `add the package ${found} to image ${name}`;
}
