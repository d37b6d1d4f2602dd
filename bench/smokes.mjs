// Smoke runs of all benchmarks, for `npm test -- bench` and the long tests.

/** A run is killed after this time. */
const secondsMax = 300;

/** Namespaces clean up a run's network, mounts and processes. */
const alone = ['unshare', '--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const start = 'mkdir -p /run/netns && mount -t tmpfs tmpfs /run/netns && ip link set lo up && exec "$@"';

function smoke(/** @type {string} */ name, /** @type {number} */ seconds) {
  return {
    name: `bench/${name}`,
    words: [
      'timeout',
      `${seconds}`,
      ...alone,
      'sh',
      '-c',
      start,
      'sh',
      'node',
      ...`bench/${name}`.split(' '),
      '--smoke',
    ],
  };
}

/** The smoke runs of CI: a room of PCs with faults, and the quickest of the others. */
export const smokes = ['storm/run.mjs', 'deputy/run.mjs', 'mfs/run.mjs', 'cluster/run.mjs'].map((name) =>
  smoke(name, secondsMax),
);

/** The smoke runs of test/long/bench-smokes.test.ts. */
export const longSmokes = [
  'dhcp/run.mjs',
  'nfs/run.mjs',
  'tftp/run.mjs',
  'nfs/dhcp.mjs',
  'nfs/memory.mjs',
  'home/run.mjs',
  'lesson/run.mjs',
  'home/run.mjs --flush 1,10 --async',
  'deputy/run.mjs --protection --megabytes 32',
  'agent/run.mjs',
  'balance/run.mjs',
  'tftp/storm.mjs',
  'registry/run.mjs',
  'tree/run.mjs',
  'tree/run.mjs --nodes 3',
  'conflicts/run.mjs',
  'growth/run.mjs',
  'page/run.mjs',
  'exam/run.mjs',
  'migration/run.mjs',
  'work/run.mjs',
].map((name) => smoke(name, 2 * secondsMax));
