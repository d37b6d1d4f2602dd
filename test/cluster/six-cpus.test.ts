// Tests in which directions programs move among six real CPUs. Their instruction flags follow published copies of
// /proc/cpuinfo, mostly those of the archspec project. Current microcode hides TSX on the i5-8500.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { whyCpuIsUnfit } from '../../src/agent/jobs/adoption/refusals.ts';
import { featuresOfAdopted, mayRelyOnTzcnt } from '../../src/agent/jobs/proc/instructions.ts';
import {
  cpuMismatch,
  dispatchFeaturesIn,
  instructionFlagsIn,
  portableTunables,
  tunablesFor,
} from '../../src/cluster/cpu-features.ts';
import { featuresOfFxsaveJob, featuresOfLimitedJob } from '../../src/cluster/xsave.ts';
import { cpuFindings } from '../../src/doctor/hardware/cpus.ts';
import { CommonInstructions } from '../../src/nodes/machines/common-instructions.ts';
import { needs } from '../support/needs.ts';

const shared = `3dnowprefetch abm adx aes avx avx2 bmi1 bmi2 clflush cmov cx16 cx8 f16c fma fpu fsgsbase
    fxsr lahf_lm mmx movbe pclmulqdq pni popcnt rdrand rdseed rdtscp sse sse2 sse4_1 sse4_2
    ssse3 xsave xsaveopt`;
const cpu = (more: string): readonly string[] => `${shared} ${more}`.split(/\s+/);
/** Core i5-5200U. */
const broadwell = cpu(`cpuid_fault`);
/** Core i5-8500. */
const coffeeLake = cpu(`clflushopt cpuid_fault mpx xsavec`);
/** Core Ultra 9 285. */
const arrowLake = cpu(`avx_ifma avx_ne_convert avx_vnni avx_vnni_int16 avx_vnni_int8 clflushopt clwb cmpccxadd
    cpuid_fault gfni movdir64b movdiri ospke rdpid serialize sha512 sha_ni sm3 sm4 user_shstk
    vaes vpclmulqdq waitpkg xsavec`);
const zen1 = cpu(`clflushopt clzero misalignsse mmxext sha_ni sse4a xsavec`);
const zen3 = cpu(`clflushopt clwb clzero misalignsse mmxext mwaitx ospke rdpid sha_ni sse4a vaes vpclmulqdq
    xsavec`);
const zen5 = cpu(`avx512_bf16 avx512_bitalg avx512_vbmi2 avx512_vnni avx512_vp2intersect avx512_vpopcntdq
    avx512bw avx512cd avx512dq avx512f avx512ifma avx512vbmi avx512vl avx_vnni clflushopt clwb
    clzero gfni misalignsse mmxext movdir64b movdiri mwaitx ospke rdpid rdpru sha_ni sse4a
    user_shstk vaes vpclmulqdq xsavec`);
const six = [broadwell, coffeeLake, arrowLake, zen1, zen3, zen5];

function serverWith(...cpus: readonly (readonly string[])[]) {
  const server = new CommonInstructions();
  for (const [index, flags] of cpus.entries()) server.take(`n${index + 1}`, instructionFlagsIn(flags));
  return {
    common: server.common(() => true),
    doctor: cpuFindings(server.kinds(() => true)).map(({ message }) => message),
  };
}

/** Starts a program with code of its own, which also executes CPUID. */
async function startWith(tunables: string): Promise<number> {
  const env = { GLIBC_TUNABLES: tunables };
  const child = spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()'], { env });
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  return Number(child.pid);
}

async function directionsOf(pid: number): Promise<number> {
  let count = 0;
  for (const home of six) {
    const needed = await featuresOfAdopted(pid, home);
    count += six.filter((guest) => guest !== home && whyCpuIsUnfit(guest, home, needed) === undefined).length;
  }
  return count;
}

test('a program of a login session may move in all 30 directions', async () => {
  const { common } = serverWith(...six);
  expect(common).toEqual(expect.arrayContaining(['avx2', 'fma']));
  expect(await directionsOf(await startWith(tunablesFor([common].flat())))).toBe(30);
});

test('without the tunable it may move in 25, since glibc uses AVX-512 on Zen 5', async () => {
  expect(await directionsOf(await startWith(''))).toBe(25);
});

test('it may rely on tzcnt whatever the tunable says, if its home has that', needs('mappedFiles'), async () => {
  const pid = await startWith(portableTunables);
  expect(mayRelyOnTzcnt(await featuresOfAdopted(pid, zen1))).toBe(true);
  expect(mayRelyOnTzcnt(await featuresOfAdopted(pid, ['sse2']))).toBe(false);
});

test('CPUs that only glibc finds alike get a tunable, with which self-contained awk moves', () => {
  const allowed = dispatchFeaturesIn(zen3);
  expect(serverWith(coffeeLake, arrowLake, zen1, zen3).common).toEqual(allowed);
  expect(cpuMismatch(arrowLake, featuresOfLimitedJob(zen3, allowed))).toBeUndefined();
});

test('a self-contained job is not refused for flags that it cannot depend on', () => {
  expect(cpuMismatch(broadwell, [...broadwell, 'hle', 'cldemote', 'mmxext', 'lwp', 'enqcmd'])).toBeUndefined();
  expect(cpuMismatch(arrowLake, featuresOfFxsaveJob(coffeeLake))).toBeUndefined();
  expect(cpuMismatch(arrowLake, coffeeLake)).toBe('its CPU lacks mpx');
});

test('farm doctor shows which PCs can exchange programs', () => {
  expect(serverWith(zen3, zen3).doctor).toEqual(['n[1-2]: they have the same instructions, and can exchange programs']);
  expect(serverWith(broadwell, broadwell, zen3, zen5).doctor).toEqual([
    'n[1-2]: processes can move to n[3-4]; self-contained jobs can move to n3',
    'n3: processes can move to n[1-2,4]; self-contained jobs stay on this kind of CPU',
    'n4: processes can move to n[1-3] (to n[1-3] only from a login with `adopt`, or with mosrun); self-contained jobs stay on this kind of CPU',
  ]);
});
