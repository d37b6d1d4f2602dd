// Lays mosrun out so that the mosrun of 0.2.0 survives an upgrade. While its job runs, dash has read only the first
// buffer of that file. It reads the rest when the job ends, by the same file handle, and so from today's file.

const dashBufferBytes = 8192;

/** The end of 0.2.0's mosrun, before and after that boundary. Today's mosrun exits before it gets there. */
const before = `
# The rest is for a mosrun of farm 0.2.0 that has run since before an upgrade.
case $status in
129 | 130 | 131 | 137 | 141 | 143)
  ulimit -c 0
  trap - HUP IN`;
const after = `T QUIT PIPE TERM
  kill "-$((status - 128))" $$
  ;;
esac
exit "$status"
`;

/** @param {string} source one character per byte */
export function packMosrun(source) {
  const code = source.replace(/^ *# .*\n/gm, '');
  const room = dashBufferBytes - before.length;
  if (code.length > room) throw new Error(`mosrun has more than ${room} bytes of code`);
  return `${code.padEnd(room)}${before}${after}`;
}
