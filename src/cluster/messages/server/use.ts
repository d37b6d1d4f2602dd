// The ways in which a node can be in use. Its agent finds them, and the server asks before it switches the node.

/** Each description completes the sentence "n1 stays on, because ...". */
export const useDescriptions = {
  person: 'somebody is logged in',
  keyboard: 'somebody has just used its keyboard or mouse',
  'left-running': 'a user has left a program running',
  'batch-job': 'a Slurm job runs there',
  job: 'it is the home of a job or of a program that runs elsewhere',
  'foreign-job': 'it runs programs of other nodes',
  'lent-memory': 'other nodes swap to its memory',
  inhibitor: 'a program holds off its shutdown (systemd-inhibit)',
  exam: 'its room has an exam',
  busy: 'its CPUs are busy',
  unknown: 'it is not known whether it is in use',
} as const;

export type Use = keyof typeof useDescriptions;

/** Reports carry uses as free words, so that the server accepts those of an agent with another protocol. */
export const usePattern: RegExp = /^[a-z-]{1,32}$/;
export const maxUses = 32;

/** The load, in CPUs, above which a node counts as busy. */
export const busyLoad = 0.5;
