// Smoke runs of all benchmarks, for `npm test -- bench`.

/** The benchmarks that need no built image, each with its arguments. */
const benchmarks = [
  'dhcp/run.mjs',
  'nfs/run.mjs',
  'storm/run.mjs',
  'tftp/run.mjs',
  'nfs/dhcp.mjs',
  'nfs/memory.mjs',
  'home/run.mjs',
  'mfs/run.mjs',
  'deputy/run.mjs',
  'deputy/run.mjs --protection --megabytes 32',
  'cluster/agent.mjs',
  'balance/run.mjs',
  'tftp/storm.mjs',
  'registry/run.mjs',
  'tree/run.mjs',
  'conflicts/run.mjs',
  'page/run.mjs',
  'cluster/run.mjs',
];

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

export const smokes = benchmarks.map((name) => smoke(name, secondsMax));

/** The benchmarks that need the image of the boot tests, for test/long/bench-smokes.test.ts. */
export const imageSmokes = ['migration/run.mjs', 'work/run.mjs'].map((name) => smoke(name, 2 * secondsMax));
