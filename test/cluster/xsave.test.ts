// Tests that no job migrates to a CPU with a larger XSAVE area than its C library measured.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { versionMismatch } from '../../src/agent/jobs/node/versions.ts';
import { instructionsOf } from '../../src/agent/jobs/proc/instructions.ts';
import { restoreIncompatibility } from '../../src/agent/jobs/self-contained/checkpoints/restore.ts';
import { type HostedJob, hasOutgrownOffer } from '../../src/agent/jobs/self-contained/job/hosted.ts';
import { portableTunables, tunablesFor } from '../../src/cluster/cpu-features.ts';
import type { JobSpec } from '../../src/cluster/messages/job-spec.ts';
import { featuresOfFxsaveJob, featuresOfLimitedJob } from '../../src/cluster/xsave.ts';
import { versions } from '../support/fake-node.ts';
import { needs } from '../support/needs.ts';

const core2 = ['ssse3'];
const penryn = [...core2, 'xsave'];
const sandyBridge = [...penryn, 'avx'];
const haswell = [...sandyBridge, 'avx2', 'fma'];
const skylake = [...haswell, 'xsavec', 'mpx'];
const iceLake = [...haswell, 'xsavec', 'avx512f'];

const node = (features: readonly string[]) => ({ ...versions, features });

test.each([
  ['avx', penryn, sandyBridge],
  ['mpx', haswell, skylake],
  ['avx512f', haswell, iceLake],
  ['amx_tile', iceLake, [...iceLake, 'amx_tile']],
])('the registers of %s block migration, return home and restore', (registers, from, to) => {
  const reason = `larger XSAVE area (${registers})`;
  expect(versionMismatch(node(to), node(from))).toContain(reason);
  expect(restoreIncompatibility(node(to), { spec: { home: 1 } as JobSpec, versions: node(from) }, 1)).toContain(reason);
});

test.each([
  ['from a CPU without XSAVE', core2, iceLake],
  ['to more instructions for the same registers', sandyBridge, haswell],
  ['to a CPU with protection keys', haswell, [...haswell, 'pku', 'ospke']],
  ['between equal CPUs with limited instructions', featuresOfLimitedJob(skylake, haswell), skylake],
  ['to an older CPU with XSAVE hidden', featuresOfLimitedJob(skylake, core2), penryn],
])('a job migrates %s', (_, job, cpu) => {
  expect(versionMismatch(node(cpu), node(job))).toBeUndefined();
});

test.each([
  ['may', portableTunables, undefined],
  ['may not', tunablesFor(penryn), expect.stringContaining('XSAVE')],
])(
  'a real process with arbitrary code %s migrate to a larger XSAVE area, depending on its tunable',
  needs('mappedFiles'),
  async (_, tunables, expected) => {
    const child = spawn(process.execPath, ['-e', 'console.log(); process.stdin.resume()'], {
      env: { GLIBC_TUNABLES: tunables },
    });
    onTestFinished(() => void child.kill());
    await once(child.stdout, 'data');
    const features = (await instructionsOf([Number(child.pid)], penryn)) ?? penryn;
    expect(versionMismatch(node(haswell), node(features))).toEqual(expected);
    expect(versionMismatch(node(core2), node(features))).toContain('lacks xsave');
  },
);

test('a job is not migrated if it starts a program using XSAVE between offer and freeze', async () => {
  const offeredFeatures = featuresOfFxsaveJob(penryn);
  const frozenWith = (now: readonly string[]) =>
    ({ isOfferNarrow: true, offeredFeatures, job: { instructions: async () => now } }) as HostedJob;
  expect(await hasOutgrownOffer(frozenWith(offeredFeatures))).toBe(false);
  expect(await hasOutgrownOffer(frozenWith(penryn))).toBe(true);
});
