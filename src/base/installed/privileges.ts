// Reads which capabilities this process has (capabilities(7)). In a container, root has only some.
import { readFileSync } from 'node:fs';

/** Their numbers in capability.h. */
const bits = {
  CAP_CHOWN: 0,
  CAP_DAC_OVERRIDE: 1,
  CAP_FOWNER: 3,
  CAP_FSETID: 4,
  CAP_SETGID: 6,
  CAP_SETUID: 7,
  CAP_NET_ADMIN: 12,
  CAP_SYS_CHROOT: 18,
  CAP_SYS_ADMIN: 21,
  CAP_MKNOD: 27,
} as const;

export type Capability = keyof typeof bits;

/** Returns those of `needed` that are not in the effective set (proc_pid_status(5)). */
export function missingCapabilities(needed: readonly Capability[]): readonly Capability[] {
  const [, effective = '0'] = /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync('/proc/self/status', 'latin1')) ?? [];
  return needed.filter((name) => ((BigInt(`0x${effective}`) >> BigInt(bits[name])) & 1n) === 0n);
}
