// Determines whether a job is restricted to a subset of this CPU's instructions (proc_pid_maps(5),
// proc_pid_environ(5)). It is if a tunable restricts glibc and all other code is baseline x86-64 from the distribution
// that never executes CPUID.
import { createReadStream } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { featuresAllowedBy } from '../../../cluster/cpu-features.ts';
import { featuresOfFxsaveJob, featuresOfLimitedJob, usesXsave } from '../../../cluster/xsave.ts';
import { ownFeatures } from '../node/versions.ts';

/** These bytes may also occur inside another instruction; a false match only restricts migration. */
const cpuid = Buffer.of(0x0f, 0xa2);
const atSecure = 23n;
const tunablesPrefix = 'GLIBC_TUNABLES=';
/** These execute CPUID but honour the tunable. */
const glibcFiles = /^\/usr\/lib(?:64|\/x86_64-linux-gnu)?\/(?:libc\.so\.6|ld-linux-x86-64\.so\.2)$/;
const distributionPaths = /^\/usr\/(?:s?bin|lib|lib64|libexec|games)\//;
const kernelCode: readonly string[] = ['[vdso]', '[vsyscall]'];

/** An executable mapping. */
interface CodeMapping {
  /** Address range, as named in /proc/PID/map_files. */
  readonly range: string;
  readonly path: string;
  readonly inode: string;
  readonly start: number;
  readonly length: number;
}

/** Covers only files of the image, so it stays small. */
const cpuidCache = new Map<string, boolean>();

/**
 * Returns the CPU features that these processes depend on; undefined for exactly those of `cpu`. Throws read errors.
 */
export async function instructionsOf(
  pids: readonly number[],
  cpu = ownFeatures(),
): Promise<readonly string[] | undefined> {
  const all = new Set<string>();
  for (const pid of pids) {
    const allowed = await allowedIn(pid);
    if (allowed === undefined) return undefined;
    for (const instruction of allowed) all.add(instruction);
  }
  if (await hasOnlyGenericCode(pids)) return featuresOfLimitedJob(cpu, [...all]);
  return usesXsave([...all]) ? undefined : featuresOfFxsaveJob(cpu);
}

/** Pseudo flag: the process may have code that needs `tzcnt`, which a CPU without BMI1 takes for `bsf`. */
const tzcntFlag = 'tzcnt';

export const mayRelyOnTzcnt = (needed: readonly string[]): boolean => needed.includes(tzcntFlag);

/**
 * Returns the features that a host must know of: those that glibc may use in this process, or `imposed` if it is about
 * to be restricted to those. Throws read errors.
 */
export async function featuresOfAdopted(
  pid: number,
  cpu = ownFeatures(),
  imposed?: readonly string[],
): Promise<readonly string[]> {
  const allowed = imposed ?? (await allowedIn(pid)) ?? cpu;
  const isBaseline = !cpu.includes('bmi1') || (!allowed.includes('bmi1') && (await hasOnlyGenericCode([pid])));
  return isBaseline ? allowed : [...allowed, tzcntFlag];
}

async function hasOnlyGenericCode(pids: readonly number[]): Promise<boolean> {
  for (const pid of pids) {
    for (const code of parseCodeMappings(await readFile(`/proc/${pid}/maps`, 'utf8')))
      if (!distributionPaths.test(code.path) || (await usesCpuid(pid, code))) return false;
  }
  return true;
}

/** Returns the extensions that glibc was allowed at exec time. */
async function allowedIn(pid: number): Promise<readonly string[] | undefined> {
  // Some glibc versions split the value in place at colons, so later tunables look like separate variables.
  const [setting, ...more] = (await readFile(`/proc/${pid}/environ`, 'latin1'))
    .split('\0')
    .filter((entry) => /^(?:GLIBC_TUNABLES=|glibc\.)/.test(entry));
  if (!setting?.startsWith(tunablesPrefix) || more.length > 0) return undefined;
  return isSecure(await readFile(`/proc/${pid}/auxv`))
    ? undefined
    : featuresAllowedBy(setting.slice(tunablesPrefix.length));
}

/** Tests AT_SECURE (getauxval(3)). glibc ignores the tunable in privileged programs, such as setuid ones. */
function isSecure(vector: Buffer): boolean {
  for (let at = 0; at + 16 <= vector.length; at += 16)
    if (vector.readBigUInt64LE(at) === atSecure) return vector.readBigUInt64LE(at + 8) !== 0n;
  return true;
}

/** Excludes kernel and glibc mappings. Generated code has an empty path. */
function parseCodeMappings(maps: string): readonly CodeMapping[] {
  return [...maps.matchAll(/^(\w+)-(\w+) ..x. (\w+) \S+ (\d+) *(.*)$/gm)]
    .map(([, from, to, offset, inode = '', path = '']) => {
      const first = BigInt(`0x${from}`);
      const end = BigInt(`0x${to}`);
      return {
        range: `${first.toString(16)}-${end.toString(16)}`,
        path,
        inode,
        start: Number(`0x${offset}`),
        length: Number(end - first),
      };
    })
    .filter(({ path }) => !kernelCode.includes(path) && !glibcFiles.test(path));
}

/** Reads through /proc, since a path in the job's root could block on the home node. */
async function usesCpuid(pid: number, { range, ...code }: CodeMapping): Promise<boolean> {
  const key = JSON.stringify(code);
  const found = cpuidCache.get(key) ?? (await hasCpuid(`/proc/${pid}/map_files/${range}`, code));
  cpuidCache.set(key, found);
  return found;
}

async function hasCpuid(file: string, { start, length }: Pick<CodeMapping, 'start' | 'length'>): Promise<boolean> {
  let last: number | undefined;
  for await (const chunk of createReadStream(file, { start, end: start + length - 1 }) as AsyncIterable<Buffer>) {
    if (chunk.includes(cpuid) || (last === cpuid[0] && chunk[0] === cpuid[1])) return true;
    last = chunk.at(-1);
  }
  return false;
}
