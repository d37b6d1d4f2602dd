// Times an emulated PC for each side, with a server to itself, until its login dialog and until Writer's window.
import { linkSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { squashfsFile } from '../../src/image/manifest.ts';
import { farm, sharedImages } from '../../test/support/farm-under-test.ts';
import { waitForText } from '../../test/support/wait-for-text.ts';
import { ganeshaConf } from '../support/ganesha.ts';
import { medianAndRange } from '../support/median.ts';
import type { Options } from './bench.ts';
import { EmulatedPc, image, makePcFarm } from './emulated-pc.ts';
import { markdownTable } from './report.ts';

type SideName = Options['sides'][number];

interface Times {
  readonly login: number;
  readonly writer: number;
}

/** The peer's ports, since farm's server has the usual ones, for the homes. */
const peerPorts = { port: 12_049, mountPort: 20_048 };

/**
 * Returns a reinstall program that replaces farm-pack in the initramfs. The root's device is then LTSP's: a loop device
 * on the squashfs in an NFS mount, with a readahead of 128 KiB. All else is as with `root: stream`.
 */
function loopInPlaceOfStream(exported: string): string {
  const { port, mountPort } = peerPorts;
  const options = `ro,vers=3,proto=tcp,mountproto=tcp,nolock,nocto,addr=$server,port=${port},mountport=${mountPort}`;
  return /* sh */ `#!/bin/sh -e
server=\${FARM_SERVER%:*}
modprobe -a nfs nfsv3 loop
mkdir -p /run/ltsp
mount -i -t nfs -o "${options}" "$server:${exported}" /run/ltsp
busybox losetup -r /dev/loop0 /run/ltsp/${squashfsFile}
for file in /sys/class/bdi/0:*/read_ahead_kb; do echo 128 >"$file"; done
rm /bin/farm-pack
printf '#!/bin/sh\\necho /dev/loop0\\n' >/bin/farm-pack
chmod +x /bin/farm-pack
`;
}

async function becomePeer({ lab }: EmulatedPc, directory: string): Promise<void> {
  const at = (name: string): string => join(directory, name);
  mkdirSync(at('ltsp'));
  linkSync(join(sharedImages, image, 'current', squashfsFile), at(`ltsp/${squashfsFile}`));
  writeFileSync(at('ganesha.conf'), ganeshaConf({ ...peerPorts, path: at('ltsp'), access: 'RO' }));
  writeFileSync(at('overlays/reinstall'), loopInPlaceOfStream(at('ltsp')));
  const log = at('ganesha.log');
  writeFileSync(log, '');
  const words = ['-F', '-f', at('ganesha.conf'), '-p', at('ganesha.pid'), '-L', log, '-N', 'NIV_EVENT'];
  // nfs-ganesha insists on rpcbind, whose socket must not be in this machine's /run.
  const script = /* sh */ 'mount -t tmpfs tmpfs /run && rpcbind && exec ganesha.nfsd "$@"';
  lab.spawn('unshare', ['--mount', 'sh', '-c', script, 'sh', ...words]);
  if ((await waitForText(log, /NFS SERVER INITIALIZED/, AbortSignal.timeout(60_000))) === undefined)
    throw new Error(`nfs-ganesha has not started; see ${log}`);
  farm(directory, 'boot', 'n1', 'reinstall');
}

async function secondsFor(step: () => Promise<void>): Promise<number> {
  const startedAt = performance.now();
  await step();
  return (performance.now() - startedAt) / 1000;
}

function farmOf(side: SideName): string {
  return makePcFarm(`alone-${side}`, side === 'nfs' ? 'nfs' : 'stream');
}

async function timeSide(side: SideName, directory: string): Promise<Times> {
  await using pc = await EmulatedPc.of(directory);
  if (side === 'peer') await becomePeer(pc, directory);
  const login = await secondsFor(() => pc.switchOn());
  const device = { peer: '/dev/loop0 /run/farm/below', nfs: ' / nfs ', stream: '/dev/nbd0 /run/farm/below' }[side];
  if (!(await pc.run('cat /proc/mounts')).includes(device)) throw new Error(`the PC has not the root of ${side}`);
  await pc.settle('boot');
  await pc.logIn();
  await pc.settle('desktop');
  return { login, writer: await secondsFor(() => pc.open('writer')) };
}

export async function benchAlone({ sides, rounds }: Pick<Options, 'sides' | 'rounds'>): Promise<void> {
  const results = sides.map((side) => ({ side, times: [] as Times[] }));
  // An emulated PC's speed varies by a half with the machine's load, so the sides run at the same time.
  for (let round = 1; round <= rounds; round++) {
    const farms = results.map((result) => ({ ...result, directory: farmOf(result.side) }));
    await Promise.all(farms.map(async ({ side, times, directory }) => times.push(await timeSide(side, directory))));
  }
  const row = (title: string, key: keyof Times): string[] => [
    title,
    ...results.map(({ times }) =>
      medianAndRange(
        times.map((one) => one[key]),
        0,
      ),
    ),
  ];
  console.log(`one emulated PC; rounds: ${rounds}\n`);
  const rows = [row('from power-on to the login dialog, s', 'login'), row("until Writer's window, s", 'writer')];
  console.log(markdownTable(sides, rows));
}
