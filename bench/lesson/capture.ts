// Captures what an emulated PC reads from power-on, through a login, until Firefox and Writer have their windows.
import { once } from 'node:events';
import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { packedPaths } from '../../src/image/boot/boot-pack.ts';
import { joinInitramfs, readPartsIndex } from '../../src/image/boot/initramfs-parts.ts';
import { bootPackFile, readManifest } from '../../src/image/manifest.ts';
import { sharedImages } from '../../test/support/farm-under-test.ts';
import { loaderFile, nicModule } from '../storm/image.ts';
import { EmulatedPc, image, makePcFarm } from './emulated-pc.ts';
import type { Phase, RecordedImage } from './lesson.ts';

const tracing = '/sys/kernel/tracing';
const traceArgs = ['trace_event=block_rq_issue,block_rq_complete', 'trace_buf_size=16M', 'trace_clock=boot'];

export interface Capture {
  /** A pcap file of NFS calls, or the kernel's trace of block requests. */
  readonly file: string;
  /** The second at which each phase ended, by the file's clock. */
  readonly phaseEnds: readonly number[];
}

/** Captures the NFS calls of a PC with `root: nfs`. Being alone, it skips the boot pack. */
export async function captureNfs(): Promise<Capture> {
  const directory = makePcFarm('nfs', 'nfs');
  await using pc = await EmulatedPc.of(directory);
  const file = join(directory, 'nfs.pcap');
  const words = ['-Z', 'root', '-U', '-i', 'labtap0', '-B', '131072', '-w', file, 'tcp port 2049'];
  const { stderr } = pc.lab.spawn('tcpdump', words, ['ignore', 'ignore', 'pipe']);
  if (stderr !== null) await once(stderr, 'data');
  return await playLesson(pc, file, async () => Date.now() / 1000);
}

/** Captures the requests to the block device of a PC with `root: stream`. */
export async function captureBlocks(): Promise<Capture> {
  const directory = makePcFarm('stream', 'stream', traceArgs);
  await using pc = await EmulatedPc.of(directory);
  const uptime = async (): Promise<number> => Number.parseFloat(await pc.run('cat /proc/uptime'));
  const capture = await playLesson(pc, join(directory, 'blocks.trace'), uptime);
  const stop = `mountpoint -q ${tracing} || mount -t tracefs tracefs ${tracing}; echo 0 >${tracing}/tracing_on`;
  const packed = await pc.run(`${stop}; cat ${tracing}/trace | gzip | base64`);
  writeFileSync(capture.file, gunzipSync(Buffer.from(packed, 'base64')));
  return capture;
}

export function describeImage(): RecordedImage {
  const directory = join(sharedImages, image, 'current');
  const manifest = readManifest(directory);
  const parts = readPartsIndex(directory);
  if (manifest === undefined || parts === undefined) throw new Error(`${directory} is outdated; delete it`);
  const size = (name: string): number => statSync(join(directory, name)).size;
  const packages = ['firefox-esr', 'libreoffice-writer'].map((name) => `${name} ${manifest.packages[name]}`);
  return {
    versions: [`Linux ${manifest.kernel.release}`, ...packages],
    bytes: {
      loader: size(loaderFile),
      kernel: size('kernel'),
      initramfs: size('initramfs'),
      ownInitramfs: joinInitramfs(directory, parts, [nicModule]).length,
      pack: size(bootPackFile),
      squashfs: size('root.squashfs'),
    },
    packedPaths: packedPaths(join(directory, bootPackFile)),
  };
}

/** Leaves the phases' ends beside the file too, since a capture takes long to repeat. */
async function playLesson(pc: EmulatedPc, file: string, now: () => Promise<number>): Promise<Capture> {
  const steps: readonly (readonly [Phase, () => Promise<void>])[] = [
    ['boot', () => pc.switchOn()],
    ['desktop', () => pc.logIn()],
    ['firefox', () => pc.open('firefox')],
    ['writer', () => pc.open('writer')],
  ];
  const phaseEnds: number[] = [];
  for (const [phase, step] of steps) {
    await step();
    await pc.settle(phase);
    phaseEnds.push(await now());
    console.error(`captured: ${phase}`);
  }
  writeFileSync(`${file}.phases`, `${phaseEnds.join('\n')}\n`);
  return { file, phaseEnds };
}
