// Finds programs that an imported root needs on a node and does not have, with the packages that bring them.
// The packages are those of images/debian-13.yaml.
import { fileAt, type RootFiles } from '../root/links.ts';

export interface Lack {
  /** Clause that names the missing program: `no /usr/bin/node: its nodes boot, but ...`. */
  readonly clause: string;
  /** Name of the package in Debian and Ubuntu. */
  readonly package: string;
}

const init = 'sbin/init';
const systemd = ['usr/lib/systemd/systemd', 'lib/systemd/systemd'];
const libraries = ['usr/lib/x86_64-linux-gnu', 'lib/x86_64-linux-gnu', 'usr/lib64', 'lib64', 'usr/lib'];

/** Programs that a node needs, each under any of several paths. The network is not among them: the initramfs has set it up, and its address is kept. */
const needed: readonly (Lack & { readonly anyOf: readonly string[] })[] = [
  { anyOf: ['usr/bin/node'], clause: 'no /usr/bin/node: its nodes boot, but do not join the cluster', package: 'nodejs' },
  {
    anyOf: ['usr/lib/systemd/systemd-udevd', 'lib/systemd/systemd-udevd', 'usr/bin/udevadm', 'sbin/mdev'],
    clause: 'no udev: its nodes load no drivers but those of the initramfs',
    package: 'udev',
  },
  { anyOf: ['usr/sbin/modprobe', 'sbin/modprobe'], clause: 'no modprobe: its nodes load no drivers but those of the initramfs', package: 'kmod' },
  { anyOf: ['usr/sbin/mount.nfs', 'sbin/mount.nfs'], clause: 'no mount.nfs: `shared` paths are not mounted', package: 'nfs-common' },
  {
    anyOf: libraries.map((directory) => `${directory}/libnss_systemd.so.2`),
    clause: 'no nss-systemd: users of farm.yaml are unknown on its nodes',
    package: 'libnss-systemd',
  },
];

/** Returns the missing programs, the most important first. */
export function lacking(files: RootFiles): readonly Lack[] {
  const leads = (path: string): boolean => fileAt(files, path) !== undefined;
  const unstarted = leads('sbin/openrc-run') ? 'OpenRC starts the agent, and no units of overlays' : 'units of overlays, the agent among them, are not started';
  const first: readonly Lack[] = !leads(init)
    ? [{ clause: 'no /sbin/init: nodes that boot it stop at once, unless an overlay brings one', package: 'systemd-sysv' }]
    : systemd.some(leads)
      ? []
      : [{ clause: `an /sbin/init that is not systemd: ${unstarted}`, package: 'systemd-sysv' }];
  return [...first, ...needed.filter(({ anyOf }) => !anyOf.some(leads)).map(({ clause, package: name }) => ({ clause, package: name }))];
}

/** Returns true if the root has Debian's or Ubuntu's packages. */
export function hasApt(files: RootFiles): boolean {
  return fileAt(files, 'usr/bin/apt-get') !== undefined;
}
