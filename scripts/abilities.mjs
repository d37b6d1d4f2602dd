// What some tests need of the machine, and a container or an ordinary user may lack. Each ability is tried out, because
// the uid does not tell. This file must have no dependencies, since it runs before they are installed.
import { spawnSync } from 'node:child_process';
import { networkInterfaces } from 'node:os';

const succeeds = (/** @type {string} */ script) => () => spawnSync('sh', ['-ec', script]).status === 0;

/** `what` completes the sentence "These tests need ...". */
const abilities = {
  root: {
    what: 'root, with the rights to change owners and users and to make devices',
    probe: succeeds(
      // biome-ignore lint/plugin/recursiveDeletion: mktemp has made it
      /* sh */ 'd=$(mktemp -d); trap \'rm -r "$d"\' EXIT; mknod "$d/n" c 1 3; chown 70000 "$d/n"; setpriv --reuid 70000 true',
    ),
  },
  mappedFiles: {
    what: 'CAP_SYS_ADMIN or CAP_CHECKPOINT_RESTORE, to read /proc/PID/map_files',
    probe: succeeds(/* sh */ 'set -- /proc/$$/map_files/*; head -c 1 "$1"'),
  },
  othersProcesses: {
    what: "CAP_SYS_PTRACE, to read /proc/PID/fd of another user's process",
    probe: succeeds(
      /* sh */ 'setpriv --reuid 70000 sh -c \'echo $$; exec yes\' | { read -r pid; readlink "/proc/$pid/fd/1"; }',
    ),
  },
  userNamespaces: {
    what: 'user namespaces',
    probe: succeeds('unshare --map-root-user true'),
  },
  namespaces: {
    what: 'root with CAP_SYS_ADMIN, to create namespaces and mount',
    probe: succeeds('unshare --mount --net --pid --fork --mount-proc true'),
  },
  tun: {
    what: '/dev/net/tun',
    probe: succeeds('test -c /dev/net/tun; true <>/dev/net/tun'),
  },
  seteuid: {
    what: "root, and a Node.js that can change its effective user, which Debian 13's cannot",
    probe: () => spawnSync(process.execPath, ['--eval', 'process.seteuid(70000)']).status === 0,
  },
  git: {
    what: 'git, and a checkout that is a git repository',
    probe: succeeds('git rev-parse HEAD'),
  },
  nic: {
    what: 'an IPv4 address on another interface than loopback',
    probe: () =>
      Object.values(networkInterfaces()).some((all) => all?.some((one) => one.family === 'IPv4' && !one.internal)),
  },
};

/** @typedef {keyof typeof abilities} Ability */

/** @type {Map<Ability, boolean>} */
const probed = new Map();

/** Describes those of `names` that this process lacks. @param {readonly Ability[]} names */
export function lacking(names) {
  for (const name of names) if (!probed.has(name)) probed.set(name, abilities[name].probe());
  return [...new Set(names)].filter((name) => !probed.get(name)).map((name) => abilities[name].what);
}
