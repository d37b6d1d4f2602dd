// Tests the batch queue with console users, urgent jobs, sleeping nodes and a login node, using real Slurm, CRIU and
// sshd without an emulator.
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { ownHardware } from '../../src/agent/machine/hardware.ts';
import { shellWord } from '../../src/base/shell.ts';
import { asUser, countedOutput, countingJob, documented } from '../support/batch-jobs.ts';
import { bothIdle, NativeQueue, setInFarm, timeout } from '../support/native-queue.ts';

/** Skips Slurm's two-minute requeue delay. The update fails harmlessly if the job has just started. */
const hurry = `squeue -h -r -t pending -o '%i %r' | awk '/BeginTime/ { print $1 }' | xargs -I JOB scontrol update JobId=JOB StartTime=now+2; true`;
let hurrying: NodeJS.Timeout | undefined;
const hardware = { ...ownHardware(), sockets: 1, cores: 1, threads: 1 };
const inUse = { hardware, people: [21_001], uses: ['person' as const] };

let queue: NativeQueue;
const read = (name: string): string => (existsSync(queue.home(name)) ? readFileSync(queue.home(name), 'utf8') : '');
const poll = <Value>(ask: () => Value) => expect.poll(ask, timeout);
const logged = (order: string): readonly string[] =>
  [...readFileSync(queue.log, 'utf8').matchAll(new RegExp(`"order":"${order}","nodes":"(.*?)"`, 'g'))].map(
    ([, nodes = '']) => nodes,
  );

beforeAll(async () => {
  queue = new NativeQueue('batch-long');
  setInFarm(queue.directory, ['batch'], { queue: 'slurm', give_way: true });
  queue.addToSlurmConf(`MinJobAge=10\n${documented('PreemptType')}`);
  queue.told.n1 = queue.told.n2 = { hardware };
  await queue.start();
  writeFileSync(queue.home('count'), countingJob);
  hurrying = setInterval(() => void queue.root(hurry), 6000);
});

afterAll(async () => {
  clearInterval(hurrying);
  await queue?.close();
});

describe('a resumable job', () => {
  it('resumes after each of two preemptions', async () => {
    const job = await queue.ann('sbatch --parsable --nodelist=n1 --output=counted count');
    for (const round of [1, 2]) {
      const lines = read('counted').split('\n').length;
      await poll(() => read('counted').split('\n').length).toBeGreaterThan(lines + 2);
      expect(await queue.ann('srun -Q -p urgent -w n1 hostname')).toBe('n1');
      await poll(() => read('counted').match(/goes on/g)?.length).toBe(round);
    }
    writeFileSync(queue.home('enough'), '');
    await poll(() => queue.root(`scontrol show job ${job}`)).toMatch(/Restarts=2 .*ExitCode=7:0/);
    const twice = [1, 2].flatMap(() => [
      'resumable: a checkpoint is written',
      'resumable: the program goes on from its checkpoint',
    ]);
    expect(countedOutput(read('counted'))).toEqual({
      said: ['begun on n1', ...twice, 'from n1 to n1', ...asUser],
      isInOrder: true,
    });
    rmSync(queue.home('enough'));
  });

  it('restarts and says why if its script truncated its output, and leaves no checkpoint when cancelled', async () => {
    const job = await queue.ann(`sed '$s/$/ > cut/' count | sbatch --parsable --output=told`);
    await poll(() => read('cut')).toContain('2\n');
    await queue.root(`scontrol requeue ${job}`);
    await poll(() => read('told')).toContain(
      'starts again, because its checkpoint cannot be used: /home/ann/cut is shorter than it was',
    );
    await poll(() => read('cut')).toContain('2\n');
    await queue.root(`scancel ${job}`);
    await poll(() => readFileSync(queue.log, 'utf8')).toContain('batch.swept');
    expect(readdirSync(join(queue.directory, 'shared/var/lib/farm/checkpoints/slurm'))).toEqual([]);
  });

  it.each([
    [127, 'goes on from its checkpoint'],
    [128, 'cannot be used: CRIU would change the exit status of a child'],
  ])('gets the status %i of a child that ended before its checkpoint', async (status, said) => {
    const program = `$| = 1; $child = fork or exit ${status}; 1 until qx(cat /proc/$child/stat) =~ / Z /;
      print "begun"; sleep 1 until -e "reap"; wait; print "status ", $? >> 8`;
    writeFileSync(queue.home('parent.pl'), program);
    const output = `reaped-${status}`;
    const job = await queue.ann(`sbatch --parsable --output=${output} --wrap 'exec resumable perl -l parent.pl'`);
    await poll(() => read(output)).toContain('begun');
    await queue.root(`scontrol requeue ${job}`);
    await poll(() => read(output)).toContain(said);
    writeFileSync(queue.home('reap'), '');
    await poll(() => read(output)).toContain(`status ${status}`);
    rmSync(queue.home('reap'));
  });

  it.each([
    ['resumable true; exit $?', '125', 'write as the last line'],
    ['exec resumable no-such-program', '127', 'resumable: no-such-program: No such file or directory'],
  ])('in the script `%s` exits with %s', async (script, status, said) => {
    expect(await queue.ann(`sbatch -Q --wait --output=wrong --wrap '${script}'; echo $?`)).toBe(status);
    expect(read('wrong')).toContain(said);
  });
});

describe('fifteen jobs, while users log in at the nodes in turn', () => {
  /** A job must outlast the report of a login, or it ends before Slurm can requeue it. */
  const jobs = 15;
  const steps = 40;
  /** Each step takes 0.1 CPU seconds and writes a line. */
  const work = /* perl */ `$| = 1; for my $step (1 .. $ARGV[0]) { my $end = (times)[0] + 0.1; do { my $sum = 0; $sum += $_ for 1 .. 20_000 } while (times)[0] < $end; print "$step\\n" }`;

  it('go on from their checkpoints, and repeat no step', async () => {
    writeFileSync(queue.home('work.pl'), work);
    await queue.ann(`sbatch --array=1-${jobs} --output=steps-%a --wrap 'exec resumable perl work.pl ${steps}'`);
    for (let turn = 0; turn < 100 && (await queue.root('squeue -h')) !== ''; turn++) {
      const node = turn % 2 === 0 ? 'n1' : 'n2';
      await delay(5000);
      queue.told[node] = inUse;
      await delay(5000);
      queue.told[node] = { hardware };
    }
    const outputs = Array.from({ length: jobs }, (_, index) => read(`steps-${index + 1}`));
    expect(outputs.join('')).toContain('goes on from its checkpoint');
    // A job that exits between Slurm's decision and its signal is run again as a whole.
    const wholeRun = Array.from({ length: steps }, (_, index) => `${index + 1} `).join('');
    for (const output of outputs) expect(`${output.match(/^\d+$/gm)?.join(' ')} `).toMatch(RegExp(`^(${wholeRun})+$`));
  }, 1_200_000);
});

describe('with `sleep_after`', () => {
  it('an idle node is shut down, but not one with a user', async () => {
    await poll(() => queue.states()).toBe(bothIdle);
    queue.told.n1 = inUse;
    queue.addToSlurmConf('SuspendTimeout=5\nResumeTimeout=30\n');
    setInFarm(queue.directory, ['batch'], { queue: 'slurm', sleep_after: '10s' });
    await poll(() => logged('off')).toEqual(['n2']);
    await queue.shutDown('n2');
    await poll(() => queue.states()).toBe('n1 idle none\nn2 idle~ none');
  });

  it('a job wakes the node by Wake-on-LAN, and runs there', async () => {
    const woken = queue.root('timeout 100 tcpdump -c 1 -n -i farm0 udp port 9 2>&1');
    await queue.ann('sbatch --nodelist=n2 --output=woken --wrap hostname');
    expect(await woken).toContain('UDP, length 102');
    queue.boot('n2');
    await poll(() => read('woken')).toBe('n2\n');
  });

  it('a node that fails to boot for its job is reported, and resumed once it boots', async () => {
    await poll(() => logged('off')).toEqual(['n2', 'n2']);
    await queue.shutDown('n2');
    await queue.ann('sbatch --nodelist=n2 --output=late --wrap hostname');
    await poll(() => queue.doctor()).toContain(
      'n2: the node takes no jobs: farm: did not boot when it was woken; farm status says leaving',
    );
    queue.told.n2 = inUse;
    queue.boot('n2');
    await poll(() => queue.states()).toMatch(/^n2 (idle|allocated) none$/m);
  });
});

describe('with the login node n1, and `ssh_needs_job`', () => {
  const eightCores = { ...hardware, cores: 8 };
  /** slurmd must believe in the cores that this host lacks. The fence around a device needs no cgroup controller. */
  const ownLines =
    'SlurmdParameters=config_overrides\nTaskPlugin=task/cgroup\nPartitionName=mine Nodes=ALL MaxTime=1:00:00\n';

  /** Runs a line on a node by ssh from the server. The output ends with the exit status. */
  function ssh(user: string, node: 1 | 2, line: string): Promise<string> {
    const options = '-F none -i key -o BatchMode=yes -o UserKnownHostsFile=.nodes/n1/etc/ssh/ssh_known_hosts';
    return queue.root(`ssh ${options} ${user}@10.11.0.1${node} ${shellWord(line)} 2>&1; echo "[$?]"`);
  }

  beforeAll(async () => {
    const key = join(queue.directory, 'key');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
    const keys = [readFileSync(`${key}.pub`, 'utf8').trim()];
    setInFarm(queue.directory, ['ssh_keys'], keys);
    setInFarm(queue.directory, ['users', 'ann', 'ssh_keys'], keys);
    setInFarm(queue.directory, ['batch'], { queue: 'slurm', ssh_needs_job: true });
    setInFarm(queue.directory, ['profiles', 'login'], { inherit: 'default', login_node: true });
    setInFarm(queue.directory, ['nodes', 'n1', 'profile'], 'login');
    queue.addToSlurmConf(ownLines);
    queue.writeConf('gres.conf', 'NodeName=n2 Name=gpu File=/dev/full\n');
    for (const node of ['n1', 'n2'] as const) await queue.shutDown(node);
    queue.told.n1 = { hardware };
    queue.told.n2 = { hardware: eightCores };
    for (const node of ['n1', 'n2'] as const) queue.boot(node);
    await vi.waitFor(async () => {
      const shown = await ssh('ann', 1, "sinfo -h -N -o '%N %P %c %G %T'");
      expect(shown).toBe('n2 all* 8 gpu:1 idle\nn2 mine 8 gpu:1 idle\n[0]');
    }, timeout);
    await queue.root('scancel --user ann');
  });

  it('eight one-core jobs from the login node run at once on the other, in a partition of the user', async () => {
    const job = 'hostname; until [ -e eight-seen ]; do sleep 1; done';
    expect(await ssh('ann', 1, `sbatch -Q -p mine --array=1-9 --output=eight-%a --wrap '${job}'`)).toBe('[0]');
    const states = () => queue.root("squeue -h -r -o '%T %N' | sort | uniq -c | xargs");
    await poll(() => [1, 2, 3, 4, 5, 6, 7, 8].map((task) => read(`eight-${task}`)).join('')).toBe('n2\n'.repeat(8));
    expect(await states()).toBe('1 PENDING 8 RUNNING n2');
    writeFileSync(queue.home('eight-seen'), '');
    await poll(states).toBe('');
    expect(await ssh('ann', 1, 'sbatch -w n1 --wrap true')).toMatch(/Requested node.*\[1\]$/s);
    expect(await queue.doctor()).not.toContain('warn');
  });

  it('a job can open a GPU only if it has asked for it', async () => {
    expect(await ssh('ann', 1, 'srun -Q head -c0 /dev/full')).toContain('Operation not permitted');
    expect(await ssh('ann', 1, 'srun -Q --gres=gpu:1 head -c0 /dev/full')).toBe('[0]');
  });

  it('a user gets to a node by ssh only while she has a job there, and her session ends with it', async () => {
    const refused = /you have no active jobs on this node.*\[255\]$/s;
    await poll(() => ssh('ann', 2, 'hostname')).toMatch(refused);
    expect(await ssh('root', 2, 'hostname; echo "seat $XDG_SEAT"')).toBe('n2\nseat \n[0]');

    const ofRoot = await queue.root("sbatch --parsable -D /tmp --wrap 'sleep 600'");
    await poll(() => queue.root(`squeue -h -j ${ofRoot} -o %T`)).toBe('RUNNING');
    expect(await ssh('ann', 2, 'hostname')).toMatch(refused);

    const job = await queue.ann("sbatch --parsable --output=waiting --wrap 'echo begun; sleep 600'");
    await poll(() => read('waiting')).toBe('begun\n');
    expect(await ssh('ann', 2, 'echo $SLURM_JOB_ID $XDG_SEAT')).toBe(`${job} none\n[0]`);
    expect(await ssh('ann', 2, 'head -c0 /dev/full')).toContain('Operation not permitted');
    const session = ssh('ann', 2, 'echo in >session; sleep 600');
    await poll(() => read('session')).toBe('in\n');
    await queue.root(`scancel ${job} ${ofRoot}`);
    expect(await session).toMatch(/\[255\]$/);
    await poll(() => ssh('ann', 2, 'hostname')).toMatch(refused);
  });

  it('the login node stays on with `sleep_after`, as do the nodes that the administrator has excepted', async () => {
    const before = logged('off').length;
    queue.addToSlurmConf(`${ownLines}SuspendExcNodes=n2\n`);
    setInFarm(queue.directory, ['batch'], { queue: 'slurm', sleep_after: '5s' });
    const excepted = () => queue.root('scontrol show config | grep SuspendExcNodes || true');
    await poll(excepted).toMatch(/= n2,n1$/);
    await delay(25_000);
    expect([await excepted(), logged('off').length]).toEqual([expect.stringMatching(/= n2,n1$/), before]);
    queue.addToSlurmConf(ownLines);
    await poll(() => logged('off').slice(before)).toEqual(['n2']);
  });
});
