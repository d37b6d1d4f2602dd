// System call numbers of xattr(7) for Perl programs. A server needs them on more architectures than Linux.pm covers.

const getxattrNumbers: Readonly<Record<string, number>> = {
  x64: 191,
  ia32: 229,
  arm: 229,
  arm64: 8,
  riscv64: 8,
  loong64: 8,
  ppc64: 212,
  s390x: 227,
};
const getxattr = getxattrNumbers[process.arch];

const callAt = (offset: number): string => String(getxattr === undefined ? -1 : getxattr + offset);

/** On all these architectures, the calls lie at the same offsets from getxattr. On others, -1 yields ENOSYS. */
export const xattrCalls = { get: callAt(0), set: callAt(-3), remove: callAt(6) };
