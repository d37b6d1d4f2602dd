// Finds out whether people or their programs use this machine, from logind's records in /run/systemd and from /proc.
//
// A wrong "idle" loses somebody's work, and a wrong "in use" costs a night's power. So every process of a person counts,
// except the few that are known to stay behind after any session.

import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { busyLoad, type Use } from '../../cluster/messages/server/use.ts';
import { isPersonUid } from '../../cluster/user-ids.ts';
import { numbersIn, readTextOrEmpty } from '../jobs/proc/processes.ts';
import { type Process, ProcessList } from './process-list.ts';

/** Somebody who types at the login screen has no session yet. */
const keyboardMs = 2 * 60_000;
/** A kiosk or an automatic guest is always logged in, so only recent input shows a person. */
const automaticSessionMs = 30 * 60_000;

/**
 * The daemons that outlive a session without doing any work. The kernel cuts names to 15 characters. Podman keeps a user's
 * namespaces open with catatonit or, if that is not installed, with a process of its own.
 */
const sessionDaemons =
  /^(systemd|\(sd-pam\)|dbus-(daemon|launch|broker.*)|(ssh|gpg)-agent|gcr-ssh-agent|dirmngr|keyboxd|scdaemon|gnome-keyring-d|dconf-service|xfconfd|gvfs.*|at-spi.*|xdg-(desktop|document|permission).*|pipewire.*|wireplumber|pulseaudio|mpris-proxy|obexd|fusermount3|catatonit|podman pause)$/;
/** The processes of a console at which nobody has started anything. */
const promptPrograms = /^(login|bash|sh|dash|ash|zsh)$/;
/** Debian's name for sshd's service, and that of other distributions. */
const sshCgroups = ['system.slice/ssh.service', 'system.slice/sshd.service'];

export interface MachineActivity {
  /** Time since the last use of a keyboard, mouse or touch screen. */
  readonly sinceInputMs: number;
  /** The number of CPUs that are busy. */
  readonly busyCpus: number;
}

/** A state file of logind, with KEY=value lines. */
type LogindRecord = ReadonlyMap<string, string>;

/**
 * Returns the uses that the machine itself shows; the agent adds its jobs. `root` is `/`, except in tests. A `list` that
 * is used again saves time, but may notice late that an old process has changed its name or owner.
 */
export function machineUses(
  { sinceInputMs, busyCpus }: MachineActivity,
  root = '/',
  list = new ProcessList(join(root, 'proc')),
): readonly Use[] {
  const automatic = join(root, 'run/farm/automatic-sessions');
  const automaticUids = existsSync(automatic) ? numbersIn(automatic) : [];
  const untouchedUids = sinceInputMs < automaticSessionMs ? [] : automaticUids;
  const counts = (uid: number): boolean => !untouchedUids.includes(uid);
  const allSessions = readRecords(join(root, 'run/systemd/sessions'));
  const sessions = allSessions.filter((session) => counts(uidOf(session)));
  const processes = listProcesses(list).filter(({ uid }) => counts(uid));

  const isLoggedIn =
    allSessions.length > 0
      ? sessions.some((session) => isLogin(session) && !isUnattendedConsole(session, processes, root))
      : terminalOwners(root).some(counts) || hasConsoleLogin(processes, root);
  const hasBatchJob = processes.some((process) => isSlurmStep(process, root));
  const uses: Use[] = [];
  if (isLoggedIn) uses.push('person');
  else if (sinceInputMs < keyboardMs) uses.push('keyboard');
  if (hasBatchJob) uses.push('batch-job');
  if (!isLoggedIn && !hasBatchJob && hasLeftPrograms(processes, sessions, root)) uses.push('left-running');
  if (readRecords(join(root, 'run/systemd/inhibit')).some((lock) => blocksShutdown(lock) && counts(uidOf(lock))))
    uses.push('inhibitor');
  // A kiosk's page may play a film all night.
  if (uses.length === 0 && untouchedUids.length === 0 && busyCpus > busyLoad) uses.push('busy');
  return uses;
}

/**
 * Slurm takes a node for asleep even if it refuses the order, so there an old process that has become somebody's work
 * must show in the next report. Elsewhere it is enough that the processes are read again before an order.
 */
function listProcesses(list: ProcessList): readonly Process[] {
  const processes = list.list();
  return processes.some(({ name }) => name === 'slurmd') ? list.confirm(hasHarmlessName) : processes;
}

/** Returns true if a process may be left out only for its name, which it could change by running another program. */
function hasHarmlessName({ name }: Process): boolean {
  return sessionDaemons.test(name) || promptPrograms.test(name) || name.startsWith('sshd') || name.endsWith('getty');
}

/** Reads only regular files, because logind keeps a FIFO beside each record. */
function readRecords(directory: string): readonly LogindRecord[] {
  const entries = unlessError(['ENOENT'], () => readdirSync(directory, { withFileTypes: true })) ?? [];
  return entries
    .filter((entry) => entry.isFile())
    .map(({ name }) => [...readTextOrEmpty(join(directory, name)).matchAll(/^(\w+)=(.*)$/gm)])
    .map((lines) => new Map(lines.map(([, key = '', value = '']) => [key, value])));
}

function uidOf(record: LogindRecord): number {
  return Number(record.get('UID'));
}

/** Other classes are login screens and service managers. A session is `closing` from its logout until its last process ends. */
function isLogin(session: LogindRecord): boolean {
  return isUserSession(session) && session.get('STATE') !== 'closing';
}

function isUserSession(session: LogindRecord): boolean {
  return session.get('CLASS')?.startsWith('user') === true;
}

/** Returns true for a root shell that `console_login` has opened, while no program runs in it. */
function isUnattendedConsole(session: LogindRecord, processes: readonly Process[], root: string): boolean {
  return (
    uidOf(session) === 0 &&
    session.get('SERVICE') === 'login' &&
    isAutomaticPrompt(processesOf(session, processes, root), root)
  );
}

function isAutomaticPrompt(ofConsole: readonly Process[], root: string): boolean {
  return (
    ofConsole.every(({ name }) => promptPrograms.test(name)) &&
    existsSync(join(root, 'etc/systemd/system/getty@.service.d/autologin.conf'))
  );
}

/** Finds root's login without logind. A console belongs to root also while it is free, so its owner tells nothing. */
function hasConsoleLogin(processes: readonly Process[], root: string): boolean {
  const childrenOf = (parents: readonly Process[]) =>
    processes.filter(({ parent }) => parents.some(({ pid }) => pid === parent));
  const shells = childrenOf(processes.filter(({ name }) => name === 'login'));
  return shells.length > 0 && !isAutomaticPrompt([...shells, ...childrenOf(shells)], root);
}

function processesOf(session: LogindRecord, processes: readonly Process[], root: string): readonly Process[] {
  return processesIn(`user.slice/user-${uidOf(session)}.slice/${session.get('SCOPE')}`, processes, root);
}

function processesIn(cgroup: string, processes: readonly Process[], root: string): readonly Process[] {
  const file = join(root, 'sys/fs/cgroup', cgroup, 'cgroup.procs');
  if (!existsSync(file)) return [];
  const pids = readTextOrEmpty(file).split('\n').map(Number);
  return processes.filter(({ pid }) => pids.includes(pid));
}

/** Without logind or its PAM module, a login shows as a console that belongs to a person, or as anybody's pseudo-terminal. */
function terminalOwners(root: string): readonly number[] {
  const ownerOf = (path: string): number | undefined => statSync(join(root, path), { throwIfNoEntry: false })?.uid;
  const consoles = ['1', '2', '3', '4', '5', '6', '7', 'S0'].flatMap((name) => ownerOf(`dev/tty${name}`) ?? []);
  const remote = numbersIn(join(root, 'dev/pts')).flatMap((number) => ownerOf(`dev/pts/${number}`) ?? []);
  return [...consoles.filter(isPersonUid), ...remote];
}

/**
 * Root's programs count only if a login has started them, as with sudo, since all others are the system's. Without logind,
 * the programs of an ssh login stay in sshd's cgroup.
 */
function hasLeftPrograms(processes: readonly Process[], sessions: readonly LogindRecord[], root: string): boolean {
  const ofPeople = processes.filter(({ uid }) => isPersonUid(uid));
  const ofSessions = sessions
    .filter((session) => isUserSession(session) && session.get('STATE') === 'closing')
    .flatMap((session) => processesOf(session, processes, root));
  const ofSsh = sshCgroups
    .flatMap((cgroup) => processesIn(cgroup, processes, root))
    .filter(({ name }) => !name.startsWith('sshd'));
  return [...ofPeople, ...ofSessions, ...ofSsh].some(({ name }) => !sessionDaemons.test(name));
}

/** Each step of a job has a slurmstepd. One more, `slurmstepd infinity`, only keeps slurmd's cgroup alive. */
function isSlurmStep({ pid, name }: Process, root: string): boolean {
  return name === 'slurmstepd' && !readTextOrEmpty(join(root, `proc/${pid}/cmdline`)).includes('infinity');
}

function blocksShutdown(lock: LogindRecord): boolean {
  return lock.get('MODE')?.startsWith('block') === true && lock.get('WHAT')?.split(':').includes('shutdown') === true;
}
