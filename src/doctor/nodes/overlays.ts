// Finds files in the farm's overlay and images that reach the nodes in vain.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { isWithin } from '../../base/files/paths.ts';
import { type Farm, serverName } from '../../config/farm.ts';
import { findIneffectiveFiles } from '../../image/root/ineffective-files.ts';
import { type FarmOverlay, isOwnFile } from '../../overlays/farm-overlay.ts';
import { currentRoot, imagesOf } from '../../overlays/file-owners.ts';
import { plainPath } from '../../overlays/overlay-templates.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import type { Finding } from '../finding.ts';

interface Context {
  readonly farm: Farm;
  /** Returns true if an image in use has this path. */
  readonly inImage: (path: string) => boolean;
  /** Returns true if the farm's overlay has this path, or a file below it. */
  readonly inOverlay: (path: string) => boolean;
  readonly text: string;
}

interface Rule {
  readonly path: RegExp;
  readonly applies: (context: Context) => boolean;
  readonly message: string;
  readonly hint: string;
}

const readBy = (path: RegExp, program: string, name: string): Rule => ({
  path,
  applies: ({ inImage }) => inImage('etc') && !inImage(program),
  message: `no image has ${name}, which would read it`,
  hint: 'describe the network with `interfaces` in farm.yaml (farm docs nodes/networks)',
});

const appliedBy = (path: RegExp, command: string): Rule => ({
  path,
  applies: ({ inImage }) => inImage('etc/.updated'),
  message: `nodes do not run ${command} at boot, which would apply it`,
  hint: `put the file into the image, and run: farm image exec IMAGE -- ${command}`,
});

const overriddenBy = (file: string, keys: readonly string[]): Rule => ({
  path: new RegExp(`^etc/systemd/${file}(\\.d/[^f-z].*)?$`),
  applies: ({ text, inOverlay }) =>
    !inOverlay(`etc/systemd/${file}.d/farm.conf`) && new RegExp(`^(${keys.join('|')})=`, 'm').test(text),
  message: `a built-in file is read later, and sets ${keys.join(' and ')}`,
  hint: `farm overlay edit /etc/systemd/${file}.d/farm.conf`,
});

const rules: readonly Rule[] = [
  readBy(/^etc\/network\/interfaces/, 'sbin/ifup', 'ifupdown'),
  readBy(/^etc\/netplan\//, 'usr/sbin/netplan', 'netplan'),
  readBy(/^etc\/NetworkManager\/system-connections\//, 'usr/sbin/NetworkManager', 'NetworkManager'),
  readBy(/^etc\/sysconfig\/network(-scripts)?\/ifcfg-/, 'etc/sysconfig', "Red Hat's or SUSE's network service"),
  readBy(/^etc\/systemd\/network\/.*\.network$/, 'usr/lib/systemd/systemd-networkd', 'systemd-networkd'),
  appliedBy(/^(etc|usr\/lib)\/sysusers\.d\//, 'systemd-sysusers'),
  appliedBy(/^etc\/ld\.so\.conf/, 'ldconfig'),
  appliedBy(/^etc\/udev\/hwdb\.d\//, 'systemd-hwdb update'),
  overriddenBy('journald.conf', ['Storage', 'RuntimeMaxUse']),
  overriddenBy('logind.conf', ['HandleLidSwitch']),
  overriddenBy('sleep.conf', ['AllowSuspend', 'AllowHibernation']),
  {
    path: /^etc\/hosts$/,
    applies: ({ text, farm }) => !text.includes(serverName(farm)),
    message: "it replaces farm's list of the server and the nodes",
    hint: 'delete it, and add your lines to a copy of that list: farm overlay edit /etc/hosts',
  },
  {
    path: /^etc\/fstab$/,
    applies: ({ text }) => /^\s*(\/dev\/|(PART)?(UUID|LABEL)=)(?!.*\b(nofail|noauto)\b)/m.test(text),
    message: 'it mounts a local disk, and a node without that disk would not finish its boot',
    hint: 'add the option nofail, or use `disks` in farm.yaml',
  },
  {
    path: /^etc\/(default\/grub|kernel\/cmdline|initramfs-tools\/|dracut\.conf)/,
    applies: () => true,
    message: "nodes boot with farm's loader and initramfs, which do not read it",
    hint: "use `kernel_args` in farm.yaml, or `modules` in the image's recipe",
  },
  {
    path: /^etc\/systemd\/network\/.*\.network$/,
    applies: ({ text, farm }) =>
      /^Name=.*\beth0(\s|$)/m.test(text) || farm.nodes.some(({ mac }) => mac && text.toLowerCase().includes(mac)),
    message: 'it seems to match the boot NIC, to which no such file applies, since the root depends on it',
    hint: 'use `interfaces.boot` in farm.yaml, or a drop-in in /etc/systemd/network/00-farm-boot.network.d',
  },
];

export function ineffectiveOverlayFindings(farm: Farm, { files, warnings }: FarmOverlay): readonly Finding[] {
  const own = ownFiles(farm, files);
  const roots = imagesOf(farm.nodes).map((image) => currentRoot(farm.directory, image));
  const inImage = (path: string): boolean => roots.some((root) => existsSync(join(root, path)));
  const inOverlay = (path: string): boolean => own.some((file) => isWithin(file.path, path));
  const ineffective = own.flatMap(({ path, origin, body }) =>
    rules
      .filter((rule) => rule.path.test(path))
      .filter(({ applies }) =>
        applies({ farm, inImage, inOverlay, text: body.kind === 'bytes' ? body.bytes.toString() : '' }),
      )
      .map(({ message, hint }) => ({ message: `${origin}: ${message}`, hint })),
  );
  return [
    ...warnings.map((message) => ({ message, hint: 'correct the file: farm overlay edit FILE' })),
    ...ineffective,
  ].map((finding) => ({ check: 'templates', state: 'warn', ...finding }));
}

export function ineffectiveImageFindings(farm: Farm, { files }: FarmOverlay): readonly Finding[] {
  const own = ownFiles(farm, files);
  return imagesOf(farm.nodes).flatMap((image) =>
    findIneffectiveFiles(currentRoot(farm.directory, image))
      .filter(({ path }) => !own.some((file) => isWithin(file.path, path)))
      .map(({ message, hint }): Finding => ({ check: `image ${image}`, state: 'warn', message, hint })),
  );
}

/** Returns one rendering of each of the farm's own files, under the path that nodes see. */
function ownFiles({ directory }: Farm, files: readonly OverlayFile[]): readonly OverlayFile[] {
  return [...new Map(files.map((file) => [file.origin, file])).values()]
    .filter((file) => isOwnFile(directory, file))
    .map((file) => ({ ...file, path: plainPath(file.path) }));
}
