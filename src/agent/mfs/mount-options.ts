// Options with which a node mounts /hpc, /mfs and the roots of jobs from its own agent: nfs(5).
// Reasons: docs/decisions/mfs.md.

const protocols = 'vers=3,proto=tcp,mountproto=tcp';
const common = `${protocols},nolock,nodev,addr=127.0.0.1`;

/** Size of one READ or WRITE: a machine with 512 MB can have several in memory at once, on both ends. */
const transferSizes = 'rsize=131072,wsize=131072';

/** Longest time for which a node may be told to keep names and attributes of /mfs, in seconds: the longest that NFS clients use by default. */
export const mfsCacheSecondsMax = 60;

/**
 * Options for /hpc. Nothing is cached, because the values are live, and each write(2) is one WRITE, so that the writer sees a refusal. With `soft` and a
 * short time-out, a look at / costs some seconds and an EIO when the agent is dead, and does not block the shell.
 */
export const hpcMountOptions = `${common},noac,lookupcache=none,soft,timeo=30,retrans=1,nosuid,noexec`;

/**
 * Options for /mfs. By default nothing is cached: each call shows the present state of the other node, and a write(2) has arrived when it returns (`noac`
 * includes `sync`). With `seconds` above 0, existing names, attributes and listings are cached for so long, which saves up to two calls a name. Missing
 * names are never cached, open(2) asks again, and each write(2) still arrives. The agent itself answers EIO after 15 s; `soft` is for when the agent is
 * dead.
 */
export function mfsOptions(seconds: number): string {
  const times = ['acregmin', 'acregmax', 'acdirmin', 'acdirmax'].map((name) => `${name}=${seconds}`);
  const caching = seconds === 0 ? 'noac,lookupcache=none,nordirplus' : `sync,lookupcache=positive,${times.join(',')}`;
  return `${common},${transferSizes},${caching},soft,timeo=300,retrans=1,nosuid`;
}

/**
 * Options for the roots of jobs. Contents are cached, names and attributes for some seconds; open(2) asks again (close-to-open consistency). A job notices
 * a restart of the agent only if the agent is away for more than three minutes.
 */
export const rootOptions = `${protocols},${transferSizes},acregmin=1,acregmax=10,acdirmin=1,acdirmax=5,soft,timeo=600,retrans=2`;
