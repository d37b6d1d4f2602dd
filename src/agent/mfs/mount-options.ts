// nfs(5) mount options for /hpc, /mfs and job roots. Rationale: src/agent/mfs/README.md.

const protocols = 'vers=3,proto=tcp,mountproto=tcp';

/** Small enough for a 512 MB machine to buffer several requests at either end. */
const transferSizes = 'rsize=131072,wsize=131072';

/** Equals the longest default attribute cache time of NFS clients. */
export const maxMfsCacheSeconds = 60;

/**
 * No caching, because values are live; synchronous writes, so that the writer sees errors. With a dead agent, `soft`
 * makes listing / return EIO after seconds instead of hanging.
 */
export const hpcMountOptions = `${protocols},nolock,nodev,addr=127.0.0.1,noac,lookupcache=none,soft,timeo=30,retrans=1,nosuid,noexec`;

/**
 * With `seconds` = 0, nothing is cached and writes are synchronous (`noac` implies `sync`). Otherwise positive lookups,
 * attributes and listings are cached that long, saving up to two calls per name; open(2) still revalidates and writes
 * stay synchronous. The agent returns EIO after 15 s; `soft` covers a dead agent.
 */
export function mfsOptions(seconds: number): string {
  const times = ['acregmin', 'acregmax', 'acdirmin', 'acdirmax'].map((name) => `${name}=${seconds}`);
  const caching = seconds === 0 ? 'noac,lookupcache=none,nordirplus' : `sync,lookupcache=positive,${times.join(',')}`;
  return `${protocols},${transferSizes},${caching},soft,timeo=300,retrans=1,nosuid`;
}

/**
 * Job roots cache contents, and names and attributes for some seconds, with close-to-open consistency. Jobs tolerate an
 * agent outage of up to three minutes.
 */
export const rootOptions = `${protocols},${transferSizes},acregmin=1,acregmax=10,acdirmin=1,acdirmax=5,soft,timeo=600,retrans=2`;
