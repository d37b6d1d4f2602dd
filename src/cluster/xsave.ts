// Prevents migration to a CPU whose XSAVE area is larger than the job expects. glibc reads the area's size once at
// program start (sysdeps/x86/cpu-features.c), and reserves that much stack for each lazy symbol lookup. On a CPU with
// more register sets, XSAVE would overwrite the caller's stack frame.

/** CPU flags of the register sets that glibc saves. It does not save protection keys. */
const registerSets: readonly string[] = ['avx', 'mpx', 'avx512f', 'amx_tile', 'apx'];

/** If a tunable hides both instructions, glibc uses FXSAVE, whose area has the same size on every CPU. */
export const xsaveInstructions: readonly string[] = ['xsave', 'xsavec'];

/** Pseudo flag among a job's features: its C library uses FXSAVE although the CPU has XSAVE. */
const fxsaveFlag = 'glibc_fxsave';

export function usesXsave(features: readonly string[]): boolean {
  return !features.includes(fxsaveFlag) && features.some((feature) => xsaveInstructions.includes(feature));
}

/** Returns the register sets of `cpu` that the job reserves no stack for. Both arguments are feature lists. */
export function overflowingRegisters(cpu: readonly string[], job: readonly string[]): readonly string[] {
  return usesXsave(job) ? registerSets.filter((set) => cpu.includes(set) && !job.includes(set)) : [];
}

/**
 * Returns the features of a job limited to the `allowed` instructions. With XSAVE these include all register sets of
 * `cpu`, even unused ones: if the job started a program on a CPU with fewer, it could not migrate back.
 */
export function featuresOfLimitedJob(cpu: readonly string[], allowed: readonly string[]): readonly string[] {
  return [...allowed, ...overflowingRegisters(cpu, allowed)];
}

/** Returns the features of a job that may use every instruction of `cpu`, but whose C library uses FXSAVE. */
export function featuresOfFxsaveJob(cpu: readonly string[]): readonly string[] {
  return [...cpu, fxsaveFlag];
}

/**
 * Removes XSAVE from the instructions allowed in sessions, so that their programs can migrate to any CPU. Keeps it if
 * FMA is allowed, because glibc would disable FMA too, changing the last bit of some floating-point results.
 */
export function withoutNeedlessXsave(common: readonly string[]): readonly string[] {
  if (common.includes('fma') || common.includes('fma4')) return common;
  return common.filter((instruction) => !xsaveInstructions.includes(instruction));
}
