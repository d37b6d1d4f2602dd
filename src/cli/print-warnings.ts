// Prints findings as a command's warnings.
import type { Finding } from '../farm/explain/finding.ts';

export function printWarnings(findings: readonly Pick<Finding, 'message' | 'hint'>[]): void {
  for (const { message, hint } of findings) process.stderr.write(`warning: ${message}\n  ${hint}\n`);
}
