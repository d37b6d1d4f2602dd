// Orders versions and kernel releases as RPM does (rpm-version(7)). dpkg agrees on numbers and on `~`. It differs where
// a number meets a word, and Red Hat's kernels need RPM's answer there: 553.92.1.el8_10 is an update of 553.el8_10.

/** Returns a negative number if `a` is older than `b`, a positive one if it is newer, and otherwise 0. */
export function compareVersions(a: string, b: string): number {
  const left = segmentsOf(a);
  const right = segmentsOf(b);
  for (let index = 0; index < Math.max(left.length, right.length); index++) {
    const order = compareSegments(left[index] ?? '', right[index] ?? '');
    if (order !== 0) return order;
  }
  return 0;
}

export function isAtLeast(version: string, oldest: string): boolean {
  return compareVersions(version, oldest) >= 0;
}

/** Linux names its release candidates 6.17.0-rc3 or 6.17-rc3. They precede 6.17, as packages say with `~`. */
function segmentsOf(version: string): readonly string[] {
  return version.replace(/^([\d.]+)-(?=rc\d)/, '$1~').match(/\d+|[a-z]+|[~^]/gi) ?? [];
}

/** The kinds of segment, oldest first. The empty one stands for the end of a version. */
const kinds = [/^~/, /^$/, /^\^/, /^[a-z]/i, /^\d/];

function compareSegments(a: string, b: string): number {
  const rank = (segment: string): number => kinds.findIndex((kind) => kind.test(segment));
  if (rank(a) !== rank(b)) return rank(a) - rank(b);
  if (/^\d/.test(a)) return Math.sign(Number(BigInt(a) - BigInt(b)));
  return Number(a > b) - Number(a < b);
}
