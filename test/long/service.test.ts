// Tests what the server's service may write under a real systemd, for a farm with parts on other disks.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { quoted } from '../../src/base/shell.ts';
import { top } from '../support/farm-under-test.ts';
import { startFreshServer } from '../support/fresh-debian.ts';

it.each([
  { home: 'a directory', prepareHome: 'true' },
  { home: 'a link', prepareHome: 'mv /home /var/lib/homes; ln -s /var/lib/homes /home' },
])(
  "the service may write where the farm's links lead, and sees a replaced disk; /home is $home",
  async ({ prepareHome }) => {
    const { run, srv, end } = await startFreshServer({ systemd: true });
    onTestFinished(end);
    execFileSync(process.execPath, [join(top, 'scripts/package-deb.mjs'), '--without-node', '--out', srv], {
      stdio: 'pipe',
    });
    await run(/* sh */ `
    dpkg -i farm_*.deb
    until [ -S /run/systemd/private ]; do sleep 0.1; done
    systemctl is-system-running --wait || true
    ip link add eth1 up type veth peer name pc
    ip link set pc up
    ip address add 10.11.0.1/24 dev eth1
    farm init room --interface eth1 < /dev/null

    mkdir -p '/var/lib/large disk' /var/lib/logs /mnt/disk room/state room/shared
    mv room/state '/var/lib/large disk/'
    ln -s '/var/lib/large disk/state' room/state
    ln -s /var/lib/logs room/state/node-logs
    ${prepareHome}
    ln -s /home room/shared/home
    ln -s /mnt/absent room/shared/old
    mount --make-rshared /
    mount -t tmpfs first /mnt/disk
    mkdir /mnt/disk/data
    ln -s /mnt/disk/data room/shared/data
    farm -C room unit --install`);

    const inService = /* sh */ 'nsenter --mount --target "$(systemctl show farm --property MainPID --value)"';
    const parts = ['/var/lib/large disk/state', '/var/lib/logs', '/home', '/mnt/disk/data'];
    const others = ['/var/lib/large disk', '/mnt', '/root', '/etc'];
    const writable = await run(/* sh */ `
    set -- ${[...parts, ...others].map(quoted).join(' ')}
    for path; do
      if ${inService} touch "$path/probe" 2> /dev/null; then echo "$path"; fi
    done`);
    expect(writable.split('\n')).toEqual(parts);

    const onNewDisk = await run(/* sh */ `
    umount --lazy /mnt/disk
    mount -t tmpfs second /mnt/disk
    mkdir /mnt/disk/data
    ${inService} touch /srv/room/shared/data/saved
    ls /mnt/disk/data`);
    expect(onNewDisk).toBe('saved');
  },
);
