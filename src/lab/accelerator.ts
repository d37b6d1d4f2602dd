// Chooses between KVM and QEMU's software emulation (TCG). Access to /dev/kvm proves little: nested KVM often runs the
// firmware and then stops in the kernel. So the probe boots a real kernel.
import { FarmError } from '../base/errors.ts';
import { run } from '../base/processes.ts';
import type { Accelerator } from './lab-plan.ts';
import { acceleratorOption, labCpuModel } from './qemu.ts';

/** A kernel that takes longer than this to initialize under KVM would be no slower under TCG. */
const probeTimeoutMs = 5000;

export interface AcceleratorChoice {
  readonly accelerator: Accelerator;
  /** The reason why `auto` did not choose KVM. */
  readonly kvmFailure?: string | undefined;
}

/** Probes KVM if `requested` is `auto`. `kernel` is undefined if the farm has no image. */
export async function chooseAccelerator(
  requested: Accelerator | 'auto',
  kernel: string | undefined,
): Promise<AcceleratorChoice> {
  if (requested !== 'auto') return { accelerator: requested };
  const kvmFailure =
    kernel === undefined ? 'the farm has no image to test it with' : await probeBoot('kvm', kernel, probeTimeoutMs);
  return { accelerator: kvmFailure === undefined ? 'kvm' : 'tcg', kvmFailure };
}

/** Boots `kernel` until it looks for a root file system. Returns the reason if it does not get that far. */
export async function probeBoot(
  accelerator: Accelerator,
  kernel: string,
  timeoutMs: number,
): Promise<string | undefined> {
  const args = [
    ['-accel', acceleratorOption(accelerator, 1), '-cpu', labCpuModel, '-m', '256'],
    ['-nodefaults', '-no-user-config', '-display', 'none', '-serial', 'stdio', '-no-reboot'],
    ['-kernel', kernel, '-append', 'console=ttyS0 quiet no_timer_check cryptomgr.notests panic=-1'],
  ].flat();
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const output = await run('qemu-system-x86_64', args, { signal, killSignal: 'SIGKILL' });
    return output.includes('Unable to mount root fs') ? undefined : 'the kernel crashed in a test boot';
  } catch (error) {
    if (signal.aborted) return `a test boot did not finish in ${timeoutMs / 1000} s`;
    if (error instanceof FarmError) return error.message.replaceAll(/\s+/g, ' ');
    throw error;
  }
}
