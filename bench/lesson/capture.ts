// Boots an emulated PC from the classroom image, logs a pupil in, opens Firefox and Writer, and captures what it reads.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { mac } from '../../src/base/addresses.ts';
import { packedPaths } from '../../src/image/boot/boot-pack.ts';
import { joinInitramfs, readPartsIndex } from '../../src/image/boot/initramfs-parts.ts';
import { bootPackFile, readManifest } from '../../src/image/manifest.ts';
import type { Lab } from '../../src/lab/lab.ts';
import {
  command,
  farm,
  labOf,
  makeFarm,
  onConsole,
  sharedImages,
  waitForNodes,
} from '../../test/support/farm-under-test.ts';
import { lookAt, type Place, type Screen } from '../../test/support/screen.ts';
import { loaderFile, nicModule } from '../storm/image.ts';
import type { RecordedImage } from './lesson.ts';

const image = 'classroom';
const pupil = 'ann';
const password = 'oakandbirch7';
/** The PC's memory, which holds all that the lesson reads, so that nothing is read twice. */
const memoryMiB = 1536;
const stepSeconds = 900;
/** A phase is over when the PC has had no major page fault for this time. */
const quietSeconds = 15;
/** The longest time that a phase goes on after its window has appeared, in such periods. */
const quietPeriodsMax = 16;
const listWindows = 'LC_ALL=C.UTF-8 XAUTHORITY=/run/lightdm/root/:0 xwininfo -display :0 -root -tree';
const tracing = '/sys/kernel/tracing';
const traceArgs = ['trace_event=block_rq_issue,block_rq_complete', 'trace_buf_size=16M', 'trace_clock=boot'];

/** A pixel that is light only while the login dialog is shown, and that dialog's field for the name. */
const loginDialog: Place = [478, 470];
const nameField: Place = [760, 351];

export interface Capture {
  /** A pcap file of NFS calls, or the kernel's trace of block requests. */
  readonly file: string;
  /** The second at which each phase ended, by the file's clock. */
  readonly phaseEnds: readonly number[];
}

/** Captures the NFS calls of a PC with `root: nfs`. Being alone, it skips the boot pack. */
export function captureNfs(): Promise<Capture> {
  return withLab('nfs', [], async (lab, directory) => {
    const file = join(directory, 'nfs.pcap');
    const words = ['-Z', 'root', '-U', '-i', 'labtap0', '-B', '131072', '-w', file, 'tcp port 2049'];
    const { stderr } = lab.spawn('tcpdump', words, ['ignore', 'ignore', 'pipe']);
    if (stderr !== null) await once(stderr, 'data');
    return { file, phaseEnds: await playLesson(lab, directory, async () => Date.now() / 1000) };
  });
}

/** Captures the requests to the block device of a PC with `root: stream`. */
export function captureBlocks(): Promise<Capture> {
  return withLab('stream', traceArgs, async (lab, directory) => {
    const uptime = async (): Promise<number> => Number.parseFloat(await onConsole(lab, 'n1', 'cat /proc/uptime'));
    const phaseEnds = await playLesson(lab, directory, uptime);
    const stop = `mountpoint -q ${tracing} || mount -t tracefs tracefs ${tracing}; echo 0 >${tracing}/tracing_on`;
    const packed = await onConsole(lab, 'n1', `${stop}; cat ${tracing}/trace | gzip | base64`, stepSeconds);
    const file = join(directory, 'blocks.trace');
    writeFileSync(file, gunzipSync(Buffer.from(packed, 'base64')));
    return { file, phaseEnds };
  });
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

async function withLab(
  root: 'nfs' | 'stream',
  kernelArgs: readonly string[],
  use: (lab: Lab, directory: string) => Promise<Capture>,
): Promise<Capture> {
  const directory = makeFarm(`lesson-${root}`, image);
  const config = join(directory, 'farm.yaml');
  const settings = [`root: ${root}`, 'shared: [/home]', `kernel_args: ${JSON.stringify(kernelArgs)}`];
  const lines = settings.map((line) => `\n    ${line}`).join('');
  writeFileSync(config, readFileSync(config, 'utf8').replace(`    image: ${image}`, `$&${lines}`));
  cpSync('/usr/bin/xwininfo', join(directory, 'overlays/root/usr/local/bin/xwininfo'));
  const machine = { name: 'n1', mac: mac('52:54:00:12:34:56'), memoryMiB, screen: true, firmware: 'bios' } as const;
  farm(directory, 'add-node', machine.mac);
  execFileSync(process.execPath, [command, '-C', directory, 'user', 'add', pupil], { input: `${password}\n` });
  const lab = await labOf(directory, { machines: [machine], powerOn: false, masksNothing: true });
  try {
    const capture = await use(lab, directory);
    writeFileSync(`${capture.file}.phases`, `${capture.phaseEnds.join('\n')}\n`);
    return capture;
  } finally {
    await lab.down();
  }
}

/** Returns the time of `now` at the end of each phase. A picture of the screen at that time stays in `directory`. */
async function playLesson(lab: Lab, directory: string, now: () => Promise<number>): Promise<number[]> {
  const run = (line: string): Promise<string> => onConsole(lab, 'n1', line, stepSeconds);
  const awaitWindow = (title: string): Promise<string> =>
    run(`until ${listWindows} | grep -q '${title}'; do sleep 5; done`);
  const open = (program: string): Promise<string> => {
    const session = `LANG=C.UTF-8 DISPLAY=:0 DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/$(id -u ${pupil})/bus`;
    const asPupil = `setpriv --reuid ${pupil} --regid ${pupil} --init-groups --reset-env`;
    return run(`${asPupil} env -C /home/${pupil} ${session} setsid --fork ${program} </dev/null >/dev/null 2>&1`);
  };
  await lab.power('n1', 'on');
  await waitForNodes(directory, ['n1'], ({ stage }) => stage === 'up', stepSeconds);
  const screen = await lookAt(lab, 'n1');
  const ends: number[] = [];
  const endPhase = async (name: string): Promise<void> => {
    const faults = '$(grep pgmajfault /proc/vmstat)';
    const isQuiet = `before=${faults}; sleep ${quietSeconds}; [ "$before" = "${faults}" ]`;
    await run(`for _ in $(seq ${quietPeriodsMax}); do if ${isQuiet}; then break; fi; done`);
    ends.push(await now());
    await screen.press(['shift']);
    await screen.savePng(join(directory, `${name}.png`));
    console.error(`captured: ${name}`);
  };
  try {
    if (!(await awaitLoginDialog(screen, true, stepSeconds))) throw new Error('the login dialog does not appear');
    await endPhase('boot');
    await logIn(screen);
    await awaitWindow('xfce4-panel');
    await endPhase('desktop');
    await open('firefox-esr');
    await awaitWindow('Mozilla Firefox');
    await endPhase('firefox');
    await open('libreoffice --writer');
    await awaitWindow('LibreOffice Writer');
    await endPhase('writer');
    return ends;
  } finally {
    screen.leave();
  }
}

/** Returns false if the dialog has not appeared, or disappeared, in time. */
async function awaitLoginDialog(screen: Screen, isShown: boolean, seconds: number): Promise<boolean> {
  for (let waited = 0; waited < seconds; waited += 2) {
    if ((await screen.brightness(loginDialog)) > 200 === isShown) return true;
    await delay(2000);
  }
  return false;
}

/** A busy dialog loses keys, so this tries again. */
async function logIn(screen: Screen): Promise<void> {
  for (let tries = 0; tries < 3; tries++) {
    await screen.click(nameField);
    await screen.press(['end', ...Array.from(pupil + password, () => 'backspace'), ...pupil, 'tab']);
    await delay(5000);
    await screen.press([...password, 'ret']);
    if (await awaitLoginDialog(screen, false, 90)) return;
  }
  throw new Error('the login dialog does not accept the pupil');
}
