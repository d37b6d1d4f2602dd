// The instructions beyond the first x86-64 among which the C library chooses by itself, and the tunable that hides some from it.
// The manual of glibc, "Hardware Capability Tunables". Instructions have their names of /proc/cpuinfo here. Pure.

const chosen: readonly string[] = 'ssse3 sse4_1 sse4_2 popcnt avx avx2 fma fma4 bmi1 bmi2 abm movbe rtm xsave xsavec'
  .split(' ')
  .concat(['f', 'cd', 'bw', 'dq', 'vl'].map((part) => `avx512${part}`));

const tunable = 'glibc.cpu.hwcaps=';
const hiding = (instruction: string): string => `-${instruction === 'abm' ? 'LZCNT' : instruction.toUpperCase()}`;

/** Returns those of a processor's features among which the C library chooses. */
export function choicesIn(features: readonly string[]): readonly string[] {
  return chosen.filter((instruction) => features.includes(instruction));
}

/** Returns the value of GLIBC_TUNABLES under which the C library uses no instructions but these and those of every x86-64. */
export function tunablesFor(allowed: readonly string[]): string {
  const hidden = chosen.filter((instruction) => !allowed.includes(instruction)).map(hiding);
  // The library has made this preference from AVX2 before it reads the tunable, and some functions ask for nothing else.
  return tunable + [...hidden, ...(allowed.includes('avx2') ? [] : ['-AVX_Fast_Unaligned_Load'])].join();
}

/** The value of GLIBC_TUNABLES for a program that may go to every x86-64. */
export const portableTunables: string = tunablesFor([]);

/**
 * Returns the instructions that the C library may have chosen in a program that began with this value of GLIBC_TUNABLES. Returns undefined for a value that
 * `tunablesFor` does not make: the library may understand it in another way.
 */
export function allowedBy(tunables: string): readonly string[] | undefined {
  const last = tunables.split(':').findLast((each) => each.startsWith(tunable));
  const words = last?.slice(tunable.length).split(',') ?? [];
  const allowed = chosen.filter((instruction) => !words.includes(hiding(instruction)));
  return tunablesFor(allowed) === last ? allowed : undefined;
}

/** The instructions that all nodes have; `all` if no node has more than another. */
export type Common = readonly string[] | 'all';

const commonWord = 'common';

/** Returns the line with which the server tells an agent what all nodes have. */
export function commonLine(common: Common): string {
  return `${[commonWord, common].flat().join(' ')}\n`;
}

/** Returns undefined if the server's answer has no such line. */
export function commonIn(answer: string): Common | undefined {
  const words = answer
    .split('\n')
    .map((line) => line.split(' '))
    .find(([first]) => first === commonWord);
  return words?.[1] === 'all' ? 'all' : words && choicesIn(words);
}
