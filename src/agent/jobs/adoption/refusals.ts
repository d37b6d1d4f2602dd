// Determines why a plain process cannot be adopted. Pure. See docs/jobs/adoption.md.

import type { MigrationBlocker } from '../../../cluster/messages/jobs.ts';
import { findMigrationBlockers } from '../criu/blockers.ts';
import { isBoundAtHome } from '../criu/file-locks.ts';
import { parseMemory } from '../criu/processes.ts';
import { readLimits } from '../home/caller.ts';
import type { Descriptor, PlainProcess } from './plain-process.ts';

/** Login services, whose processes belong to users. */
const logins =
  /\/(?:(?:serial-|console-|container-)?getty|sshd?|dropbear|lightdm|[gsx]dm3?|sddm|lxdm|greetd|xrdp(?:-sesman)?)(?:@[^/]*)?\.service$/;
/** Cgroups of desktop components under a user's service manager: systemd.special(7). */
const desktop = /\/user@\d+\.service\/(?:init\.scope|session\.slice|background\.slice)/;
/** Cgroups managed by farm or Slurm. */
const placed = /\/(?:farm-jobs|farm-agent\.service|farm-adopted-[\d-]+|[^/]*slurm[^/]*)(?:\/|$)/;

/**
 * `session`: started by a user. `service`: started by a service such as cron. `system`: a daemon, desktop component or
 * otherwise managed process.
 */
export type Origin = 'session' | 'service' | 'system';

export function originOf({
  cgroup,
  hasLogin,
  parent,
  pid,
}: Pick<PlainProcess, 'cgroup' | 'hasLogin' | 'parent' | 'pid'>): Origin {
  if (pid <= 2 || parent === 2 || placed.test(cgroup) || desktop.test(cgroup)) return 'system';
  if (cgroup.startsWith('/user.slice/') || logins.test(cgroup)) return 'session';
  if (hasLogin && !cgroup.startsWith('/system.slice/')) return 'session';
  return parent === 1 ? 'system' : 'service';
}

export const isInJob = ({ cgroup }: Pick<PlainProcess, 'cgroup'>): boolean => cgroup.includes('/farm-jobs/');

export const isTerminal = ({ link }: Descriptor): boolean =>
  /^\/dev\/(?:pts\/\d+|tty[A-Za-z]*\d+|console|hvc\d+)$/.test(link);

/** Minimum resource limits for the deputy, in prlimit(1) units. */
const deputyNeeds: Readonly<Record<string, number>> = {
  as: 64 * 2 ** 20,
  data: 32 * 2 ** 20,
  stack: 2 ** 19,
  nofile: 32,
};

const underMosrun = 'start it with mosrun, or let it run here';

/**
 * Returns the blockers that can be detected synchronously. `tree`: the process and its descendants. `agent`: the
 * agent's process.
 */
export function refusalsOf(tree: readonly PlainProcess[], agent: PlainProcess): readonly MigrationBlocker[] {
  const [first] = tree;
  if (first === undefined) return [{ code: 'ended', message: 'it has ended', remedy: 'mps ax lists the processes' }];
  if (originOf(first) === 'system')
    return [
      {
        code: 'daemon',
        message: `${who(first)} is a daemon, a part of a desktop, or in a queue's care`,
        remedy: 'such programs stay where they are',
      },
    ];
  const found = tree.flatMap((process) => [
    ...ofProcess(process, first, agent),
    ...process.descriptors.flatMap((each) => ofDescriptor(process, each)),
  ]);
  const terminals = new Set(tree.flatMap(({ descriptors }) => descriptors.filter(isTerminal).map(({ link }) => link)));
  if (terminals.size > 1)
    found.push({
      code: 'terminals',
      message: `it uses several terminals: ${[...terminals].join(', ')}`,
      remedy: underMosrun,
    });
  return [...new Map([...found, ...ofEveryJob(tree, [])].map((each) => [each.message, each])).values()];
}

/** Returns the blockers that also apply to jobs. `maps`: files mapped by the top process. */
function ofEveryJob(tree: readonly PlainProcess[], maps: readonly string[]): readonly MigrationBlocker[] {
  const processes = tree.map(({ pid, name, policy, status, descriptors }) => ({
    pid,
    name,
    policy,
    maps,
    locked: 0,
    lockLimit: undefined,
    tracer: Number(status.get('TracerPid') ?? 0),
    namespaces: [],
    files: descriptors.filter((each) => !isTerminal(each) && each.fd > 2).map(({ link }) => ({ path: link })),
  }));
  return findMigrationBlockers({ processes, sockets: new Map(), namespaces: [] });
}

function ofProcess(process: PlainProcess, first: PlainProcess, agent: PlainProcess): readonly MigrationBlocker[] {
  const { status, state, walls, group, cgroup, session, pid, foreground } = process;
  const found: MigrationBlocker[] = [];
  const refuse = (code: string, what: string, remedy = underMosrun) =>
    found.push({ code, message: `${who(process)} ${what}`, remedy });
  const isMixed = (name: string): boolean => new Set(status.get(name)?.split(/\s+/)).size > 1;
  const isWalled = (name: string): boolean => Number(status.get(name) ?? 0) > Number(agent.status.get(name) ?? 0);
  if (state === 'T') refuse('stopped', 'is stopped', `resume it: bg, or kill -CONT ${pid}`);
  if (isMixed('Uid') || isMixed('Gid') || status.get('Uid') !== first.status.get('Uid'))
    refuse('rights', 'runs with the privileges of another user');
  if (walls.some((wall, index) => wall !== agent.walls[index]) || isWalled('Seccomp') || isWalled('NoNewPrivs'))
    refuse('sandbox', 'runs in a container or a sandbox', 'start it outside of that');
  if ((pid === session && foreground > 0) || group !== first.group || cgroup !== first.cgroup)
    refuse(
      'shell',
      'has a terminal or jobs of its own to look after',
      'name the program that computes, not the shell that has started it',
    );
  const tight = readLimits(process.limits).find(
    ({ resource, soft }) => soft !== undefined && soft < (deputyNeeds[resource] ?? 0),
  );
  if (tight !== undefined && process === first)
    refuse('limit', `has a limit (${tight.resource}) under which its deputy could not run`, 'raise it: prlimit(1)');
  return found;
}

function ofDescriptor(process: PlainProcess, descriptor: Descriptor): readonly MigrationBlocker[] {
  const { link, locks, fd } = descriptor;
  const refuse = (code: string, what: string): readonly MigrationBlocker[] => [
    { code, message: `${who(process)} ${what}`, remedy: underMosrun },
  ];
  if (link.startsWith('socket:')) return refuse('socket', 'has a socket');
  if (locks.some((lock) => isBoundAtHome(lock, link)))
    return refuse('lock', `holds a lock on ${link}, which cannot be handed over to another node`);
  if (/^anon_inode:\[?(?:inotify|fanotify|pidfd)|^pidfd:/.test(link))
    return refuse('watcher', 'watches files or processes of this node');
  if (isTerminal(descriptor) || /^\/dev\/(?:null|zero|full|random|urandom)$/.test(link)) return [];
  // `ofEveryJob` reports other devices on descriptors above 2.
  if (/^\/(?:dev\/(?:shm|mqueue|tty$|ptmx|pts)|proc\/|sys\/|hpc\/)/.test(link) || (fd <= 2 && link.startsWith('/dev/')))
    return refuse('local-file', `has ${link} open, which only this node has`);
  return [];
}

/**
 * Returns the blockers found in a process's memory. `maps`: proc_pid_maps(5). `words`: its arguments, environment and
 * working directory.
 */
export function memoryRefusals(process: PlainProcess, maps: string, words: string): readonly MigrationBlocker[] {
  const mapped = [...maps.matchAll(/^\S+ (\S+) \S+ \S+ \d+ +(\/.*)$/gm)].map(([, rights = '', path = '']) => ({
    rights,
    path,
  }));
  const shared = mapped.find(
    ({ rights, path }) => rights.endsWith('s') && (rights[1] === 'w' || /^\/(?:dev\/|memfd:|SYSV)/.test(path)),
  );
  const refuse = (code: string, what: string): readonly MigrationBlocker[] => [
    { code, message: `${who(process)} ${what}`, remedy: underMosrun },
  ];
  if (shared !== undefined) return refuse('shared-memory', `may share memory with other programs (${shared.path})`);
  if (words.includes('/dev/shm')) return refuse('local-file', 'refers to /dev/shm, which is private in a job');
  return ofEveryJob([{ ...process, descriptors: [] }], [...new Set(mapped.map(({ path }) => path))]);
}

/** Bytes that an adoption copies. */
export function memoryOf(tree: readonly PlainProcess[]): number {
  return tree.reduce(
    (sum, { status }) => sum + parseMemory([...status].map(([name, value]) => `${name}: ${value}`).join('\n')),
    0,
  );
}

function who({ name, pid }: PlainProcess): string {
  return `${name} (${pid})`;
}
