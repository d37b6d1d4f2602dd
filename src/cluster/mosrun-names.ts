// The names under which mosrun is installed on nodes.

/** Options implied by each wrapper name. */
export const wrappers: Readonly<Record<string, readonly string[]>> = {
  mosrun: [],
  nomig: ['-L'],
  runhome: ['-h', '-L'],
  runon: ['-L'],
  cpujob: ['-c'],
  iojob: ['-i'],
  nodecay: ['-n'],
  slowdecay: ['-s'],
  fastdecay: ['-f'],
};

export const mosrunNames: readonly string[] = Object.keys(wrappers);
