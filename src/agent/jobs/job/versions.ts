// Decides whether this node can restore a job that another node has frozen, by the versions that both must share.
// These are the kernel, the processor's instructions, criu and the job protocol: criu.org/Simple_TCP_pair and criu's cpuinfo images. criu itself restores
// across kernels of one series at most.
import { readFile } from 'node:fs/promises';
import type { Versions } from '../../../cluster/messages/luggage.ts';
import { overflowingRegisters } from '../../../cluster/xsave.ts';
import { readKernelFile } from '../../machine/share.ts';

/**
 * Number of the job protocol: how agents hand over a frozen job, and store it in a checkpoint. It is not farm's version, and stays when that changes.
 * Released agents compare it with this very text, so another value stops moves to and from them and voids all checkpoints.
 */
const jobProtocol = '0.1.0';

/**
 * Flags of /proc/cpuinfo that stand for instructions which programs can use. The others are about the kernel, power, virtual machines and the faults of
 * processors, and differ even between equal PCs with another firmware.
 */
const instructionFlags = new RegExp(
  `^(?:${[
    'fpu|cx8|cx16|cmov|mmx.*|fxsr|3dnow.*|sse.*|ssse3|pni|misalignsse|lahf_lm|popcnt|abm|movbe|bmi[12]|adx|tbm|lwp|xop|fma4?|f16c|avx.*|amx.*|apx.*|mpx',
    'aes|vaes|pclmulqdq|vpclmulqdq|gfni|sha_ni|sha512|sm[34]|rdrand|rdseed|rdtscp|rdpid|rdpru|xsave|xsavec|xsaveopt|fsgsbase|hle|rtm|tsxldtrk|ospke',
    'clflush.*|clwb|clzero|cldemote|movdir.*|waitpkg|mwaitx|serialize|cmpccxadd|enqcmd|user_shstk',
  ].join('|')})$`,
);

/** Returns the instructions among `needed` that a processor with these `features` does not have. */
export function lacking(features: readonly string[], needed: readonly string[]): readonly string[] {
  return needed.filter((feature) => instructionFlags.test(feature) && !features.includes(feature));
}

/**
 * Returns the reason why `here` cannot thaw a job that was frozen at `there`, or undefined if it can. `isHome`: the job comes home, which it may do from an
 * agent with another job protocol too; otherwise an update would leave it abroad.
 */
export function mismatch(here: Versions, there: Versions, isHome = false): string | undefined {
  if (here.kernel !== there.kernel && !(isHome && isSameImage(here, there))) return `kernel ${here.kernel} here, ${there.kernel} there`;
  if (here.criu !== there.criu) return here.criu === '' ? 'no criu here' : `criu ${here.criu} here, ${there.criu === '' ? 'none' : there.criu} there`;
  const missing = lacking(here.features, there.features);
  if (missing.length > 0) return `the processor here lacks ${missing.slice(0, 5).join(', ')}${missing.length > 5 ? ` and ${missing.length - 5} more` : ''}`;
  const registers = overflowingRegisters(here.features, there.features);
  if (registers.length > 0) {
    return `the CPU here has a larger XSAVE area (${registers.join(', ')}), which would corrupt the job's stack; start the job with mosrun --portable`;
  }
  if (here.agent !== there.agent && !isHome) return `job protocol ${here.agent} here, ${there.agent} there`;
  return undefined;
}

/** Returns true if both have booted one image, and so one kernel. Some earlier agents named the kernel of the machine that had built the image. */
function isSameImage(one: Versions, other: Versions): boolean {
  return one.image !== '' && one.image === other.image;
}

/** Returns the versions of this machine. `criu`: the words of `criu --version`. */
export async function ownVersions(criu: string, image: string): Promise<Versions> {
  // In a startup snapshot, os.release() is that of the machine that has built the image.
  const kernel = (await readFile('/proc/sys/kernel/osrelease', 'latin1')).trim();
  return { agent: jobProtocol, kernel, criu, image, features: ownFeatures() };
}

export function ownFeatures(): readonly string[] {
  return parseFeatures(readKernelFile('/proc/cpuinfo') ?? '');
}

export function parseFeatures(text: string): readonly string[] {
  return (/^flags\s*: (.*)$/m.exec(text)?.[1] ?? '').split(' ').filter((word) => word !== '');
}
