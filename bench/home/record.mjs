// Records what Linux's NFS client sends while a command runs in an empty home. The client is a QEMU guest that can
// reach only farm. Needs root, and takes a few minutes.
//   node bench/home/record.mjs > bench/home/firefox.txt
//   node bench/home/record.mjs --classroom > bench/home/firefox-classroom.txt
// --classroom runs the command on the classroom image, with the defaults that its recipe has now.
// --keep keeps the capture and the logs.
import { once } from 'node:events';
import { chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { flag, readOptions } from '../../scripts/options.mjs';
import { readCalls } from '../nfs/capture.mjs';
import { address, clientAddress, serveFarm, writeFarm } from '../nfs/servers.mjs';
import { sharedImages } from '../support/prepare.mjs';
import { decodeCalls } from './decode.mjs';
import { addTap, startGuest, tap } from './guest.mjs';
import { sharedHome } from './host.mjs';
import { isolated, spawnMortal } from './isolation.mjs';
import { formatCall } from './recording.mjs';
import { uidOf } from './user.mjs';

const { values: options } = readOptions(import.meta.url, {
  command: { type: 'string', default: 'firefox-esr --headless --screenshot /tmp/page.png about:license' },
  images: { type: 'string' },
  classroom: flag,
  keep: flag,
});

const uid = uidOf(1);
const runtimeDirectory = `/run/user/${uid}`;
const imageName = options.classroom ? 'classroom' : undefined;
const commandSecondsMax = 900;
/** The options of a node's fstab. */
const mountOptions = 'vers=3,proto=tcp,mountproto=tcp,port=2049,mountport=2049,hard';

async function serveEmptyHome(directory, images) {
  const farm = writeFarm(directory, images, 1, sharedHome, { nic: tap, server: address, clientAddress });
  const home = join(farm, 'shared/home/u1');
  mkdirSync(home, { recursive: true });
  chownSync(home, uid, uid);
  await serveFarm(farm, {});
}

async function capture(file, work) {
  const tcpdump = spawnMortal(['tcpdump', '-Z', 'root', '-i', tap, '-B', '131072', '-w', file, 'tcp port 2049'], {});
  await once(tcpdump.stderr, 'data');
  await work();
  // The kernel passes packets to tcpdump once a second.
  await delay(2000);
  tcpdump.kill();
  await once(tcpdump, 'exit');
  return readCalls(file);
}

/** Adds the classroom's defaults to the guest's files, and returns the comment that names them. */
async function addDefaults(files) {
  const { firefoxDefaultsDigest, writeDesktopDefaults } = await import('../../test/support/desktop-defaults.ts');
  writeDesktopDefaults(files);
  return `# On the classroom image, whose defaults for Firefox have the digest ${firefoxDefaultsDigest()}.`;
}

const imageNeeds = {
  images: ['debian-13', ...(imageName === undefined ? [] : [imageName])],
  imagesDirectory: options.images,
};
const needs = {
  packages: ['tcpdump'],
  imageNeeds,
  hasGuest: true,
  needsGuestRoot: !options.classroom,
  keep: options.keep,
};
await isolated(needs, async ({ directory }) => {
  const images = resolve(options.images ?? sharedImages);
  mkdirSync(join(directory, 'files'));
  writeFileSync(
    join(directory, 'files/command'),
    `cd\nexport XDG_RUNTIME_DIR=${runtimeDirectory}\n${options.command}\n`,
  );
  const comments = options.classroom ? [await addDefaults(join(directory, 'files'))] : [];
  addTap([address]);
  const guest = await startGuest(directory, images, clientAddress(1), imageName);
  await serveEmptyHome(directory, images);
  await guest.run(
    `echo u1:x:${uid}:${uid}::/home/u1:/bin/sh >>/etc/passwd; echo 127.0.0.1 localhost guest >/etc/hosts`,
  );
  await guest.run('mkdir -p /dev/shm /run/rpcbind && mount -t tmpfs tmpfs /dev/shm && rpcbind && rpc.statd');
  await guest.run(`install -d -m 700 -o ${uid} ${runtimeDirectory}`);
  const versions = await guest.run('echo Linux $(uname -r), $(dpkg-query -W firefox-esr)');
  const captured = await capture(join(directory, 'home.pcap'), async () => {
    await guest.run(`mount -t nfs -o ${mountOptions} ${address}:/home /home`);
    const asUser = `setpriv --reuid ${uid} --regid ${uid} --clear-groups --reset-env`;
    console.error(await guest.run(`${asUser} sh -e /command </dev/null && sync`, commandSecondsMax));
  });
  await guest.off();
  const lines = [
    `# Captured by record.mjs from the NFS client of a QEMU guest without internet: ${versions}.`,
    `# Lock and ACL calls are left out. The command, in an empty home: ${options.command}`,
    ...comments,
    ...decodeCalls(captured).map(formatCall),
  ];
  await new Promise((written) => process.stdout.write(`${lines.join('\n')}\n`, written));
});
