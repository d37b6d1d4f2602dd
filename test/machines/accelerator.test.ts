// The probe that decides whether a lab uses KVM, with real QEMU and the default image's kernel.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { chooseAccelerator, probeBoot } from '../../src/lab/accelerator.ts';
import { sharedImages } from '../support/farm-under-test.ts';

const kernel = join(sharedImages, 'debian-13/current/kernel');

test('the probe accepts an accelerator that boots the kernel', async () => {
  expect(await probeBoot('tcg', kernel, 300_000)).toBeUndefined();
});

test('the probe rejects an accelerator that does not finish the boot', async () => {
  expect(await probeBoot('tcg', kernel, 1)).toBe('a test boot did not finish in 0.001 s');
});

test("auto chooses TCG, and gives QEMU's error, if the probe fails", async () => {
  expect(await chooseAccelerator('auto', '/no/such/kernel')).toEqual({
    accelerator: 'tcg',
    kvmFailure: expect.stringContaining('qemu'),
  });
});

test.each(['kvm', 'tcg'] as const)('an explicit %s is used without a probe', async (accelerator) => {
  expect(await chooseAccelerator(accelerator, '/no/such/kernel')).toEqual({ accelerator });
});
