// Tests which of logind's records and which processes make a machine count as in use. Needs root, to give files away.
import { chownSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { ProcessList } from '../../../src/agent/machine/process-list.ts';
import { machineUses } from '../../../src/agent/machine/uses.ts';

let root = '';

function write(path: string, text = ''): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}

function addProcess(pid: number, uid: number, name: string, { commandLine = name, parent = 1 } = {}): void {
  write(`proc/${pid}/stat`, `${pid} (${name}) S ${parent} 1 1`);
  write(`proc/${pid}/cmdline`, commandLine);
  chownSync(join(root, `proc/${pid}`), uid, uid);
}

function addSession(uid: number, { state = 'active', kind = 'user', service = 'sshd', pids = [0] } = {}): void {
  write(
    'run/systemd/sessions/1',
    `UID=${uid}\nSTATE=${state}\nCLASS=${kind}\nSERVICE=${service}\nSCOPE=session-1.scope\n`,
  );
  write(`sys/fs/cgroup/user.slice/user-${uid}.slice/session-1.scope/cgroup.procs`, `${pids.join('\n')}\n`);
}

const uses = (inputMinutesAgo = Number.POSITIVE_INFINITY, busyCpus = 0) =>
  machineUses({ sinceInputMs: inputMinutesAgo * 60_000, busyCpus }, root);

describe.skipIf(process.getuid?.() !== 0)('the uses of a machine', () => {
  beforeEach(() => {
    root = mkdtempSync(join(tmpdir(), 'farm-uses-'));
    onTestFinished(() => rmSync(root, { recursive: true }));
    addProcess(1, 0, 'systemd');
  });

  test.each([0, 500, 1001, 60_706, 1_873_201_105])('a login with uid %i counts', (uid) => {
    addSession(uid);
    expect(uses()).toEqual(['person']);
  });

  test('a list that is used again shows at once what starts or ends, and under Slurm a new owner or program', () => {
    const list = new ProcessList(join(root, 'proc'));
    const reported = () => machineUses({ sinceInputMs: Number.POSITIVE_INFINITY, busyCpus: 0 }, root, list);
    const afterReports = (count: number) => Array.from({ length: count }, reported).at(-1);
    addProcess(30, 0, 'slurmd');
    addProcess(40, 0, 'cron');
    expect(afterReports(5)).toEqual([]);
    addProcess(50, 1001, 'simulate');
    expect(reported()).toEqual(['left-running']);
    rmSync(join(root, 'proc/50'), { recursive: true });
    expect(reported()).toEqual([]);
    addProcess(40, 1001, 'simulate');
    expect(reported()).toEqual(['left-running']);
    rmSync(join(root, 'proc/40'), { recursive: true });
    addProcess(51, 1001, 'ssh-agent');
    expect(afterReports(5)).toEqual([]);
    addProcess(51, 1001, 'simulate');
    expect(reported()).toEqual(['left-running']);
    rmSync(join(root, 'proc/30'), { recursive: true });
    addProcess(51, 0, 'cron');
    expect(afterReports(60)).toEqual([]);
  });

  test('a login screen counts only while somebody types at it', () => {
    addSession(110, { kind: 'greeter' });
    addProcess(2, 110, 'lightdm-gtk-gre');
    expect([uses(1), uses(10)]).toEqual([['keyboard'], []]);
  });

  test.each([0, 1001])('after the logout of uid %i, tmux counts and ssh-agent does not', (uid) => {
    addSession(uid, { state: 'closing', pids: [2, 3] });
    addProcess(2, uid, 'ssh-agent');
    expect(uses()).toEqual([]);
    addProcess(3, uid, 'tmux: server');
    expect(uses()).toEqual(['left-running']);
  });

  test.each(['catatonit', 'podman pause'])("a user's container counts, but not Podman's lasting %s", (name) => {
    addProcess(2, 1001, name);
    expect(uses()).toEqual([]);
    addProcess(3, 1001, 'conmon');
    expect(uses()).toEqual(['left-running']);
  });

  test('a program that a user has left running under sudo counts, unlike what a login screen leaves', () => {
    addProcess(2, 0, 'rsync');
    addSession(110, { kind: 'greeter', state: 'closing', pids: [2] });
    expect(uses()).toEqual([]);
    addSession(1001, { state: 'closing', pids: [2] });
    expect(uses()).toEqual(['left-running']);
  });

  test('an untouched kiosk is idle, even if it plays a film, but does not hide other users', () => {
    write('run/farm/automatic-sessions/60706');
    addSession(60_706);
    addProcess(2, 60_706, 'firefox-esr');
    write('run/systemd/inhibit/1', 'WHAT=shutdown:sleep\nMODE=block\nUID=60706\n');
    expect([uses(10), uses(60, 1)]).toEqual([['person', 'inhibitor'], []]);
    addProcess(3, 1001, 'python3');
    expect(uses(60)).toEqual(['left-running']);
  });

  test('the root shell of console_login counts while it runs a program', () => {
    addSession(0, { kind: 'user-early', service: 'login', pids: [2, 3] });
    addProcess(2, 0, 'bash');
    expect(uses()).toEqual(['person']);
    write('etc/systemd/system/getty@.service.d/autologin.conf');
    expect(uses()).toEqual([]);
    addProcess(3, 0, 'vi');
    expect(uses()).toEqual(['person']);
  });

  test("a step of a Slurm job counts, but not slurmd's own slurmstepd", () => {
    addProcess(2, 0, 'slurmstepd', { commandLine: '/usr/sbin/slurmstepd\0infinity\0' });
    expect(uses()).toEqual([]);
    addProcess(3, 0, 'slurmstepd', { commandLine: 'slurmstepd: [7.batch]' });
    expect(uses()).toEqual(['batch-job']);
  });

  test('a lock that blocks shutdown counts, unlike one that delays it, and so do busy CPUs', () => {
    write('run/systemd/inhibit/1', 'WHAT=shutdown\nMODE=delay\nUID=0\n');
    expect([uses(), uses(60, 1)]).toEqual([[], ['busy']]);
    write('run/systemd/inhibit/2', 'WHAT=shutdown\nMODE=block\nUID=0\n');
    expect(uses()).toEqual(['inhibitor']);
  });

  test("where logind knows no session, root's command over ssh counts without a terminal", () => {
    write('sys/fs/cgroup/system.slice/ssh.service/cgroup.procs', '2\n3\n4\n');
    addProcess(2, 0, 'sshd');
    addProcess(3, 0, 'sshd-session');
    expect(uses()).toEqual([]);
    addProcess(4, 0, 'sftp-server');
    expect(uses()).toEqual(['left-running']);
  });

  test("where logind knows no session, root's console counts as it does with logind", () => {
    addProcess(2, 0, 'login');
    expect(uses()).toEqual([]);
    addProcess(3, 0, 'bash', { parent: 2 });
    expect(uses()).toEqual(['person']);
    write('etc/systemd/system/getty@.service.d/autologin.conf');
    expect(uses()).toEqual([]);
    addProcess(4, 0, 'vi', { parent: 3 });
    expect(uses()).toEqual(['person']);
  });

  test('where logind knows no session, a pseudo-terminal shows a login', () => {
    mkdirSync(join(root, 'run/systemd/sessions'), { recursive: true });
    write('dev/tty1');
    expect(uses()).toEqual([]);
    write('dev/pts/0');
    expect(uses()).toEqual(['person']);
  });
});
