// Prints findings as a command's warnings.
import type { Finding } from '../farm/explain/finding.ts';

export function printWarnings(findings: readonly Pick<Finding, 'says' | 'remedy'>[]): void {
  for (const { says, remedy } of findings) process.stderr.write(`warning: ${says}\n  ${remedy}\n`);
}
