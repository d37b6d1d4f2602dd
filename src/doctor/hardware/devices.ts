// Checks for `farm doctor` that images and templates can provide the nodes' `interfaces`, `mounts` and `disks`.

import { basename } from 'node:path';
import { isWithin } from '../../base/files/paths.ts';
import { packageNames } from '../../base/installed/packages.ts';
import { quoted } from '../../base/shell.ts';
import { bootBond } from '../../config/devices/interfaces.ts';
import type { Farm, Profile } from '../../config/farm.ts';
import { hasProgram, networkServiceOf, packageManagerOf } from '../../image/distros/traits.ts';
import { Images } from '../../image-store/images.ts';
import { type FarmOverlay, isOwnFile } from '../../overlays/farm-overlay.ts';
import { unresolvedMounts } from '../../overlays/unresolved-mounts.ts';
import type { Finding } from '../finding.ts';
import { imagesLacking } from '../images-lacking.ts';

type Warning = Omit<Finding, 'state'>;

const mountPackages = new Map([
  ['nfs', 'nfs-common'],
  ['nfs4', 'nfs-common'],
  ['cifs', 'cifs-utils'],
  ['ceph', 'ceph-common'],
  ['glusterfs', 'glusterfs-client'],
  ['lustre', "your vendor's Lustre client"],
]);
const formatPackages = { ext4: 'e2fsprogs', xfs: 'xfsprogs', btrfs: 'btrfs-progs' };

/** A farm's replacement of one of these built-in files must use the key too. */
const templatesByKey = { interfaces: /^etc\/hosts(\.hbs)?$/, mounts: /^etc\/fstab\$\$HOST=\{\{node\.name/ };

export function deviceFindings(farm: Farm, overlay: FarmOverlay): readonly Finding[] {
  const profiles = [...new Set(farm.nodes.map(({ profile }) => profile))];
  const withoutBond = imagesLacking(farm, 'makesBond');
  const images = new Images(farm.directory, []);
  const warnings = [
    ...profiles.flatMap((profile) => [
      ...missingPrograms(images, profile),
      ...bondWarnings(profile, withoutBond),
      ...quotaWarnings(farm, profile),
    ]),
    ...replacedTemplates(farm, profiles, overlay),
    ...unresolvedMounts(farm, () => overlay.files).map((warning) => ({ check: 'mounts', ...warning })),
  ];
  return [...new Map(warnings.map((each) => [each.message, { ...each, state: 'warn' as const }])).values()];
}

function* missingPrograms(images: Images, profile: Profile): Iterable<Warning> {
  const needed = [...neededPrograms(profile)];
  const root = needed.length === 0 ? undefined : images.root(images.current(profile.image));
  if (root === undefined) return;
  const hint = (name: string): string => `build or import the image again with ${name}`;
  if (profile.interfaces.length > 0 && networkServiceOf(root) === undefined)
    yield {
      check: 'interfaces',
      message: `image ${profile.image} has neither systemd-networkd nor NetworkManager, which \`interfaces\` needs`,
      hint: `${hint('one of them')}, or write templates for its own network service (farm docs nodes/networks)`,
    };
  for (const [key, path, name] of needed) {
    if (hasProgram(root, basename(path))) continue;
    const message = `image ${profile.image} has no /usr/${path}, which \`${key}\` needs`;
    yield { check: key, message, hint: hint(packageNames(packageManagerOf(root) ?? 'apt-get', [name])) };
  }
}

function* neededPrograms({ interfaces, mounts, disks }: Profile): Iterable<[key: string, path: string, name: string]> {
  if (interfaces.length > 0) yield ['interfaces', 'sbin/ip', 'iproute2'];
  for (const { type = 'nfs' } of mounts) {
    const name = mountPackages.get(type);
    if (name !== undefined) yield ['mounts', `sbin/mount.${type}`, name];
  }
  for (const { scratch, format = 'ext4' } of disks) {
    yield ['disks', 'bin/systemd-repart', 'systemd-repart'];
    if (scratch !== undefined) yield ['disks', `sbin/mkfs.${format}`, formatPackages[format]];
  }
}

function* bondWarnings(profile: Profile, withoutBond: readonly string[]): Iterable<Warning> {
  if (bootBond(profile) === undefined) return;
  const { image, loader } = profile;
  const check = 'interfaces';
  if (withoutBond.includes(image))
    yield {
      check,
      message: `the initramfs of image ${image} cannot make a bond`,
      hint: 'build or import the image again',
    };
  if (loader === 'nbi')
    yield {
      check,
      message: 'the loader nbi cannot tell the initramfs to make a bond',
      hint: 'choose another `loader`',
    };
}

function* quotaWarnings({ users, userQuota }: Farm, { mounts }: Profile): Iterable<Warning> {
  for (const { name } of mounts)
    if (users.some(({ home, quota = userQuota }) => Number.isFinite(quota) && isWithin(home, name)))
      yield {
        check: 'mounts',
        message: `the quotas of farm.yaml do not apply to the homes in ${name}, which another server has`,
        hint: 'set quotas on that server (farm docs nodes/storage)',
      };
}

function* replacedTemplates(farm: Farm, profiles: readonly Profile[], { good }: FarmOverlay): Iterable<Warning> {
  for (const key of ['interfaces', 'mounts'] as const) {
    const own = good.values().find((file) => templatesByKey[key].test(file.path) && isOwnFile(farm.directory, file));
    if (own === undefined || profiles.every((profile) => profile[key].length === 0)) continue;
    if (own.body.kind !== 'template' || !own.body.bytes.includes(`${key}}}`))
      yield {
        check: key,
        message: `${own.origin} replaces the built-in file, and lacks its lines for \`${key}\``,
        hint: `take them from: farm overlay diff ${quoted(own.path)}`,
      };
  }
}
