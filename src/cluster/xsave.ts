// Rules that keep a job away from CPUs whose XSAVE area is larger than the one it has measured. Pure.
// glibc reads the size of that area once, when a program starts (sysdeps/x86/cpu-features.c), and reserves that much
// stack for each lazy symbol lookup. On a CPU with more register sets, XSAVE overwrites the caller's stack frame.

/** CPU flags of the register sets that glibc saves. It does not save protection keys. */
const registerSets: readonly string[] = ['avx', 'mpx', 'avx512f', 'amx_tile', 'apx'];

/** If a tunable hides both instructions, glibc uses FXSAVE, whose area has the same size on every CPU. */
const xsaveInstructions: readonly string[] = ['xsave', 'xsavec'];

/** Pseudo flag among a job's features: its C library uses FXSAVE although the CPU has XSAVE. Older agents ignore it. */
const fxsaveFlag = 'glibc_fxsave';

export function usesXsave(features: readonly string[]): boolean {
  return !features.includes(fxsaveFlag) && features.some((feature) => xsaveInstructions.includes(feature));
}

/** Returns the register sets of `cpu` for which a job with the features `job` reserves no stack. */
export function overflowingRegisters(cpu: readonly string[], job: readonly string[]): readonly string[] {
  return usesXsave(job) ? registerSets.filter((set) => cpu.includes(set) && !job.includes(set)) : [];
}

/**
 * Returns the features of a job whose code is limited to the `allowed` instructions. With XSAVE it needs all register
 * sets of `cpu`, even unused ones: it could not come back from a CPU with fewer after starting a program there.
 */
export function featuresOfLimitedJob(cpu: readonly string[], allowed: readonly string[]): readonly string[] {
  return [...allowed, ...overflowingRegisters(cpu, allowed)];
}

/** Returns the features of a job that may use every instruction of `cpu`, but whose C library uses FXSAVE. */
export function featuresOfFxsaveJob(cpu: readonly string[]): readonly string[] {
  return [...cpu, fxsaveFlag];
}

/**
 * Removes XSAVE from the instructions of sessions, so that their programs can move to any CPU. It stays if they have
 * FMA: glibc would disable that too, which changes the last bit of some mathematical results.
 */
export function withoutNeedlessXsave(common: readonly string[]): readonly string[] {
  if (common.includes('fma') || common.includes('fma4')) return common;
  return common.filter((instruction) => !xsaveInstructions.includes(instruction));
}
