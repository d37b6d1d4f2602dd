// The three sides: their servers, and how a PC reads its root from each.
import { linkSync, mkdirSync, readFileSync, rmdirSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { imagesDirectory } from '../../src/config/directory.ts';
import { squashfsFile } from '../../src/image/manifest.ts';
import { farmSide, makeFarm } from '../storm/farm-side.ts';
import { withHttp } from '../storm/http.ts';
import { farmUrl, type Menu } from '../storm/menu.ts';
import { serverAddress } from '../storm/network.ts';
import { mountNfs, Replay } from '../storm/nfs.ts';
import type { Pc } from '../storm/pc.ts';
import { mountPort, peerServers } from '../storm/peer-side.ts';
import type { Side, SideParts } from '../storm/side.ts';
import { withOverlaps } from '../support/overlaps.ts';
import { LoopDevice } from './loop-device.ts';
import type { ScaledStep } from './scale.ts';
import { StreamDevice } from './stream-device.ts';

/** Resolves when the PC has read all of a phase from its root. */
export type ReadStep = (step: ScaledStep) => Promise<void>;

export interface LessonSide extends Side {
  /** The directory of the homes on the server, and what a PC mounts to get it. */
  readonly homes: { readonly directory: string; readonly source: string };
  /** Does what the initramfs does to get its root. */
  openRoot(pc: Pc, menu: Menu): Promise<ReadStep>;
}

interface Parts extends Omit<SideParts, 'farmDirectory'> {
  /** The directory that has `image`. */
  readonly images: string;
  readonly scale: number;
}

const rootOf = ({ args }: Menu): string => args.get('farm.root') ?? '';

function readingFrom(device: LoopDevice | StreamDevice): ReadStep {
  return ({ blocks }) => withOverlaps(blocks, ({ offset, bytes }) => device.read(offset, bytes));
}

/** The peer is set up like LTSP: each PC mounts the squashfs from NFS, through a loop device. */
async function peerSide(parts: Parts): Promise<LessonSide> {
  const path = join(parts.work, 'ltsp');
  const homes = join(parts.work, 'home');
  mkdirSync(path);
  linkSync(join(parts.image.directory, squashfsFile), join(path, squashfsFile));
  const { size } = statSync(join(path, squashfsFile));
  return {
    ...(await peerServers(parts, { path, otherPaths: [homes], access: 'RW' })),
    name: 'peer',
    homes: { directory: homes, source: `${serverAddress}:${homes},mountport=${mountPort}` },
    async openRoot(pc, menu) {
      const { client, handle: directory } = await mountNfs(pc.host, rootOf(menu), pc.signal);
      const { handle } = await client.lookup(directory, squashfsFile);
      if (handle === undefined) throw new Error(`the peer has no ${squashfsFile}`);
      const readFile = async (offset: number, bytes: number): Promise<void> => {
        const { status, data } = await client.read(handle, offset, bytes);
        if (data?.length !== Math.min(bytes, size - offset))
          throw new Error(`NFS read of ${bytes} bytes has returned ${data?.length}, with status ${status}`);
      };
      return readingFrom(new LoopDevice(size, readFile));
    },
  };
}

async function farmServer(parts: Parts, root: 'nfs' | 'stream'): Promise<Omit<LessonSide, 'openRoot'>> {
  const farmDirectory = join(parts.work, root);
  await makeFarm(farmDirectory, parts.network);
  const config = join(farmDirectory, 'farm.yaml');
  const settings = `$&\n    root: ${root}\n    shared: [/home]`;
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^ {4}image: .*/m, settings));
  rmdirSync(imagesDirectory(farmDirectory));
  symlinkSync(parts.images, imagesDirectory(farmDirectory));
  return {
    ...farmSide({ ...parts, farmDirectory }, false),
    name: `root: ${root}`,
    homes: { directory: join(farmDirectory, 'shared/home'), source: `${serverAddress}:/home` },
  };
}

async function nfsSide(parts: Parts): Promise<LessonSide> {
  return {
    ...(await farmServer(parts, 'nfs')),
    async openRoot(pc, menu) {
      const pack = await pc.choosePack(menu);
      if (pack !== undefined) await pc.downloadPack(pack, await pc.fetchPieceList(pack));
      const replay = new Replay(await mountNfs(pc.host, rootOf(menu), pc.signal));
      return async ({ calls }) => {
        const skipped = await replay.makeAll(pack === undefined ? calls.plain : calls.withPack);
        if (skipped > 0) throw new Error(`the root lacks the files of ${skipped} calls`);
      };
    },
  };
}

async function streamSide(parts: Parts): Promise<LessonSide> {
  const squashfs = readFileSync(join(parts.image.directory, squashfsFile));
  return {
    ...(await farmServer(parts, 'stream')),
    async openRoot(pc, menu) {
      const [, source] = /^stream:([^,]+)/.exec(rootOf(menu)) ?? [];
      const overlay = farmUrl(menu, /,overlay=([^,]+)/.exec(rootOf(menu))?.[1]);
      if (source === undefined || overlay === undefined) throw new Error(`farm.root is ${rootOf(menu)}`);
      const url = new URL(source);
      const device = new StreamDevice(pc, url, await pc.fetchPieceList(url), squashfs);
      await withHttp(pc.host, pc.signal, (http) => http.discardScaled(new URL(`${overlay}.gz`), parts.scale));
      return readingFrom(device);
    },
  };
}

export const sideMakers = { peer: peerSide, nfs: nfsSide, stream: streamSide };
