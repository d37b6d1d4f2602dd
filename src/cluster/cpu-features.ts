// Compares the features of CPUs, and builds the tunable that hides some from glibc (glibc manual, "Hardware Capability
// Tunables"). Names follow /proc/cpuinfo.
import { overflowingRegisters, usesXsave, xsaveInstructions } from './xsave.ts';

/**
 * The flags on which a program can depend. Most others concern the kernel, and vary even with the firmware. `hle` and
 * `cldemote` are hints that other CPUs ignore, `mmxext` is part of SSE, Linux never enables `lwp`, and `enqcmd` needs a
 * device.
 */
const instructionFlags = new RegExp(
  `^(?:${[
    'fpu|cx8|cx16|cmov|mmx|fxsr|3dnow.*|sse.*|ssse3|pni|misalignsse|lahf_lm|popcnt|abm|movbe|bmi[12]|adx|tbm|xop|fma4?|f16c|avx.*|amx.*|apx.*|mpx',
    'aes|vaes|pclmulqdq|vpclmulqdq|gfni|sha_ni|sha512|sm[34]|rdrand|rdseed|rdtscp|rdpid|rdpru|xsave|xsavec|xsaveopt|fsgsbase|rtm|tsxldtrk|ospke',
    'clflush.*|clwb|clzero|movdir.*|waitpkg|mwaitx|serialize|cmpccxadd|user_shstk',
  ].join('|')})$`,
);

/** The features beyond baseline x86-64 by which glibc chooses its routines. */
const dispatchFeatures: readonly string[] =
  'ssse3 sse4_1 sse4_2 popcnt avx avx2 fma fma4 bmi1 bmi2 abm movbe rtm xsave xsavec'
    .split(' ')
    .concat(['f', 'cd', 'bw', 'dq', 'vl'].map((part) => `avx512${part}`));

const tunable = 'glibc.cpu.hwcaps=';
const maskToken = (instruction: string): string => `-${instruction === 'abm' ? 'LZCNT' : instruction.toUpperCase()}`;

export function dispatchFeaturesIn(features: readonly string[]): readonly string[] {
  return dispatchFeatures.filter((instruction) => features.includes(instruction));
}

export function instructionFlagsIn(features: readonly string[]): readonly string[] {
  return features.filter((feature) => /^\w{1,64}$/.test(feature) && instructionFlags.test(feature));
}

/** Returns the instruction flags in `needed` that `features` lacks. */
export function missingFeatures(features: readonly string[], needed: readonly string[]): readonly string[] {
  return instructionFlagsIn(needed).filter((feature) => !features.includes(feature));
}

function lackText(missing: readonly string[]): string | undefined {
  const more = missing.length > 5 ? ` and ${missing.length - 5} more` : '';
  return missing.length === 0 ? undefined : `its CPU lacks ${missing.slice(0, 5).join(', ')}${more}`;
}

/** Returns why a CPU with the features `here` cannot run a self-contained job that depends on `needed`, or undefined. */
export function cpuMismatch(here: readonly string[], needed: readonly string[]): string | undefined {
  // Linux has dropped MPX, but its registers are still part of the XSAVE area.
  const missing = missingFeatures(here, needed).filter((feature) => feature !== 'mpx' || usesXsave(needed));
  const registers = overflowingRegisters(here, needed);
  if (missing.length > 0 || registers.length === 0) return lackText(missing);
  return `its CPU has a larger XSAVE area (${registers.join(', ')}), which would corrupt the job's stack; start the job with mosrun --portable`;
}

/**
 * Returns why an adopted process whose glibc has `seen` these features would come home at once from the CPU `here`, or
 * undefined. XSAVE does not count, since the original executes it.
 */
export function glibcMismatch(here: readonly string[], seen: readonly string[]): string | undefined {
  const used = dispatchFeaturesIn(seen).filter((feature) => !xsaveInstructions.includes(feature));
  return lackText(missingFeatures(here, used));
}

/** Returns a GLIBC_TUNABLES value that limits glibc to baseline x86-64 plus `allowed`. */
export function tunablesFor(allowed: readonly string[]): string {
  const hidden = dispatchFeatures.filter((instruction) => !allowed.includes(instruction)).map(maskToken);
  // glibc derives this preference from AVX2 before reading the tunable, and some functions check only that.
  return tunable + [...hidden, ...(allowed.includes('avx2') ? [] : ['-AVX_Fast_Unaligned_Load'])].join();
}

/** For a program that may migrate to any x86-64 CPU. */
export const portableTunables: string = tunablesFor([]);

/** Inverse of `tunablesFor`. Returns undefined for any other value, which glibc might interpret differently. */
export function featuresAllowedBy(tunables: string): readonly string[] | undefined {
  const last = tunables.split(':').findLast((each) => each.startsWith(tunable));
  const tokens = last?.slice(tunable.length).split(',') ?? [];
  const allowed = dispatchFeatures.filter((instruction) => !tokens.includes(maskToken(instruction)));
  return tunablesFor(allowed) === last ? allowed : undefined;
}

/** Features shared by all nodes; `all` if the nodes do not differ. */
export type CommonCpuFeatures = readonly string[] | 'all';

const commonWord = 'common';

/** Formats the line that the server sends to agents. */
export function formatCommonFeatures(common: CommonCpuFeatures): string {
  return `${[commonWord, common].flat().join(' ')}\n`;
}

/** Returns undefined if the response has no such line. */
export function parseCommonFeatures(response: string): CommonCpuFeatures | undefined {
  const tokens = response
    .split('\n')
    .map((line) => line.split(' '))
    .find(([first]) => first === commonWord);
  return tokens?.[1] === 'all' ? 'all' : tokens && dispatchFeaturesIn(tokens);
}
