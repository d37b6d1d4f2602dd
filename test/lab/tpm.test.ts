// Tests the TPM of a lab machine, without QEMU.
import { afterEach, expect, test, vi } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { type MachineOptions, planMachines } from '../../src/lab/lab-plan.ts';
import { hardwareOf } from '../../src/lab/saved-lab.ts';
import { requireSwtpm } from '../../src/lab/tpm.ts';

const hardware = (options: Pick<MachineOptions, 'firmware' | 'tpm'>): string =>
  hardwareOf(planMachines([{ name: 'n1', mac: mac('52:54:00:12:34:56'), ...options }]));

afterEach(() => vi.unstubAllEnvs());

test('a machine has a TPM only if asked: TIS with BIOS, CRB with UEFI', () => {
  expect(hardware({ firmware: 'bios' })).not.toContain('tpm');
  expect(hardware({ firmware: 'bios', tpm: true })).toContain('-device tpm-tis,');
  expect(hardware({ firmware: 'uefi', tpm: true })).toContain('-device tpm-crb,');
});

test('a missing swtpm is reported with its package', () => {
  vi.stubEnv('PATH', '/nonexistent');
  expect(requireSwtpm).toThrow(expect.objectContaining({ code: 'lab.programs', hint: 'apt-get install swtpm' }));
});
