// Finds out whether a job can have seen fewer instructions than this processor has: proc_pid_maps(5), proc_pid_environ(5).
// A job has seen fewer if its C library was told to use fewer, and all other code is the distribution's, fits every x86-64, and never asks the processor.
import { createReadStream } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { allowedBy } from '../../../cluster/instructions.ts';
import { featuresOfFxsaveJob, featuresOfLimitedJob, usesXsave } from '../../../cluster/xsave.ts';
import { ownFeatures } from '../job/versions.ts';

/** The instruction that asks the processor. These bytes may be a part of another one, and then a job stays that could have gone. */
const cpuid = Buffer.of(0x0f, 0xa2);
const atSecure = 23n;
const variable = 'GLIBC_TUNABLES=';
/** The files of the C library that ask the processor, and heed the tunable. */
const heeding = /^\/usr\/lib(?:64|\/x86_64-linux-gnu)?\/(?:libc\.so\.6|ld-linux-x86-64\.so\.2)$/;
const distributed = /^\/usr\/(?:s?bin|lib|lib64|libexec|games)\//;
const kernelCode: readonly string[] = ['[vdso]', '[vsyscall]'];

/** A part of a file that a process may execute. */
interface Code {
  /** The addresses, as the link in /proc/PID/map_files is named. */
  readonly range: string;
  readonly path: string;
  readonly inode: string;
  readonly start: number;
  readonly length: number;
}

/** Results of `asks` for the parts of files that were read. They are files of the image, so there are not many. */
const known = new Map<string, boolean>();

/** Returns the CPU features that these processes depend on; undefined for exactly those of `cpu`. Throws read errors. */
export async function instructionsOf(pids: readonly number[], cpu = ownFeatures()): Promise<readonly string[] | undefined> {
  const all = new Set<string>();
  for (const pid of pids) {
    const allowed = await allowedIn(pid);
    if (allowed === undefined) return undefined;
    for (const instruction of allowed) all.add(instruction);
  }
  if (await hasOnlyGenericCode(pids)) return featuresOfLimitedJob(cpu, [...all]);
  return usesXsave([...all]) ? undefined : featuresOfFxsaveJob(cpu);
}

async function hasOnlyGenericCode(pids: readonly number[]): Promise<boolean> {
  for (const pid of pids) {
    for (const code of codeIn(await readFile(`/proc/${pid}/maps`, 'utf8'))) if (!distributed.test(code.path) || (await asks(pid, code))) return false;
  }
  return true;
}

/** Returns the instructions that the C library of a process was allowed when its program began. */
async function allowedIn(pid: number): Promise<readonly string[] | undefined> {
  // Some versions of the library cut the value at each colon, so that a later tunable looks like another variable.
  const [setting, ...more] = (await readFile(`/proc/${pid}/environ`, 'latin1')).split('\0').filter((entry) => /^(?:GLIBC_TUNABLES=|glibc\.)/.test(entry));
  if (!setting?.startsWith(variable) || more.length > 0) return undefined;
  return isSecure(await readFile(`/proc/${pid}/auxv`)) ? undefined : allowedBy(setting.slice(variable.length));
}

/** Returns true for the auxiliary vector of a program that has gained rights, as by set-uid: the library ignores the tunable there. getauxval(3). */
function isSecure(vector: Buffer): boolean {
  for (let at = 0; at + 16 <= vector.length; at += 16) if (vector.readBigUInt64LE(at) === atSecure) return vector.readBigUInt64LE(at + 8) !== 0n;
  return true;
}

/** Returns the code of a process but for that of the kernel and the C library. Code that the process has made itself has an empty path. */
function codeIn(maps: string): readonly Code[] {
  return [...maps.matchAll(/^(\w+)-(\w+) ..x. (\w+) \S+ (\d+) *(.*)$/gm)]
    .map(([, from, to, offset, inode = '', path = '']) => {
      const [first, end] = [BigInt(`0x${from}`), BigInt(`0x${to}`)];
      return { range: `${first.toString(16)}-${end.toString(16)}`, path, inode, start: Number(`0x${offset}`), length: Number(end - first) };
    })
    .filter(({ path }) => !kernelCode.includes(path) && !heeding.test(path));
}

/** Reads the file by its link in /proc. A path in the job's root would wait for the job's home. */
async function asks(pid: number, { range, ...code }: Code): Promise<boolean> {
  const key = JSON.stringify(code);
  const isAsking = known.get(key) ?? (await hasCpuid(`/proc/${pid}/map_files/${range}`, code));
  known.set(key, isAsking);
  return isAsking;
}

async function hasCpuid(file: string, { start, length }: Pick<Code, 'start' | 'length'>): Promise<boolean> {
  let last: number | undefined;
  for await (const piece of createReadStream(file, { start, end: start + length - 1 }) as AsyncIterable<Buffer>) {
    if (piece.includes(cpuid) || (last === cpuid[0] && piece[0] === cpuid[1])) return true;
    last = piece.at(-1);
  }
  return false;
}
