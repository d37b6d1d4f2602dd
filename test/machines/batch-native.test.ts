// Tests batch queue failures with real Slurm and no emulator: drained nodes, invalid files, wrong keys, a killed
// server.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ownHardware } from '../../src/agent/machine/hardware.ts';
import { asUser, countedOutput, countingJob, documented } from '../support/batch-jobs.ts';
import { command } from '../support/farm-under-test.ts';
import { bothIdle, NativeQueue, timeout } from '../support/native-queue.ts';

let queue: NativeQueue;
const states = () => expect.poll(() => queue.states(), timeout);
const doctor = () => expect.poll(() => queue.doctor(), timeout);

beforeAll(async () => {
  queue = new NativeQueue('batch-native');
  await queue.start();
});

afterAll(async () => {
  await queue?.close();
});

describe('the queue', () => {
  it('runs the job description of docs/reference/commands/job.md', async () => {
    writeFileSync(queue.home('job.xml'), documented('<JobDefinition', 'reference/commands/job.md'));
    expect(await queue.ann(`id -un; ${process.execPath} '${command}' job submit job.xml`)).toMatch(
      /^ann\nSubmitted batch job \d+$/,
    );
    await expect.poll(() => queue.ann('cat factors.txt 2>&1; true'), timeout).toBe('2026: 2 1013');
  });

  it('gives a user on the server an allocation', async () => {
    expect(await queue.ann('salloc -Q -N2 srun pwd')).toBe('/home/ann\n/home/ann');
  });

  it('resumes a requeued job from its checkpoint on another node', async () => {
    writeFileSync(queue.home('count'), countingJob);
    const job = await queue.ann('sbatch --parsable --exclude=n2 --output=counted count');
    const output = queue.home('counted');
    const counted = (): string => (existsSync(output) ? readFileSync(output, 'utf8') : '');
    await expect.poll(counted, timeout).toMatch(/^2$|resumable/m);
    await queue.ann(`scontrol requeue ${job}`);
    await expect.poll(() => queue.ann(`squeue -h -j ${job} -o %T`), timeout).toBe('PENDING');
    // Skip Slurm's two-minute requeue delay.
    await queue.ann(`scontrol update JobId=${job} ExcNodeList=n1 StartTime=now`);
    await expect.poll(counted, timeout).toMatch(/goes on|starts again|no checkpoint|keeper/);
    writeFileSync(queue.home('enough'), '');
    await expect
      .poll(() => queue.ann(`scontrol show job ${job}`), timeout)
      .toMatch(/JobState=FAILED.*Restarts=1 .*ExitCode=7:0/s);
    expect(countedOutput(counted())).toEqual({
      said: [
        'begun on n1',
        'resumable: a checkpoint is written',
        'resumable: the program goes on from its checkpoint',
        'from n1 to n2',
        ...asUser,
      ],
      isInOrder: true,
    });
  });

  it('drains a blocked node and one that has lost memory, and later resumes them', async () => {
    const { memoryMiB } = ownHardware();
    queue.told.n1 = { block: true };
    queue.told.n2 = { hardware: { ...ownHardware(), memoryMiB: 900 } };
    await states().toBe(
      `n1 drained farm: blocked by mosctl\nn2 drained farm: has 900 MB of memory, and had ${memoryMiB} MB`,
    );
    expect(await queue.doctor()).toContain('repair the PC, or accept its present hardware with: farm batch accept n2');
    queue.told.n1 = {};
    expect(await queue.root('farm batch accept n2')).toMatch(/^n2: \d+ CPUs, 900 MB$/);
    await states().toBe(bothIdle);
    await expect.poll(() => queue.root('sinfo -h -n n2 -o %m'), timeout).toBe('900');
  });

  it("drains a node while it lacks a mount, and leaves an administrator's drain", async () => {
    queue.told.n1 = { missingMounts: ['/data'] };
    queue.told.n2 = { ...queue.told.n2, missingMounts: ['/data'] };
    await states().toBe('n1 drained farm: /data is not mounted\nn2 drained farm: /data is not mounted');
    await queue.root('scontrol update NodeName=n2 State=drain Reason=fan');
    queue.told.n2 = { ...queue.told.n2, missingMounts: [] };
    queue.told.n1 = {};
    await states().toBe('n1 idle none\nn2 drained fan');
    await queue.root('scontrol update NodeName=n2 State=resume Reason=none');
    await states().toBe(bothIdle);
  });

  it('includes custom lines, and keeps the last good ones if one is invalid', async () => {
    const good = 'PartitionName=short Nodes=n1 MaxTime=5\n';
    queue.addToSlurmConf(good);
    await expect.poll(() => queue.root('sinfo -h -p short -o %l'), timeout).toBe('5:00');
    queue.addToSlurmConf(`${good}MaxJobCont=5\n`);
    await doctor().toMatch(/configuration stays, because of batch\/conf\/slurm.conf:2: Slurm says: .*MaxJobCont$/m);
    expect(await queue.ann('srun -p short hostname')).toBe('n1');
    // Slurm's commands accept this line, but slurmctld exits.
    queue.addToSlurmConf(`${good}MinJobAge=200\nSchedulerType=sched/fast\n`);
    await doctor().toMatch(/ answers.*configuration stays, because of batch\/conf\/slurm.conf:3: .*sched\/fast/s);
    expect(await queue.ann('srun -p short hostname')).toBe('n1');
  });

  it("combines custom lines with farm's, and names those that have no effect", async () => {
    queue.addToSlurmConf(`PartitionName=DEFAULT MaxTime=2-0 ExclusiveUser=YES
      PartitionName=short Nodes=n1 MaxTime=5 DefaultTime=10
      NodeName=DEFAULT Weight=7
      NodeName=n2 Features=quiet MemSpecLimit=100
      SlurmctldParameters=idle_on_node_suspend
      PowerPlugin=none
      DefMemPerCPU=123`);
    const shown = (what: string) => queue.root(`scontrol show ${what} || true`);
    await expect
      .poll(() => shown('partition all'), timeout)
      .toMatch(/Default=YES.*ExclusiveUser=YES.*MaxTime=2-00:00:00/s);
    await doctor().toMatch(/slurm.conf:2: slurmctld says: .*DefaultTime exceeds.*slurm.conf:6: [^;]*defunct[^;]*$/m);
    expect(await shown('node n1')).toContain('Weight=7');
    expect(await shown('node n2')).toMatch(/AvailableFeatures=default,\S*quiet.*MemSpecLimit=100.*Weight=7/s);
    expect(await shown('config')).toMatch(/^SlurmctldParameters += idle_on_node_suspend,enable_configless$/m);
    expect(await queue.ann("srun -Q sh -c 'squeue -h -j $SLURM_JOB_ID -o %m'")).toBe('123M');
    queue.addToSlurmConf('PartitionName=short Nodes=n1');
    await doctor().not.toContain('warn');
  });

  it('loses no job when the server is killed, and farm doctor reports slurmctld as stopped', async () => {
    const running = await queue.ann(
      "sbatch --parsable -p short --exclusive --wrap 'touch begun; until [ -e go ]; do sleep 0.2; done; echo one >> done'",
    );
    await queue.ann(`sbatch --dependency=afterok:${running} --wrap 'echo two >> done'`);
    await expect.poll(() => queue.ann('ls'), timeout).toContain('begun');
    await queue.endServer('SIGKILL');
    await doctor().toContain('slurmctld is not running');
    writeFileSync(queue.home('go'), '');
    queue.startServer();
    await expect.poll(() => queue.ann('cat done 2>&1; true'), timeout).toBe('one\ntwo');
  });

  it('ends a server that is stopped while it starts slurmctld', async () => {
    const starts = (): number => readFileSync(queue.log, 'utf8').split('"batch.started"').length;
    // The second slurmctld can start only if the first, which is stopped at once, has ended.
    for (let round = 0; round < 2; round += 1) {
      await queue.endServer('SIGTERM');
      const before = starts();
      queue.startServer();
      await expect.poll(starts, { ...timeout, interval: 5 }).toBeGreaterThan(before);
    }
    await states().toBe(bothIdle);
  });

  it('reports a node as shut down, and farm doctor flags it when it returns with a different munge key', async () => {
    await queue.shutDown('n2');
    await states().toMatch(/^n2 drained\*? farm: was shut down$/m);
    queue.boot('n2', { 'etc/farm/munge.key': 'x'.repeat(64) });
    await doctor().toMatch(/^warn +batch +n2: the node has another munge key than the server$/m);
  });

  it("forgets a removed node, which farm doctor then treats as another farm's", async () => {
    queue.addToSlurmConf('PartitionName=second Nodes=n2\n');
    await expect.poll(() => queue.root('sinfo -h -p second -o %N'), timeout).toBe('n2');
    await queue.root("sed -i '/^ *n2:/d' farm.yaml");
    await doctor().toMatch(/slurmctld \S+ answers.*batch\/conf\/slurm.conf:\d+: these nodes are not in the queue: n2/s);
    queue.addToSlurmConf('');
    await states().toBe('n1 idle none');
    await doctor().toMatch(/^warn +batch +an unknown machine contacts the queue/m);
  });
});
