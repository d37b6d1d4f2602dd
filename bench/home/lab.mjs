// Runs farm and the kernel's nfsd in one QEMU guest, on one virtual disk whose syncs reach the host's. The clients
// stay on the host. The guest's CPU is emulated, so computing weighs far more than on a real server.
import { cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { address, clientAddress, imagesFor, writeFarm } from '../nfs/servers.mjs';
import { formatOptions } from './disk.mjs';
import { addTap, startGuest } from './guest.mjs';
import { sharedHome } from './host.mjs';
import { numbers, uidOf } from './user.mjs';

export const labLoads = ['unpack', 'status', 'save'];
const nodes = numbers(8);
const nfsd = { name: 'kernel nfsd', port: 2050, mountPort: 20_048, homes: '/srv/home' };
/** The default of Debian 13. */
const nfsdThreads = 16;
const commandSecondsMax = 180;

const makeHomes = (path) =>
  nodes.map((node) => `install -d -m 700 -o ${uidOf(node)} -g ${uidOf(node)} ${path}/u${node}`).join(' && ');

/** Writes what the guest needs: a farm with a small image, and each build. */
async function writeFiles(files, farms, settings) {
  await imagesFor({ smoke: true }, files);
  writeFarm(files, '/images', nodes.length, `${sharedHome}\n${settings}`, {
    nic: 'eth0',
    server: address,
    clientAddress,
  });
  for (const [index, { command }] of farms.entries()) {
    for (const part of ['bin', 'dist', 'images', 'templates', 'src/features', 'package.json'])
      cpSync(join(dirname(command), '..', part), join(files, `build${index}`, part), { recursive: true });
  }
}

const farmIn = (name, build) => ({
  server: { name, port: 2049, homes: '/home' },
  start: [
    'cp -a /farm /srv/',
    makeHomes('/srv/farm/shared/home'),
    `: >/farm.log; /usr/lib/farm/runtime/bin/node ${build}/bin/farm -C /srv/farm serve --only nfs --log-format json >/farm.log 2>&1 & farm=$!`,
    'while kill -0 $farm && ! grep -q serve.ready /farm.log; do sleep 1; done; cat /farm.log; kill -0 $farm',
  ],
  stop: ['kill $farm; wait $farm; true'],
});

const peer = {
  server: nfsd,
  start: [
    makeHomes(nfsd.homes),
    'modprobe nfsd && { mountpoint -q /proc/fs/nfsd || mount -t nfsd nfsd /proc/fs/nfsd; }',
    `exportfs -o rw,sync,no_subtree_check ${address}/16:${nfsd.homes}`,
    `rpc.mountd --foreground --port ${nfsd.mountPort} & mountd=$!`,
    `rpc.nfsd --no-nfs-version 4 --port ${nfsd.port} ${nfsdThreads}`,
    `until ss -ltn | grep -q :${nfsd.mountPort}; do sleep 1; done`,
  ],
  stop: ['rpc.nfsd 0; exportfs -ua; kill $mountd; wait $mountd; exportfs -f'],
};

/** Returns the servers to compare, as hostServers does. Only one runs at a time, on a new file system. */
export async function labServers({ directory, images, farms, peers, settings, sizes }) {
  await writeFiles(join(directory, 'files'), farms, settings);
  addTap(nodes.map(clientAddress));
  const guest = await startGuest(directory, images, address);
  const run = async (...lines) => {
    for (const line of lines) await guest.run(line, commandSecondsMax);
  };
  await run('modprobe ext4', ': >/etc/resolv.conf; mkdir -p /run/rpcbind && rpcbind');
  const sides = [
    ...farms.map(({ name }, index) => farmIn(name, `/build${index}`)),
    ...(peers.includes('nfsd') ? [peer] : []),
  ];
  return sides.map(({ server, start, stop }) => ({
    name: server.name,
    async measure(load) {
      await run(`mke2fs ${formatOptions.join(' ')} /dev/vdc && mount /dev/vdc /srv`, ...start, 'sync');
      const figures = await load.run({ server, sizes });
      await run(...stop, 'until umount /srv; do sleep 1; done');
      return figures;
    },
  }));
}
