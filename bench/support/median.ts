// Summarises repeated measurements in the form that docs/benchmarks.md uses.

export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return ((sorted[(values.length - 1) >> 1] ?? Number.NaN) + (sorted[values.length >> 1] ?? Number.NaN)) / 2;
}

/** Formats the median with so many decimals, and the range if there are several values. */
export function medianAndRange(values: readonly number[], decimals: number): string {
  const middle = median(values).toFixed(decimals);
  if (values.length === 1) return middle;
  return `${middle} (${Math.min(...values).toFixed(decimals)} to ${Math.max(...values).toFixed(decimals)})`;
}
