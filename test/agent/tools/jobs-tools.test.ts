// Tests the job files and tools: location, migration blockers and manual migration.
import { describe, expect, test } from 'vitest';
import { hpcDirectory } from '../../../src/agent/hpc/hpc-directory.ts';
import { migrate } from '../../../src/agent/tools/migrate.ts';
import { mosctl } from '../../../src/agent/tools/mosctl.ts';
import { formatProcessTable, mps } from '../../../src/agent/tools/mps.ts';
import { withNodes } from '../../../src/agent/tools/mtop.ts';
import { explainJob, why } from '../../../src/agent/tools/why.ts';
import { LiveTree } from '../../../src/vfs/live-tree.ts';
import { hpcJob } from '../../support/hpc-cluster.ts';
import { toolEnvironment } from '../../support/hpc-tools.ts';

const flags = { stay: false, lstay: false, block: false, quiet: false, nomfs: false, expel: false };
const name = (id: number) => `n${id}`;
const socket = {
  code: 'socket',
  message: 'it has a connection to 10.0.0.9:80',
  remedy: 'it can move when the connection is closed',
};

describe('why', () => {
  test('says how to consent', () => {
    expect(explainJob(hpcJob(7, { protection: 'needs-consent' }), flags, name).slice(1, 3)).toEqual([
      'it stays here, because it would be killed if it ran on another node and that node failed',
      '  to accept that risk, run migrate 7 NODE, start it with mosrun --allow-unprotected, or give reliable nodes always_on: true in farm.yaml',
    ]);
  });

  test.each([
    [
      'a job that nothing holds',
      hpcJob(7),
      [
        'job 7 (awk) runs at home, where it began',
        'nothing blocks its migration',
        'the balancer of node 1 has decided: no move would make the cluster faster',
      ],
    ],
    [
      'a guest elsewhere with a connection',
      hpcJob(7, { node: 2, atHome: false, moves: 3, obstacles: [socket], thinks: '' }),
      [
        'job 7 (awk) runs on node 2 (n2), after 3 moves',
        'it cannot move: it has a connection to 10.0.0.9:80',
        '  it can move when the connection is closed',
      ],
    ],
    [
      'a locked one that is on its way',
      hpcJob(7, { locked: true, goingTo: 3, moves: 1, thinks: '' }),
      [
        'job 7 (awk) runs at home, after 1 move',
        'it is on its way to node 3 (n3)',
        'it is locked: the balancer leaves it where it is',
        '  unlock it with: echo 0 > /hpc/jobs/7/lock',
      ],
    ],
    [
      'one that has just failed',
      hpcJob(7, {
        holds: ['its last move failed (criu: dump); the balancer tries again in 4 s'],
        asked: 'failed: criu: dump',
        thinks: '',
      }),
      [
        'job 7 (awk) runs at home, where it began',
        'it stays for now: its last move failed (criu: dump); the balancer tries again in 4 s',
        'the last request to move it failed: criu: dump',
      ],
    ],
  ])('of %s', (_what, job, lines) => {
    expect(explainJob(job, flags, name)).toEqual(lines);
  });

  test("says that the job's node is silent", () => {
    expect(explainJob(hpcJob(7, { node: 2, atHome: false, moves: 1, thinks: '' }), flags, name, true)).toEqual([
      'job 7 (awk) runs on node 2 (n2), after 1 move',
      'node 2 (n2) does not answer; it may be switched off',
    ]);
  });

  test('names the flag that keeps all jobs here', () => {
    expect(explainJob(hpcJob(7), { ...flags, stay: true }, name)).toContain('  let jobs leave with: mosctl nostay');
    expect(explainJob(hpcJob(7), { ...flags, lstay: true }, name)).toContain('  let them leave with: mosctl nolstay');
  });

  test("checks the flags of the job's current node", async () => {
    const environment = toolEnvironment(); // the job is on node 3, which has stay set
    environment.cluster.jobList = [hpcJob(7, { node: 3, atHome: false }), hpcJob(8, { node: 2, atHome: false })];
    environment.cluster.setFlag('stay', true);
    const { out } = await environment.run(why, '7');
    expect(out).toContain(
      'node 3 (n3) has stay set: no job leaves it by itself\n  to let jobs leave, run on that node: mosctl nostay\n',
    );
    expect(out).not.toContain('nothing blocks its migration');
    expect((await environment.run(why, '8')).out).toContain('nothing blocks its migration');
  });

  test('reports that a process is not a job, and fails if it does not exist', async () => {
    const environment = toolEnvironment();
    expect(await environment.run(why, String(process.pid))).toMatchObject({
      status: 1,
      out: expect.stringContaining('was not started with mosrun'),
    });
    expect((await environment.run(why, '4194304')).status).toBe(2);
  });
});

describe('a process of a job, as top shows it', () => {
  const guest = {
    pid: 812,
    home: 2,
    deputy: 99,
    uid: 1000,
    gid: 1000,
    command: 'awk',
    memory: 8192,
    used: 1500,
    moves: 2,
  };
  const environmentWith = (cgroup: string) => {
    const environment = toolEnvironment();
    environment.cluster.jobList = [hpcJob(7, { asked: 'done' })];
    environment.cluster.guestList = [guest];
    environment.files.set('/proc/815/cgroup', `0::${cgroup}\n`);
    environment.files.set('/sys/fs/cgroup/farm-jobs/2-99-123/cgroup.procs', '812\n815\n');
    return environment;
  };

  test('resolves to its job for migration and explanation', async () => {
    const environment = environmentWith('/farm-jobs/1-7-123');
    expect((await environment.run(migrate, '815', '2')).status).toBe(0);
    expect(environment.cluster.asked).toEqual(['send 7 2']);
    expect(await environment.run(why, '815')).toMatchObject({
      status: 0,
      out: expect.stringContaining('job 7 (awk) runs at home'),
    });
  });

  test('of a guest migrates with it, and its home knows the reason', async () => {
    const environment = environmentWith('/farm-jobs/2-99-123');
    expect((await environment.run(migrate, '815', 'home')).status).toBe(0);
    expect(environment.cluster.asked).toEqual(['send guest 812 0']);
    expect(await environment.run(why, '815')).toMatchObject({
      status: 1,
      out: 'process 815 belongs to job 99 of node 2 (n2)\n  for details, run on that node: why 99\n',
    });
  });

  test('is not part of the job if it is in another cgroup', async () => {
    expect((await environmentWith('/farm-jobs/holders').run(migrate, '815', '2')).status).toBe(2);
  });
});

describe('migrate', () => {
  test("writes the job's target and waits for it to arrive", async () => {
    const environment = toolEnvironment();
    environment.cluster.jobList = [hpcJob(7, { asked: 'done', node: 2, atHome: false })];
    expect((await environment.run(migrate, '7', '2')).status).toBe(0);
    expect((await environment.run(migrate, '7', 'home')).status).toBe(0);
    expect((await environment.run(migrate, '7', 'balance')).status).toBe(0);
    expect(environment.cluster.asked).toEqual(['send 7 2', 'send 7 0', 'send 7 -1']);
  });

  test('reports why the job did not migrate', async () => {
    const environment = toolEnvironment();
    environment.cluster.jobList = [hpcJob(7, { asked: 'failed: node 2 takes no guests (mosctl block)' })];
    expect(await environment.run(migrate, '7', '2')).toMatchObject({
      status: 2,
      complaint: 'job 7 stays on node 1: node 2 takes no guests (mosctl block)\n  for details, run: why 7\n',
    });
  });

  test('succeeds if the job is already on the best node', async () => {
    const environment = toolEnvironment();
    environment.cluster.jobList = [hpcJob(7, { asked: 'done: no move would make the cluster faster' })];
    expect(await environment.run(migrate, '7', 'balance')).toEqual({
      status: 0,
      out: 'job 7 stays on node 1: no move would make the cluster faster\n',
      complaint: '',
    });
    expect((await environment.run(why, '7')).out).not.toContain('the last request');
  });

  test('migrates a guest by its local pid', async () => {
    const environment = toolEnvironment();
    environment.cluster.guestList = [
      { pid: 812, home: 2, deputy: 99, uid: 1000, gid: 1000, command: 'awk', memory: 8192, used: 1500, moves: 2 },
    ];
    expect((await environment.run(migrate, '812', 'home')).status).toBe(0);
    expect(environment.cluster.asked).toEqual(['send guest 812 0']);
  });

  test('refuses a process that is not a job', async () => {
    expect(await toolEnvironment().run(migrate, String(process.pid), '2')).toMatchObject({
      status: 2,
      complaint: expect.stringContaining('it was not started with mosrun'),
    });
  });
});

describe.each([
  ['migrate', migrate, ['2']],
  ['why', why, []],
] as const)('%s of a mosrun that has only just been started', (_name, tool, more) => {
  const pid = process.pid;
  const starting = () => {
    const environment = toolEnvironment();
    environment.maxPauses = 1000;
    environment.files.set(`/proc/${pid}/comm`, 'cpujob\n');
    return environment;
  };

  test('waits until it is a job', async () => {
    const environment = starting();
    let looks = 0;
    Object.assign(environment.cluster, { jobs: () => (++looks > 3 ? [hpcJob(pid, { asked: 'done' })] : []) });
    expect(await environment.run(tool, String(pid), ...more)).toMatchObject({ status: 0, complaint: '' });
  });

  test('times out', async () => {
    expect(await starting().run(tool, String(pid), ...more)).toMatchObject({
      status: 2,
      complaint: expect.stringContaining('is still being started'),
    });
  });
});

describe('the files of a job', () => {
  const environment = toolEnvironment();
  environment.cluster.jobList = [hpcJob(7, { node: 3, atHome: false, moves: 2, obstacles: [socket] })];
  environment.cluster.guestList = [
    { pid: 812, home: 2, deputy: 99, uid: 1000, gid: 100, command: 'awk', memory: 8193, used: 1500, moves: 2 },
  ];
  let now = 0;
  const tree = new LiveTree(
    hpcDirectory(environment.cluster, () => {}, { now: () => now }),
    1,
    { now: () => now },
  );
  const find = (path: string) => path.split('/').reduce((at, part) => tree.lookup(at, part), tree.root);
  const read = (path: string): string => {
    now += 2000;
    const bytes = Buffer.alloc(tree.attributes(find(path)).size);
    return bytes.toString('utf8', 0, tree.read(find(path), 0, bytes));
  };

  test.each([
    ['jobs/7/where', '3\n'],
    ['jobs/7/nmigs', '2\n'],
    ['jobs/7/lock', '0\n'],
    ['jobs/7/cantmove', 'it has a connection to 10.0.0.9:80\n'],
    ['remote/812/from', '2\n'],
    ['remote/812/identity', 'pid=99 uid=1000 gid=100 comm=awk\n'],
    ['remote/812/statm', '3\n'],
    ['remote/812/stats', 'utime=150 nmigs=2\n'],
  ])('%s reads %j', (path, text) => {
    expect(read(path)).toBe(text);
  });

  test("belong to the job's owner, so only the owner and root can write them", () => {
    for (const file of ['goto', 'migrate', 'lock'])
      expect(tree.attributes(find(`jobs/7/${file}`))).toMatchObject({ uid: 1000, mode: 0o644 });
    expect(tree.attributes(find('jobs/7/where'))).toMatchObject({ uid: 0, mode: 0o444 });
    expect(tree.attributes(find('remote/812/migrate'))).toMatchObject({ uid: 0, mode: 0o644 });
  });

  test('disappear with the job', () => {
    environment.cluster.jobList = [];
    expect(() => find('jobs/7')).toThrow(expect.objectContaining({ code: 'NOENT' }));
  });
});

describe('mps', () => {
  test.each([
    ['protected', /^protected \(.*\): \d+\n$/],
    ['unprotected', /^unprotected \(is killed.*\): \d+\n {2}.*migrate PID home\n$/],
    [
      'needs-consent',
      /^kept at home .*: \d+\n {2}.*migrate PID NODE, start it with mosrun --allow-unprotected, or .* always_on: true.*\n$/,
    ],
  ] as const)('says `%s` below its table, but not unasked to a script', async (protection, expected) => {
    const { cluster, run } = toolEnvironment();
    cluster.jobList = [hpcJob(process.pid, { protection })];
    const below = async (isTerminal: boolean, ...options: readonly string[]) => {
      const { out } = await run(
        (args, env) => mps(args, { ...env, isTerminal: () => isTerminal }),
        String(process.pid),
        ...options,
      );
      return out.split('\n').slice(2).join('\n');
    };
    expect(await below(false)).toBe('');
    expect(await below(true)).toMatch(expected);
    expect(await below(false, '--protection')).toMatch(expected);
  });

  test('shows the node, migration count and blockers of each job', () => {
    const ps = '    PID TTY      STAT     TIME COMMAND\n      7 pts/0    S    00:00:00 mosrun awk\n';
    const job = hpcJob(7, { node: 3, atHome: false, moves: 2, obstacles: [socket], locked: true });
    expect(formatProcessTable(ps, () => ({ node: 3, job }), '--ominfo').split('\n')[1]).toBe(
      '      7    3     2 1    socket   mosrun awk',
    );
  });
});

describe('the CPU time of a job is its own, not that of its mosrun', () => {
  const day = 86_400_000;

  test.each([
    [5000, '00:00:05', '0:05.00', 1.984, '198.4'],
    [day + 3_723_450, '01-01:02:03', '1502:03', 16, ' 1600'],
  ])('%i ms', (used, hours, minutes, cpu, percent) => {
    const job = hpcJob(4711, { node: 3, atHome: false, cpu, used });
    const place = (pid: string) => (pid === '4711' ? { node: 3, job } : { node: 0, job: undefined });
    const ps = '    PID TTY      STAT     TIME COMMAND\n   4711 pts/0    S    00:00:00 mosrun awk\n';
    expect(formatProcessTable(ps, place, undefined)).toContain(` ${hours} mosrun awk`);
    const top = [
      '    PID USER     %CPU  %MEM     TIME+ COMMAND',
      '      1 root      0.7   0.1   0:26.57 init',
      '   4711 eva       0.0   0.0   0:00.01 mosrun',
    ];
    expect(withNodes(top.join('\n'), place)).toEqual([
      '    PID N# USER     %CPU  %MEM     TIME+ COMMAND',
      `   4711  3 eva     ${percent}   0.0 ${minutes.padStart(9)} mosrun`,
      '      1  0 root      0.7   0.1   0:26.57 init',
    ]);
  });
});

describe('mosctl bring', () => {
  test('waits until the last job is home', async () => {
    const environment = toolEnvironment();
    environment.cluster.jobList = [hpcJob(7, { node: 3, atHome: false })];
    let left = 12; // one job returns per poll
    let asked = false;
    const bring = () => {
      asked = true;
    };
    Object.assign(environment.cluster, { bring, abroad: () => (asked && left > 0 ? --left : left) });
    environment.maxPauses = 20;
    expect(await environment.run(mosctl, 'bring')).toMatchObject({
      status: 0,
      out: expect.stringMatching(/^\d+ jobs are still on other nodes\n/),
    });
    expect(left).toBe(0);
  });
});

describe('an ordinary process on a node with adoption enabled', () => {
  const ordinary = hpcJob(70, { isPlain: true, thinks: '' });

  test('`why` reports its migration blocker', async () => {
    const environment = toolEnvironment();
    environment.cluster.unlistedProcesses = [{ ...ordinary, obstacles: [socket] }];
    const out = `process 70 (awk) runs here; it is an ordinary process, which farm adopts in order to move it\nit cannot move: ${socket.message}\n  ${socket.remedy}\n`;
    expect(await environment.run(why, '70')).toMatchObject({ status: 1, out });
  });

  test('`migrate` requests its migration, even to its home, since its children may be away', async () => {
    const environment = toolEnvironment();
    environment.cluster.unlistedProcesses = [{ ...ordinary, asked: 'done' }];
    expect([
      (await environment.run(migrate, '70', 'home')).status,
      (await environment.run(migrate, '70', '2')).status,
    ]).toEqual([0, 0]);
    expect(environment.cluster.asked).toEqual(['send 70 0', 'send 70 2']);
  });
});
