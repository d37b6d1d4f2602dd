// systemd configuration that boots only what a diskless node needs. Other units start shortly after (farm-later.target)
// or on demand.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RecipeFile } from './recipe-file.ts';

const units = 'etc/systemd/system';

/** Units moved to farm-later.target, by their original target. */
const deferredUnits: Readonly<Record<string, readonly string[]>> = {
  'sysinit.target': [
    'dev-hugepages.mount',
    'dev-mqueue.mount',
    'proc-sys-fs-binfmt_misc.automount',
    'sys-fs-fuse-connections.mount',
    'sys-kernel-config.mount',
    'sys-kernel-debug.mount',
    'sys-kernel-tracing.mount',
    'systemd-ask-password-console.path',
    'systemd-pstore.service',
    'systemd-random-seed.service',
    'systemd-timesyncd.service',
    'systemd-udev-trigger.service',
  ],
  'sockets.target': [
    'systemd-creds.socket',
    'systemd-hostnamed.socket',
    'systemd-initctl.socket',
    'systemd-sysext.socket',
    'systemd-udevd-control.socket',
    'systemd-udevd-kernel.socket',
  ],
  'multi-user.target': ['dbus.service', 'systemd-ask-password-wall.path', 'systemd-logind.service'],
  'timers.target': ['fstrim.timer'],
};

/**
 * Units removed from boot. mount.nfs(8) starts rpcbind and related units when locking is needed. The rest are useless
 * on a node whose root is already mounted, whose journal is volatile and whose device nodes exist.
 */
const onDemandUnits: Readonly<Record<string, readonly string[]>> = {
  'sysinit.target': [
    'kmod-static-nodes.service',
    'ldconfig.service',
    'systemd-firstboot.service',
    'systemd-hibernate-clear.service',
    'systemd-hwdb-update.service',
    'systemd-journal-catalog-update.service',
    'systemd-journal-flush.service',
    'systemd-pcrmachine.service',
    'systemd-pcrphase-sysinit.service',
    'systemd-pcrphase.service',
    'systemd-repart.service',
    'systemd-sysusers.service',
    'systemd-tmpfiles-setup-dev-early.service',
    'systemd-tmpfiles-setup-dev.service',
    'systemd-tpm2-setup-early.service',
    'systemd-tpm2-setup.service',
    'systemd-udev-load-credentials.service',
    'systemd-udevd.service',
    'systemd-update-done.service',
  ],
  'sockets.target': ['rpcbind.socket', 'systemd-pcrextend.socket', 'systemd-pcrlock.socket'],
  'multi-user.target': ['nfs-client.target', 'rpcbind.service'],
  'remote-fs.target': ['nfs-client.target'],
  'local-fs.target': ['run-lock.mount', 'systemd-remount-fs.service'],
};

/**
 * Returns the files for an image whose recipe says `start: needed`. `imagesSource` is the directory of farm's recipes.
 */
export function quickStartFiles(imagesSource: string): readonly RecipeFile[] {
  const file = (name: string, path: string): RecipeFile => ({
    path: `${units}/${path}`,
    kind: 'file',
    content: readFileSync(join(imagesSource, 'quick-start', name)),
    mode: 0o644,
  });
  const link = (path: string, target: string): RecipeFile => ({ path: `${units}/${path}`, kind: 'symlink', target });
  // Pointing the .wants link at /dev/null removes a unit from boot but leaves it usable (systemd.unit(5)).
  const masks = [deferredUnits, onDemandUnits].flatMap((table) =>
    Object.entries(table).flatMap(([target, names]) =>
      names.map((name) => link(`${target}.wants/${name}`, '/dev/null')),
    ),
  );
  const deferredLinks = Object.values(deferredUnits).flatMap((names) =>
    names.map((name) => link(`farm-later.target.wants/${name}`, `/usr/lib/systemd/system/${name}`)),
  );
  return [
    ...masks,
    ...deferredLinks,
    ...['farm-later.target', 'farm-later.timer', 'serial-getty@.service'].map((name) => file(name, name)),
    link('multi-user.target.wants/farm-later.timer', '../farm-later.timer'),
    file('devices.conf', 'device.d/farm.conf'),
    file('display-manager.conf', 'display-manager.service.d/farm.conf'),
    file('logind.conf', 'systemd-logind.service.d/farm.conf'),
  ];
}
