// CPU features beyond baseline x86-64 that glibc dispatches on, and the tunable that masks them (glibc manual,
// "Hardware Capability Tunables"). Names follow /proc/cpuinfo.

const dispatchFeatures: readonly string[] =
  'ssse3 sse4_1 sse4_2 popcnt avx avx2 fma fma4 bmi1 bmi2 abm movbe rtm xsave xsavec'
    .split(' ')
    .concat(['f', 'cd', 'bw', 'dq', 'vl'].map((part) => `avx512${part}`));

const tunable = 'glibc.cpu.hwcaps=';
const maskToken = (instruction: string): string => `-${instruction === 'abm' ? 'LZCNT' : instruction.toUpperCase()}`;

export function dispatchFeaturesIn(features: readonly string[]): readonly string[] {
  return dispatchFeatures.filter((instruction) => features.includes(instruction));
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
