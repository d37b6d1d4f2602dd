// Tests the real mosrun under dash against two agents with a plain engine: shells, pipes, files, signals and terminals.
import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { statOf } from '../../../src/agent/jobs/proc/processes.ts';
import { bundle, ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const mosrun = fileURLToPath(new URL('../../../src/agent/tools/mosrun', import.meta.url));
const spaces = ['hy1', 'hy2'];
const top = mkdtempSync(join(tmpdir(), 'farm-mosrun-'));
const place = (node: number) => join(top, String(node), 'deputies');
const env = {
  PATH: `${top}:/usr/bin:/bin:/usr/sbin:/sbin`,
  FARM_DEPUTIES: place(1),
  HOME: top,
  TERM: 'dumb',
  PS1: '$ ',
};

/** An agent in its own network namespace. All agents share the file system. */
class Agent {
  readonly child: ChildProcessWithoutNullStreams;
  readonly lines: string[] = [];

  constructor(node: number) {
    const args = [`--net=/run/netns/hy${node}`, process.execPath, join(top, 'agent.mjs'), String(node), place(node)];
    this.child = spawn('nsenter', args, { stdio: 'pipe' });
    this.child.stderr.pipe(process.stderr);
    createInterface({ input: this.child.stdout }).on('line', (line) => this.lines.push(line));
  }

  async heard(text: string): Promise<void> {
    await vi.waitUntil(() => this.lines.join('\n').includes(text), { timeout: 30_000 });
  }

  async end(signal: NodeJS.Signals): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    const exit = once(this.child, 'exit');
    this.child.kill(signal);
    await exit;
  }
}

/** A program that creates a file and exits once its agent is gone. */
const untilNobodyListens = (file: string) => `sh -c "echo up > ${file}; while echo x; do sleep 0.2; done"`;

/** Returns a shell's output and exit status. */
async function sh(text: string, shell = 'bash'): Promise<string> {
  const child = spawn(shell, ['-c', text], {
    env,
    cwd: top,
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 30_000,
    killSignal: 'SIGKILL',
  });
  let said = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (said += chunk));
  const [code, signal] = await once(child, 'close');
  return `${said}[${code ?? signal}]`;
}

/** Waits for a shell to write a pid to a file, which is briefly empty at first. */
async function pidIn(name: string): Promise<number> {
  const path = join(top, name);
  await expect.poll(() => existsSync(path) && readFileSync(path, 'utf8').endsWith('\n')).toBe(true);
  return Number(readFileSync(path, 'utf8'));
}

/** Simulates a user at a terminal. */
class Terminal {
  readonly child: ChildProcessWithoutNullStreams;
  readonly closed: Promise<unknown>;
  private said = '';
  private at = 0;

  constructor(command: string) {
    this.child = spawn('script', ['-q', '-f', '-E', 'always', '-c', command, '/dev/null'], {
      env: { ...env, SHELL: '/bin/sh' },
      cwd: top,
      stdio: 'pipe',
    });
    this.closed = once(this.child, 'close');
    this.child.stdout.on('data', (chunk) => (this.said += chunk));
  }

  type(text: string): void {
    this.child.stdin.write(text);
  }

  /** Waits for `text` after the previous match. */
  async shows(text: string): Promise<void> {
    await expect.poll(() => this.said.slice(this.at), { timeout: 15_000 }).toContain(text);
    this.at = this.said.indexOf(text, this.at) + text.length;
  }

  async end(): Promise<void> {
    this.child.stdin.end();
    this.child.kill('SIGKILL');
    await this.closed;
  }
}

let one: Agent;
let two: Agent;

beforeAll(async () => {
  execFileSync('ln', ['-s', mosrun, join(top, 'mosrun')]);
  execFileSync('ln', ['-s', mosrun, join(top, 'runon')]);
  await bundle(new URL('mosrun-agent.ts', import.meta.url), join(top, 'agent.mjs'));
  makeSpaces(spaces);
  ip('-n', 'hy1', 'link', 'add', 'hya', 'type', 'veth', 'peer', 'name', 'hyb', 'netns', 'hy2');
  for (const [node, name] of ['hya', 'hyb'].entries()) {
    ip('-n', `hy${node + 1}`, 'address', 'add', `10.98.0.${node + 1}/24`, 'dev', name);
    ip('-n', `hy${node + 1}`, 'link', 'set', name, 'up');
  }
  [one, two] = [new Agent(1), new Agent(2)];
  await Promise.all([one.heard('"ready"'), two.heard('"ready"')]);
});

afterAll(async () => {
  for (const agent of [one, two]) await agent?.end('SIGKILL');
  removeNamespaces(spaces);
  rmSync(top, { recursive: true, force: true });
});

describe('in a shell', () => {
  test.each([
    ['prints and ends well', 'mosrun echo hello', 'hello\n[0]'],
    ['has the status of its program', 'mosrun sh -c "exit 3"; echo $?', '3\n[0]'],
    ['takes its place between others in a file', '(echo a; mosrun echo b; echo c) > f; cat f', 'a\nb\nc\n[0]'],
    ['appends', 'echo a > g; mosrun echo b >> g; cat g', 'a\nb\n[0]'],
    ['keeps errors apart', 'mosrun sh -c "echo o; echo e >&2" 2>/dev/null', 'o\n[0]'],
    [
      'keeps the order of both in one file',
      'mosrun sh -c "echo o; echo e >&2; echo p" > h 2>&1; cat h',
      'o\ne\np\n[0]',
    ],
    ['reads a here-document', 'mosrun cat <<X\nhere\nX', 'here\n[0]'],
    ['stands in a pipeline', 'printf "x\\ny\\n" | mosrun cat | tail -1', 'y\n[0]'],
    ['ends when nobody reads it', 'mosrun yes 2>/dev/null | head -1', 'y\n[0]'],
    [
      'carries bytes as they are',
      'head -c 3000000 /dev/urandom > r; mosrun cat < r | cmp - r && echo same',
      'same\n[0]',
    ],
    [
      'is where its caller is, with its variables and its umask',
      'cd /; umask 027; X="a  b" mosrun sh -c "pwd; umask; echo \\"\\$X\\""',
      '/\n0027\na  b\n[0]',
    ],
    ['keeps odd words', 'mosrun printf "<%s>" "a b" "" "*"', '<a b><><*>[0]'],
    [
      'begins without any of its streams',
      'mosrun sh -c "cat; echo unheard; echo $? > k" <&- >&- 2>&-; cat k',
      '0\n[0]',
    ],
    [
      'is no part of a job that only its variable is from',
      'FARM_JOB=leaked mosrun sh -c "echo $FARM_JOB" | grep -c leaked',
      '0\n[1]',
    ],
    ['waits for a job in the background', 'mosrun sh -c "sleep 0.2; exit 4" & wait $!; echo $?', '4\n[0]'],
    ['goes to another node', 'mosrun -2 echo there', 'there\n[0]'],
    ['does so by its other name', 'runon 2 echo there', 'there\n[0]'],
    ['finds a node by its name', 'runon n2 echo there; mosrun -jn2 echo again', 'there\nagain\n[0]'],
    ['goes where it is best', 'mosrun -b sh -c "cat; exit 5" < /dev/null', '[5]'],
    ['goes on here if it has to', 'mosrun -9 -F echo here', 'here\n[0]'],
  ])('%s', async (_name, text, said) => {
    expect(await sh(text)).toBe(said);
  });

  test('invalid arguments and unknown nodes are reported', async () => {
    expect(await sh('mosrun')).toMatch(/^mosrun: name a program\n {2}usage: mosrun .*\n\[2\]$/);
    expect(await sh('mosrun -q x')).toMatch(/^mosrun: -q is not an option\n {2}usage: mosrun .*\n\[2\]$/);
    expect(await sh('runon n9 x')).toMatch(/^runon: the cluster has no node "n9".*\n {2}usage: runon .*\n\[2\]$/);
    expect(await sh('mosrun -9 x')).toBe(
      'mosrun: node 9 cannot be reached: it is not in the map\n  add -F to let mosrun use another node instead\n[2]',
    );
  });

  test('signals reach the program, and death by signal is propagated', async () => {
    expect(await sh('mosrun sleep 60 & sleep 1; kill $!; wait $!; echo $?', 'dash')).toMatch(/143\n\[0\]$/);
    const trap =
      'mosrun sh -c \'trap "echo usr; exit 7" USR1; echo up; while :; do sleep 0.1; done\' 2>/dev/null & sleep 1; kill -USR1 $!; wait $!; echo $?';
    // sleep is in the same process group and also gets the signal, which its shell reports.
    expect(await sh(trap, 'dash')).toBe('up\nusr\n7\n[0]');
  });

  test('killing the deputy kills its program', async () => {
    await sh('mosrun sleep 3141 & sleep 1; kill -9 $!', 'dash');
    await expect.poll(() => sh('pgrep -fx "sleep 3141"'), { timeout: 10_000 }).toBe('[1]');
  });

  test('nothing is left behind', async () => {
    await expect.poll(() => readdirSync(place(1)), { timeout: 10_000 }).toEqual(['agent']);
    expect(readdirSync(join(top, '1', 'homes'))).toEqual([]);
  });
});

describe('at a terminal', () => {
  test('Ctrl-C ends the remote program, and the shell continues', async () => {
    const terminal = new Terminal('bash --norc -i');
    terminal.type('mosrun sh -c "tty; echo up; sleep 100"\n');
    await terminal.shows('/dev/pts/');
    await terminal.shows('up');
    terminal.type('\x03');
    await terminal.shows('$ ');
    terminal.type('echo status $?\n');
    await terminal.shows('status 130');
    await terminal.end();
  });

  test('Ctrl-Z releases the terminal, and fg reclaims it', async () => {
    const terminal = new Terminal('bash --norc -i');
    terminal.type('mosrun cat\n');
    await one.heard('job.started');
    terminal.type('one\n');
    await terminal.shows('one\r\none');
    terminal.type('\x1a');
    await terminal.shows('Stopped');
    terminal.type('echo in the $((1+1))nd shell\n');
    await terminal.shows('in the 2nd shell');
    terminal.type('fg\n');
    await terminal.shows('mosrun cat');
    terminal.type('two\n');
    await terminal.shows('two\r\ntwo');
    terminal.type('\x04');
    await terminal.shows('$ ');
    terminal.type('echo ended $?\n');
    await terminal.shows('ended 0');
    await terminal.end();
  });

  test.each(['out', '/dev/null 2> out'])(
    'Ctrl-D sends EOF to a program whose output is redirected (%s)',
    async (file) => {
      const terminal = new Terminal('bash --norc -i');
      rmSync(join(top, 'up'), { force: true });
      terminal.type(`mosrun sh -c "touch up; cat; echo over >&2" > ${file}\n`);
      await expect.poll(() => existsSync(join(top, 'up')), { timeout: 15_000 }).toBe(true);
      terminal.type('one\n');
      await terminal.shows('one');
      terminal.type('\x04');
      terminal.type('echo ended $?; grep -c . out\n');
      await terminal.shows('ended 0');
      await terminal.shows('1\r\n');
      await terminal.end();
    },
  );

  test('a background job consumes no typed input', async () => {
    const terminal = new Terminal('bash --norc -i');
    terminal.type('mosrun sh -c "sleep 1; echo from behind" &\n');
    terminal.type('echo typed $((3+3))\n');
    await terminal.shows('typed 6');
    await terminal.shows('from behind');
    await terminal.end();
  });
});

describe('when an agent stops', () => {
  test('cleanly, the next one resumes the buffered streams of a job with a slow reader', async () => {
    const program = 'read -r word; touch goes; seq 1 90000; echo $word; until [ -e more ]; do sleep 0.1; done; cksum';
    const typed = '(echo typed; seq 1 90000; until [ -e away ]; do sleep 0.1; done; seq 1 90000)';
    const job = sh(`${typed} | mosrun -2 sh -c '${program}' | (until [ -e again ]; do sleep 0.1; done; cksum)`);
    await expect.poll(() => existsSync(join(top, 'goes')), { timeout: 10_000 }).toBe(true);
    const exit = once(one.child, 'exit');
    one.child.stdin.end();
    await exit;
    // Runs `act` while no agent runs.
    writeFileSync(join(top, 'away'), '');
    one = new Agent(1);
    await one.heard('"ready"');
    writeFileSync(join(top, 'again'), '');
    // Wait for the deputy to reconnect to the new agent.
    await expect
      .poll(() => readdirSync(join(top, '1', 'homes')).some((name) => name.endsWith('.streams')), { timeout: 20_000 })
      .toBe(false);
    writeFileSync(join(top, 'more'), '');
    expect(await job).toBe(await sh('(seq 1 90000; echo typed; (seq 1 90000; seq 1 90000) | cksum) | cksum'));
  });

  /** Runs `act` while no agent runs. */
  async function withoutAgent(act: () => void | Promise<void>): Promise<void> {
    const exit = once(one.child, 'exit');
    one.child.stdin.end();
    await exit;
    await act();
    one = new Agent(1);
    await one.heard('"ready"');
  }

  /** Starts a job on node 2 and waits for its marker file. Returns mosrun's result and pid. */
  async function elsewhere(
    file: string,
    program: string,
    before = ':',
  ): Promise<{ readonly said: Promise<string>; readonly pid: number }> {
    const said = sh(`${before}; echo $$ > ${file}.pid; exec mosrun -2 sh -c '${program}'`);
    await expect.poll(() => existsSync(join(top, file)), { timeout: 10_000 }).toBe(true);
    return { said, pid: Number(readFileSync(join(top, `${file}.pid`), 'utf8')) };
  }

  test('an exited program is not declared lost while its output is still being read', async () => {
    const said = sh(
      `(mosrun sh -c 'seq 1 30000; touch wrote; exit 3'; echo $? > ended) | (until [ -e read ]; do sleep 0.1; done; cksum)`,
    );
    await expect.poll(() => existsSync(join(top, 'wrote')), { timeout: 10_000 }).toBe(true);
    await one.heard('job.started');
    await new Promise((resolve) => setTimeout(resolve, 500)); // let the exit report arrive
    await withoutAgent(() => {});
    writeFileSync(join(top, 'read'), '');
    expect(await said).toBe(await sh('seq 1 30000 | cksum'));
    expect(readFileSync(join(top, 'ended'), 'utf8')).toBe('3\n');
  });

  test('a signal sent before the restart still reaches the program', async () => {
    const { said, pid } = await elsewhere(
      'listens',
      'trap "echo heard; exit 5" USR1; touch listens; while :; do sleep 0.1; done 2>/dev/null',
    );
    await withoutAgent(() => void process.kill(pid, 'SIGUSR1'));
    expect(await said).toBe('heard\n[5]');
  });

  test('and a deputy is killed before the restart, its program ends', async () => {
    const { said, pid } = await elsewhere('alone', 'touch alone; exec sleep 2718');
    await withoutAgent(async () => {
      process.kill(pid, 'SIGKILL');
      expect(await said).toBe('[SIGKILL]');
    });
    await expect.poll(() => sh('pgrep -fx "sleep 2718"'), { timeout: 15_000 }).toBe('[1]');
    expect(readdirSync(join(top, '1', 'homes'))).toEqual([]);
    expect(readdirSync(place(1))).toEqual(['agent']);
  });

  test('and its node id changes, a program does not run twice', async () => {
    const { said } = await elsewhere('once', 'echo run >> once; exec sleep 1618');
    await withoutAgent(() => {
      const homes = join(top, '1', 'homes');
      for (const name of readdirSync(homes)) renameSync(join(homes, name), join(homes, name.replace(/^1-/, '9-')));
    });
    expect(await said).toMatch(/^mosrun: the job is lost: this node's id has changed to 1 .*\n\[SIGKILL\]$/);
    expect(readFileSync(join(top, 'once'), 'utf8')).toBe('run\n');
    await expect.poll(() => sh('pgrep -fx "sleep 1618"'), { timeout: 15_000 }).toBe('[1]');
  });

  /** Waits until the agent has opened this mosrun's files. */
  async function taken(pid: number): Promise<void> {
    const files = `/proc/${one.child.pid}/fd`;
    const opened = () =>
      readdirSync(files).flatMap((fd) => (existsSync(join(files, fd)) ? [readlinkSync(join(files, fd))] : []));
    await expect.poll(opened, { timeout: 10_000 }).toContain(join(place(1), String(pid), 'in'));
  }

  test('a program sees EOF even if the writer exited before the restart', async () => {
    const input = 'seq 1 45000';
    const { said, pid } = await elsewhere(
      'waits',
      'touch waits; until [ -e reads ]; do sleep 0.1; done; cksum',
      `${input} > long; exec < long`,
    );
    // The writer can exit only while an agent is reading from it. The two remaining cats carry the output.
    await expect.poll(() => sh(`pgrep -c -r R,S,D -P ${pid} -x cat`), { timeout: 10_000 }).toBe('2\n[0]');
    await withoutAgent(() => expect.poll(() => sh(`pgrep -P ${pid} -x cat`), { timeout: 10_000 }).toBe('[1]'));
    writeFileSync(join(top, 'reads'), '');
    expect(await said).toBe(await sh(`${input} | cksum`));
  });

  test('data written by a starved deputy survives the restart', async () => {
    const { said, pid } = await elsewhere(
      'starts',
      'touch starts; until [ -e turns ]; do sleep 0.1; done; cksum',
      'seq 1 300000 > longer; exec < longer',
    );
    // The job can start before mosrun has started its three relays.
    await expect.poll(() => sh(`pgrep -c -P ${pid} -x cat`)).toBe('3\n[0]');
    process.kill(pid, 'SIGSTOP');
    await withoutAgent(() => {});
    await taken(pid);
    await withoutAgent(() => void process.kill(pid, 'SIGCONT'));
    writeFileSync(join(top, 'turns'), '');
    expect(await said).toBe(await sh('cksum < longer'));
  });

  test('before placing a job, the job still gets the input already read', async () => {
    writeFileSync(join(top, '1/undecided'), '');
    const said = sh('echo $$ > early.pid; echo word > word; exec mosrun -b cat < word');
    await taken(await pidIn('early.pid'));
    await new Promise((resolve) => setTimeout(resolve, 300)); // let the agent read the input
    await withoutAgent(() => rmSync(join(top, '1/undecided')));
    expect(await said).toBe('word\n[0]');
  });

  test('while a deputy opens its files, the deputy connects to the next agent', async () => {
    let said: Promise<string> | undefined;
    await withoutAgent(async () => {
      const stat = readFileSync('/proc/self/stat', 'latin1');
      writeFileSync(join(place(1), 'agent'), `${process.pid} ${stat.slice(stat.lastIndexOf(')')).split(' ')[20]}\n`);
      said = sh('echo $$ > opens.pid; exec mosrun -2 echo it ran');
      const pid = await pidIn('opens.pid');
      const launch = join(place(1), '../launches', String(pid));
      await expect.poll(() => existsSync(launch)).toBe(true);
      writeFileSync(launch, 'self-contained\n');
      rmSync(launch);
      const files = join(place(1), String(pid));
      await expect.poll(() => existsSync(files)).toBe(true);
      const fds = ['ctl', 'in', 'ret'].map((name) => openSync(join(files, name), constants.O_RDWR));
      const hasOpened = () => sh(`ls -l /proc/${pid}/fd | grep -c deputies`);
      await expect.poll(hasOpened, { timeout: 10_000 }).toBe('4\n[0]');
      for (const fd of fds) closeSync(fd);
    });
    expect(await said).toBe('it ran\n[0]');
  });

  test('and cannot save the state of one job, it saves the others', async () => {
    const first = await elsewhere('unkept', 'touch unkept; exec sleep 577');
    const second = await elsewhere(
      'kept',
      'touch kept; until [ -e goeson ]; do sleep 0.1; done; cksum',
      'seq 1 300000 > kept.in; exec < kept.in',
    );
    const homes = join(top, '1/homes');
    const inTheWay = readdirSync(homes).filter((name) => name.startsWith(`1-${first.pid}-`));
    for (const name of inTheWay) mkdirSync(join(homes, `${name}.streams.new`));
    await withoutAgent(() => {
      for (const name of inTheWay) rmdirSync(join(homes, `${name}.streams.new`));
    });
    writeFileSync(join(top, 'goeson'), '');
    expect(await second.said).toBe(await sh('cksum < kept.in'));
    process.kill(first.pid, 'SIGTERM');
    expect(await first.said).toMatch(/SIGTERM/);
  });

  test.each(['before', 'after'])(
    'a job runs once if its node is lost %s the agent restarts, while its output is still being read',
    async (when) => {
      const said = sh(
        `(mosrun -2 sh -c 'echo run >> ${when}; seq 1 300000; exec sleep 987'; echo $? > ${when}.status) | (until [ -e ${when}.read ]; do sleep 0.1; done; wc -l)`,
      );
      await expect.poll(() => existsSync(join(top, when)), { timeout: 10_000 }).toBe(true);
      await new Promise((resolve) => setTimeout(resolve, 500)); // let its pipes fill
      if (when === 'before') one.child.stdin.write('gone 2\n');
      if (when === 'before') await one.heard('job.lost');
      await withoutAgent(() => {});
      if (when === 'after') one.child.stdin.write('gone 2\n');
      writeFileSync(join(top, `${when}.read`), '');
      expect(await said).toMatch(/^mosrun: the job is lost: node 2, where it ran, is down\n/);
      expect(readFileSync(join(top, `${when}.status`), 'utf8')).toBe('137\n');
      expect(readFileSync(join(top, when), 'utf8')).toBe('run\n');
    },
  );

  test('jobs on a lost node exit as if they had crashed', async () => {
    const job = sh(`exec mosrun -2 ${untilNobodyListens('there')} > heard`);
    // The program starts before its home knows, so wait for its output, which arrives later.
    await expect.poll(() => readFileSync(join(top, 'heard'), 'utf8'), { timeout: 10_000 }).not.toBe('');
    await two.end('SIGKILL');
    one.child.stdin.write('gone 2\n');
    expect(await job).toMatch(/^mosrun: the job is lost: node 2, where it ran, is down\n\[SIGKILL\]$/);
  });

  test('and restarts, the deputies of jobs it no longer has are notified', async () => {
    const job = sh(`exec mosrun ${untilNobodyListens('here')} > /dev/null`);
    await expect.poll(() => existsSync(join(top, 'here')), { timeout: 10_000 }).toBe(true);
    await one.end('SIGKILL');
    one = new Agent(1);
    expect(await job).toMatch(
      /^mosrun: the job is lost: node 1, where it ran, does not have it any more\n\[SIGKILL\]$/,
    );
    await one.heard('"ready"');
    expect(await sh('mosrun echo again')).toBe('again\n[0]');
  });

  test('mosrun reports the missing agent with a hint', async () => {
    await one.end('SIGKILL');
    expect(await sh('mosrun echo x')).toMatch(
      /^mosrun: the job cannot be started, because farm-agent is not running.*\n {2}see why with: systemctl status farm-agent.*\n\[2\]$/,
    );
  });
});

describe('a program', () => {
  beforeAll(async () => {
    for (const agent of [one, two]) await agent.end('SIGKILL');
    [one, two] = [new Agent(1), new Agent(2)];
    await Promise.all([one.heard('"ready"'), two.heard('"ready"')]);
  });

  test('stops and resumes with its mosrun on SIGSTOP', async () => {
    // Avoid dash: if stopped during vfork(2), it would wait for its stopped child in state D.
    const said = sh(
      'echo $$ > stops.pid; exec mosrun -2 bash -c "echo \\$\\$ > stands; until [ -e over ]; do sleep 0.1; done; echo went on"',
    );
    await expect
      .poll(() => existsSync(join(top, 'stands')) && readFileSync(join(top, 'stands'), 'utf8'), { timeout: 10_000 })
      .toMatch(/\n/);
    const [pid, program] = ['stops.pid', 'stands'].map((name) => Number(readFileSync(join(top, name), 'utf8')));
    process.kill(Number(pid), 'SIGSTOP');
    await expect.poll(() => statOf(Number(program))?.state, { timeout: 10_000 }).toBe('T');
    writeFileSync(join(top, 'over'), '');
    process.kill(Number(pid), 'SIGCONT');
    expect(await said).toBe('went on\n[0]');
  });

  test('also stops on a terminal, where fg resumes it', async () => {
    const terminal = new Terminal('bash --norc -i');
    terminal.type('mosrun sh -c "echo \\$\\$ > reads; echo up; exec cat"\n');
    await terminal.shows('\nup');
    const program = Number(readFileSync(join(top, 'reads'), 'utf8'));
    const pid = Number((await sh('pgrep -nf "mosrun sh -c .*exec cat"')).split('\n')[0]);
    process.kill(pid, 'SIGSTOP');
    await terminal.shows('Stopped');
    await expect.poll(() => statOf(program)?.state, { timeout: 10_000 }).toBe('T');
    // The relay was already reading: it gets the first line, and all stop when it reads the second.
    terminal.type('\n');
    await expect.poll(() => sh(`ps -o stat= --ppid ${pid} | grep -vc T`), { timeout: 10_000 }).toBe('0\n[1]');
    terminal.type('fg\n');
    await terminal.shows('fg');
    await terminal.shows('mosrun sh');
    // Wait until mosrun has restored raw mode.
    await expect.poll(() => sh(`stty -a -F /dev/$(ps -o tty= ${pid})`), { timeout: 10_000 }).toContain('-opost');
    terminal.type('two\n');
    // The terminal echoes the line, and cat repeats it. The empty line from above may come in between.
    await terminal.shows('two\r\n');
    await terminal.shows('two');
    terminal.type('\x04');
    await terminal.shows('$ ');
    terminal.type('echo ended $?\n');
    await terminal.shows('ended 0');
    terminal.type('echo "raw: $(stty -a | grep -c -e -opost)"\n');
    await terminal.shows('raw: 0');
    await terminal.end();
  });

  describe.each(['dash', 'bash'])('with %s as sh', (shell) => {
    // The agent knows mosrun by the name of the file that was executed.
    const namedShell = join(top, `as-${shell}`, 'mosrun');
    const asSh = `bash -c 'exec -a sh "$@"' - ${namedShell} ${join(top, 'mosrun')}`;
    beforeAll(() => {
      mkdirSync(dirname(namedShell));
      symlinkSync(`/bin/${shell}`, namedShell);
    });

    /** Sends USR1 and USR2 to mosrun in each round, and starts the next round once the program has received both. */
    function exchange(rounds: number, prefix: string): Promise<string> {
      const counter = /* perl */ `my $got = 0; $| = 1; $SIG{$_} = sub { $got++ } for "USR1", "USR2"; print "up\\n";
        for (1 .. "${rounds}") { select undef, undef, undef, 0.001 until $got == 2; $got = 0; print "both\\n" }`;
      const sender = /* perl */ `my $both = 0; my $pid = open(my $job, "-|") or exec @ARGV; <$job>;
        $SIG{ALRM} = sub { print "a signal was lost after $both rounds"; kill "TERM", $pid; exit 1 };
        for my $round (1 .. "${rounds}") {
          alarm 15; kill "USR1", $pid; 1 for 1 .. $round * 40; kill "USR2", $pid; $both += <$job> eq "both\\n" }
        print $both`;
      return sh(`exec perl -e '${sender}' -- ${prefix} ${asSh} perl -e '${counter}'`);
    }

    test('receives both of two signals sent in quick succession', async () => {
      expect(await exchange(300, '')).toBe('300[0]');
    });

    test('receives a signal that comes while the trap of the last one is ending', async () => {
      // Bash changes its signal mask after the trap's last command, so a delay there stands for a busy CPU.
      const slowed = 'strace -D -qq -o /dev/null -e trace=rt_sigprocmask -e inject=rt_sigprocmask:delay_exit=1000';
      expect(await exchange(20, slowed)).toBe('20[0]');
    });

    test('receives signals after a broken pipe, and mosrun ends with it', async () => {
      const program = /* perl */ `my $got = 0; $| = 1; $SIG{PIPE} = "IGNORE"; $SIG{USR1} = sub { $got++ };
        select undef, undef, undef, 0.01 while print "line\\n";
        for my $count (0 .. 2) {
          for (1 .. 1500) { last if $got >= $count; select undef, undef, undef, 0.01 }
          open my $file, ">", "got-$count-${shell}" or die $!; print $file "$got\\n" }
        exit 7`;
      const job = `echo $BASHPID > piped-${shell}; exec ${asSh} perl -e '${program}' 2>&1`;
      const ended = sh(`(${job}) | head -1; echo \${PIPESTATUS[0]}`);
      const pid = await pidIn(`piped-${shell}`);
      for (const count of [0, 1, 2]) {
        if (count > 0) process.kill(pid, 'SIGUSR1');
        expect(await pidIn(`got-${count}-${shell}`)).toBe(count);
      }
      expect(await ended).toBe('line\n7\n[0]');
    });

    test('sees the last size of a terminal that is resized many times', async () => {
      // 0x5413 is TIOCGWINSZ, and 0x5414 TIOCSWINSZ.
      const waits = /* perl */ `my $size = "\\0" x 8; print "up\\n";
        for (1 .. 450) { ioctl STDIN, 0x5413, $size; last if unpack("S", $size) == 50; select undef, undef, undef, 0.1 }
        print unpack("S", $size), " rows\\n"`;
      const terminal = new Terminal(`stty rows 10 columns 80; tty > terminal; exec ${asSh} perl -e '${waits}'`);
      await terminal.shows('up');
      const resize = /* perl */ `for my $rows (reverse 50 .. 1550) {
        my $size = pack "S4", $rows, 80, 0, 0; ioctl STDIN, 0x5414, $size or die $!; select undef, undef, undef, 0.0002 }`;
      expect(await sh(`perl -e '${resize}' < $(cat terminal)`)).toBe('[0]');
      await terminal.closed;
      await terminal.shows('\n50 rows');
    });
  });

  test('is refused, rather than given a mangled argument, if an argument is not UTF-8', async () => {
    expect(await sh("mosrun echo $'caf\\xe9.dat'")).toBe(
      'mosrun: the argument caf?.dat is not UTF-8, which jobs require\n  convmv(1) renames files to UTF-8, or start the program without mosrun\n[2]',
    );
    expect(await sh('mosrun echo café.dat')).toBe('café.dat\n[0]');
  });
});
