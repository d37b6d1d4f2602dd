// nfs(5) mount options for /hpc, /mfs and job roots. Rationale: docs/decisions/mfs.md.

const protocols = 'vers=3,proto=tcp,mountproto=tcp';
const common = `${protocols},nolock,nodev,addr=127.0.0.1`;

/** Small enough for a 512 MB machine to buffer several requests at either end. */
const transferSizes = 'rsize=131072,wsize=131072';

/** Equals the longest default attribute cache time of NFS clients. */
export const maxMfsCacheSeconds = 60;

/**
 * No caching, because values are live; synchronous writes, so that the writer sees errors. With a dead agent, `soft`
 * makes listing / return EIO after seconds instead of hanging.
 */
export const hpcMountOptions = `${common},noac,lookupcache=none,soft,timeo=30,retrans=1,nosuid,noexec`;

/**
 * Caches neither names nor the attributes of files. Those of directories are kept, or each step of a path would begin
 * with a GETATTR. They are current all the same: each LOOKUP returns them, and opendir(3) asks for them.
 */
const uncached = 'lookupcache=none,nordirplus,acregmin=0,acregmax=0,acdirmin=1,acdirmax=1';

/**
 * With `seconds` > 0, positive lookups and attributes are cached that long; open(2) still revalidates. Writes are always
 * synchronous. The agent returns EIO after 15 s; `soft` covers a dead agent.
 */
export function mfsOptions(seconds: number): string {
  const times = ['acregmin', 'acregmax', 'acdirmin', 'acdirmax'].map((name) => `${name}=${seconds}`);
  const caching = seconds === 0 ? uncached : `lookupcache=positive,${times.join(',')}`;
  return `${common},${transferSizes},sync,${caching},soft,timeo=300,retrans=1,nosuid`;
}

/**
 * Job roots cache contents, and names and attributes for some seconds, with close-to-open consistency. Jobs tolerate an
 * agent outage of up to three minutes.
 */
export const rootOptions = `${protocols},${transferSizes},acregmin=1,acregmax=10,acdirmin=1,acdirmax=5,soft,timeo=600,retrans=2`;
