// Prints findings as a command's warnings.
import type { Finding } from '../farm/explain/finding.ts';

export function printWarnings(findings: readonly Pick<Finding, 'message' | 'hint'>[]): void {
  for (const { message, hint } of findings) process.stderr.write(`warning: ${message}\n  ${hint}\n`);
}

/** `drivers` are those of a new image's initramfs that lack their firmware. */
export function firmwareNotes(drivers: readonly string[] = []): readonly string[] {
  if (drivers.length === 0) return [];
  return [
    `note: no firmware for the drivers ${drivers.join(', ')}; some devices need it (farm docs images/building#firmware)`,
  ];
}
