// Tests the Slurm, image, node and systemd configuration generated from `batch`.

import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { hardwareOf } from '../../../src/agent/machine/hardware.ts';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { accountClashes } from '../../../src/features/slurm/accounts.ts';
import { confLines } from '../../../src/features/slurm/conf-lines.ts';
import { batchFindings, batchFirewallFindings, sshRuleFinding } from '../../../src/features/slurm/doctor.ts';
import { lostNodeWarnings } from '../../../src/features/slurm/lost-nodes.ts';
import { readOwnFiles } from '../../../src/features/slurm/own-files.ts';
import { withSlurm } from '../../../src/features/slurm/recipe.ts';
import { slurmConfiguration } from '../../../src/features/slurm/slurm-conf.ts';
import { blame, unheededLines } from '../../../src/features/slurm/unheeded-lines.ts';
import { loadRecipe } from '../../../src/image/recipe.ts';
import { trialOverlay } from '../../../src/overlays/farm-overlay.ts';
import { rackYaml } from '../../support/rack-yaml.ts';
import { serviceText } from '../../support/server-units.ts';
import { debian, viewOf } from '../../support/viewed-root.ts';

function farmWith(batch: string, profileOfN2 = 'render') {
  const text = `name: lab
${batch}
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
users: { ann: { uid: 1000 }, bob: { uid: 1001 } }
profiles: { default: {}, render: {}, login: { login_node: true } }
nodes:
  n1: { id: 1, mac: 52:54:00:00:00:01, ip: 10.11.0.11, tags: [gpu] }
  n2: { id: 2, mac: 52:54:00:00:00:02, ip: 10.11.0.12, profile: ${profileOfN2}, tags: [gpu] }
  n3: { id: 3, mac: 52:54:00:00:00:03, ip: 10.11.0.13 }
`;
  return parseFarm(text, '/nonexistent');
}

const known = new Map([
  ['52:54:00:00:00:01', { sockets: 2, cores: 4, threads: 2, memoryMiB: 16_000, features: ['intel', 'avx'] }],
  ['52:54:00:00:00:02', { sockets: 1, cores: 2, threads: 1, memoryMiB: 4000, features: [] }],
]);

interface Asked {
  readonly batch?: string;
  readonly profileOfN2?: string;
  /** Further files of batch/conf/. */
  readonly files?: Readonly<Record<string, string>>;
  readonly read?: string;
}

/** Returns the generated lines that match, if the administrator's slurm.conf is `own`. */
function linesOf(form: RegExp, own = '', asked: Asked = {}): readonly string[] {
  const farm = farmWith(asked.batch ?? 'batch: slurm', asked.profileOfN2);
  const ownFiles = new Map(Object.entries({ 'slurm.conf': own, ...asked.files }));
  const text = slurmConfiguration(farm, farm.nodes, known, ownFiles).files.get(asked.read ?? 'slurm.conf') ?? '';
  return text.split('\n').filter((line) => form.test(line));
}

describe('slurm.conf', () => {
  it('has each node with its hardware and a reserve of memory, and a partition for each profile and tag', () => {
    expect(linesOf(/^(NodeName|PartitionName|Suspend|DefMem)/)).toEqual([
      'NodeName=n1 NodeAddr=10.11.0.11 Sockets=2 CoresPerSocket=4 ThreadsPerCore=2 RealMemory=16000 MemSpecLimit=832 Features=default,gpu,intel,avx',
      'NodeName=n2 NodeAddr=10.11.0.12 Sockets=1 CoresPerSocket=2 ThreadsPerCore=1 RealMemory=4000 MemSpecLimit=592 Features=render,gpu',
      'NodeName=n3 NodeAddr=10.11.0.13 Sockets=1 CoresPerSocket=1 ThreadsPerCore=1 RealMemory=1 Features=default',
      'DefMemPerCPU=948',
      'PartitionName=all Nodes=n[1-3] Default=YES',
      'PartitionName=gpu Nodes=n[1-2]',
      'PartitionName=render Nodes=n2 DefMemPerCPU=1704',
    ]);
  });

  it('lets the administrator’s file, and those that it includes, set keys, partitions and the default', () => {
    const own = 'Include /etc/slurm/more.conf\n# ReturnToService=0\nPartitionName=gpu Nodes=n1 Default=YES\n';
    expect(
      linesOf(/^(KillWait|ReturnToService|PartitionName|Include)/i, own, {
        files: { 'more.conf': 'killwait = 5\r\n' },
      }),
    ).toEqual([
      'ReturnToService=2',
      'killwait=5',
      'PartitionName=all Nodes=n[1-3]',
      'PartitionName=render Nodes=n2 DefMemPerCPU=1704',
      'PartitionName=gpu Nodes=n1 Default=YES',
    ]);
  });

  it.each([
    ['SlurmdParameters=l3cache_as_socket', ['SlurmdParameters=l3cache_as_socket,allow_ecores']],
    ['SlurmctldParameters="a,enable_configless"', ['SlurmctldParameters=a,enable_configless']],
    ['CommunicationParameters=block_null_hash', ['CommunicationParameters=block_null_hash,NoCtldInAddrAny']],
    ['PrologFlags=X11', ['PrologFlags=X11,Contain']],
    ['Prolog=/etc/prolog', ['Prolog=/usr/lib/farm/container-stores', 'Prolog=/etc/prolog']],
    ['DownNodes=n1 Reason="fan \\#2"', ['DownNodes=n1 Reason="fan \\#2"']],
  ])("adds %s to farm's values", (own, lines) => {
    const batch = 'batch: { queue: slurm, ssh_needs_job: true }';
    expect(linesOf(new RegExp(`^${own.split('=')[0]}=`), own, { batch })).toEqual(lines);
  });

  it.each([
    ['PartitionName=all Nodes=n2', 'all', 'Nodes=n2 Default=YES DefMemPerCPU=1704'],
    ['PartitionName=all MaxTime=60', 'all', 'Nodes=n[1-3] MaxTime=60 Default=YES'],
    ['PartitionName=all Default=NO', 'all', 'Nodes=n[1-3] Default=NO'],
    ['PartitionName=DEFAULT MaxTime=2-0 Nodes=n3 Default=NO', 'all', 'Nodes=n[1-3] MaxTime=2-0 Default=YES'],
    ['PartitionName=p Nodes=n1\nPartitionName=DEFAULT MaxTime=5', 'p', 'Nodes=n1'],
    [
      'PartitionName=DEFAULT Nodes=n2 MaxTime=5\nPartitionName=p MaxTime=9',
      'p',
      'Nodes=n2 MaxTime=9 DefMemPerCPU=1704',
    ],
    ['NodeSet=s Feature=render\nPartitionName=p Nodes=s', 'p', 'Nodes=s DefMemPerCPU=1704'],
    ['PartitionName=p Nodes=n2 OverSubscribe=FORCE:2', 'p', 'Nodes=n2 OverSubscribe=FORCE:2 DefMemPerCPU=852'],
    ['PartitionName=p Nodes=n2 MaxMemPerCPU=500', 'p', 'Nodes=n2 MaxMemPerCPU=500 DefMemPerCPU=500'],
    ['PartitionName=p Nodes=n2 DefMemPerNode=100', 'p', 'Nodes=n2 DefMemPerNode=100'],
    ['DefMemPerCPU=100', 'render', 'Nodes=n2'],
    ['MaxMemPerCPU=1k', 'render', 'Nodes=n2 DefMemPerCPU=1024'],
    ['NodeName=n2 RealMemory=3000', 'render', 'Nodes=n2 DefMemPerCPU=1500'],
  ])('with %j, the partition %s has %s', (own, name, settings) => {
    expect(linesOf(new RegExp(`^PartitionName=${name} `), own)).toEqual([`PartitionName=${name} ${settings}`]);
  });

  it("adds the administrator's values to the nodes' lines", () => {
    const own = `NodeName=DEFAULT Weight=5 MemSpecLimit=1000
      NodeName=n[1-2] Feature=ib NodeAddr=10.42.0.[1-2]
      NodeName=n1 Features=big Procs=8
      NodeName=x NodeAddr=10.9.0.1`;
    expect(linesOf(/^NodeName/, own)).toEqual([
      'NodeName=n1 NodeAddr=10.42.0.1 RealMemory=16000 MemSpecLimit=1000 Weight=5 Features=default,gpu,intel,avx,ib,big CPUs=8',
      'NodeName=n2 NodeAddr=10.42.0.2 Sockets=1 CoresPerSocket=2 ThreadsPerCore=1 RealMemory=4000 MemSpecLimit=1000 Weight=5 Features=render,gpu,ib',
      'NodeName=x Weight=5 MemSpecLimit=1000 NodeAddr=10.9.0.1',
      'NodeName=n3 NodeAddr=10.11.0.13 Sockets=1 CoresPerSocket=1 ThreadsPerCore=1 RealMemory=1 Weight=5 Features=default',
    ]);
  });

  it.each([
    ['PartitionName=p Nodes=n[1,3-5]', 'slurm.conf:1: these nodes are not in the queue: n[4-5]'],
    ['\npartitionname=p \\\n nodes = "n1,n02"', 'slurm.conf:2: these nodes are not in the queue: n02'],
    ['Include sets.conf\nPartitionName=p Nodes=s', 'sets.conf:1: these nodes are not in the queue: n9'],
    ['NodeName=n[1-4] Weight=1', 'slurm.conf:1: these nodes are not in the queue: n4'],
    ['NodeName=n[1-3] NodeAddr=10.42.0.[1-2]', 'NodeAddr does not have one entry for each node'],
    ['PartitionName=p Nodes=n[3-1]', 'slurm.conf:1: n[3-1]'],
    ['Include parts.conf', 'slurm.conf:1: batch/conf has no file parts.conf'],
    ['Include slurm.conf', 'slurm.conf is included twice'],
    ['PartitionName=p MaxTime 5', 'slurm.conf:1: expected KEY=VALUE, not "MaxTime 5"'],
    ['StateSaveLocation=/var/spool/slurm', 'needs StateSaveLocation=/var/lib/slurm/slurmctld'],
    ['SlurmctldHost=head', 'needs SlurmctldHost='],
    ['SlurmctldPort=7002', 'from port 6817'],
  ])('refuses %j', (own, error) => {
    expect(() => linesOf(/./, own, { files: { 'sets.conf': 'NodeSet=s Nodes=n9' } })).toThrow(error);
  });

  it.each([
    'PartitionName=p Nodes=ALL MaxNodes=2 AllocNodes=login # Nodes=n9',
    'PartitionName=p Nodes=""',
    'NodeSet=unused Nodes=n9',
    'PartitionName=p Nodes=s,x2\nNodeSet=s Feature=gpu\nNodeName=x[1-2] State=CLOUD',
    'SlurmUser=slurm\nSlurmctldPort=6810-6817',
  ])('accepts %j', (own) => {
    expect(linesOf(/./, own)).toEqual(expect.arrayContaining(own.replace(/ #.*/, '').split('\n').slice(0, 2)));
  });

  it('has the GPUs of gres.conf and of the nodes’ lines, and fences them', () => {
    const gres = [
      'NodeName=n1 Name=gpu Type=rtx File=/dev/nvidia[0-1]',
      'NodeName=n1 Name=gpu Type=rtx File=/dev/nvidia2',
      'NodeName=n[2,9] Name=gpu File=/dev/dri/renderD128',
    ];
    const files = { 'gres.conf': gres.join('\n') };
    const lines = linesOf(/Gres/, 'NodeName=n1 Gres=shard:6\nNodeName=n3 Gres=gpu:2', { files });
    expect(lines.map((line) => line.match(/(NodeName|Gres\w*)=\S+/g)?.join(' '))).toEqual([
      'GresTypes=gpu,shard',
      'NodeName=n1 Gres=gpu:rtx:3,shard:6',
      'NodeName=n3 Gres=gpu:2',
      'NodeName=n2 Gres=gpu:1',
    ]);
    expect(linesOf(/Devices/, '', { files, read: 'cgroup.conf' })).toEqual(['ConstrainDevices=yes']);
  });

  it("lets no default undo a value of a node's earlier line", () => {
    const own = 'NodeName=DEFAULT Weight=1\nNodeName=n1 Weight=10\nNodeName=n[1-2] Features=quiet';
    expect(linesOf(/^NodeName=n[12] /, own).map((line) => /Weight=\d+/.exec(line)?.[0])).toEqual([
      'Weight=10',
      'Weight=1',
    ]);
  });

  it.each([
    ['NodeName=n1 Name=gpu File=/dev/nvidia0 Typ=a', 'gres.conf:1: Slurm knows no key Typ'],
    ['Name=gpu NodeName=n1 File=/dev/nvidia0', 'gres.conf:1: Slurm knows no key NodeName'],
    ['AutoDetect=off\nGresTypes=gpu', 'gres.conf:2: expected one of NodeName'],
    ['Name=gpu Count=3 File=/dev/nvidia[0-1]', 'Count is 3, but File names 2'],
  ])('refuses %j in gres.conf, on which slurmd would exit', (gres, error) => {
    expect(() => linesOf(/./, '', { files: { 'gres.conf': gres } })).toThrow(error);
  });

  it.each([
    ['NodeName=n1 Name=gpu Count=2', ['gres.conf:1: a GPU needs its device']],
    ['NodeName=n[1,7] Name=gpu File=/dev/nvidia0', ['gres.conf:1: these nodes are not in the queue: n7']],
    ['Name=gpu Files=/dev/nvidia0\nName=shard Count=8', ['gres.conf:2: the nodes also need Gres=shard:COUNT']],
    ['AutoDetect=nvml\nNodeName=n2 Name=mps Count=100', []],
  ])('says of %j in gres.conf: %j', (gres, messages) => {
    const farm = farmWith('batch: slurm');
    const own = new Map(Object.entries({ 'gres.conf': gres, 'slurm.conf': 'NodeName=n2 Gres=mps:100' }));
    expect(slurmConfiguration(farm, farm.nodes, known, own).silentlyUnheeded).toEqual(
      messages.map((message) => expect.stringContaining(message)),
    );
  });

  it.each([
    ['PartitionName=p MaxTime=5', ['slurm.conf:1: no job can run in this partition']],
    ['PartitionName=gpu MaxTime=5\nPartitionName=p Nodes=""', []],
    ['PartitionName=DEFAULT Nodes=n2\nPartitionName=p', []],
  ])('says of %j in slurm.conf: %j', (text, messages) => {
    const farm = farmWith('batch: slurm');
    expect(slurmConfiguration(farm, farm.nodes, known, new Map([['slurm.conf', text]])).silentlyUnheeded).toEqual(
      messages.map((message) => expect.stringContaining(message)),
    );
  });

  it('names the lines that still have a renamed or removed node', () => {
    using farm = mkdtempDisposableSync(join(tmpdir(), 'farm-lost-'));
    const conf = join(farm.path, 'batch/conf');
    mkdirSync(conf, { recursive: true });
    writeFileSync(join(conf, 'slurm.conf'), 'PartitionName=p Nodes=n[1-3]\nNodeName=n3 Weight=5\n');
    writeFileSync(join(conf, 'gres.conf'), 'NodeName=n2 Name=gpu File=/dev/nvidia0\n');
    expect(lostNodeWarnings(farm.path, new Set(['n1', 'n2'])).map(({ message }) => message)).toEqual([
      'batch/conf/slurm.conf:1 still names n[1-2]',
      'batch/conf/gres.conf:1 still names n2',
    ]);
  });

  it('passes files on without the marks, line ends and spaces of other editors', () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), 'farm-conf-'));
    writeFileSync(join(directory.path, 'gres.conf'), '\ufeffName=gpu\u00a0File=/dev/nvidia0\r\n');
    writeFileSync(join(directory.path, 'prolog.sh'), '\ufeff#!/bin/sh\r\necho "a\u00a0b"\r\n');
    expect([...readOwnFiles(directory.path).values()]).toEqual([
      'Name=gpu File=/dev/nvidia0\n',
      '#!/bin/sh\necho "a\u00a0b"\n',
    ]);
  });

  it('enables power saving if set in farm.yaml', () => {
    expect(linesOf(/^SuspendTime=/, '', { batch: 'batch: { queue: slurm, sleep_after: 30m }' })).toEqual([
      'SuspendTime=1800',
    ]);
  });

  it('keeps a login node awake, out of every partition, and with the cores that its last jobs run on', () => {
    const asked = { batch: 'batch: { queue: slurm, sleep_after: 30m }', profileOfN2: 'login' };
    const own = 'SuspendExcNodes=n3\nNodeSet=s Nodes=ALL\nPartitionName=p Nodes=all';
    expect(linesOf(/^(SuspendExc|NodeName=n2|NodeSet|Partition)/, own, asked)).toEqual([
      'SuspendExcNodes=n3,n2',
      'NodeName=n2 NodeAddr=10.11.0.12 Sockets=1 CoresPerSocket=2 ThreadsPerCore=1 RealMemory=4000 MemSpecLimit=592',
      'NodeSet=s Nodes=n[1,3]',
      'PartitionName=all Nodes=n[1,3] Default=YES',
      'PartitionName=gpu Nodes=n1',
      'PartitionName=p Nodes=n[1,3]',
    ]);
    expect(() => linesOf(/./, 'PartitionName=p Nodes=n[1-2]', asked)).toThrow('login nodes take no jobs: n2');
  });
});

describe("Slurm's messages", () => {
  const own = `PartitionName=short Nodes=n1 State=UP MaxTime=5
    PartitionName=long Nodes=n1 MaxTime=forever AllowGroups=staff,guests
    SlurmctldLogFile=/var/log/slurmctld.log
    SuspendTime=600
    PartitionName=p AllowAccounts=ALL QOS=fast`;
  const lines = confLines(new Map([['slurm.conf', own]]), 'slurm.conf');

  it.each([
    ['scontrol: error: Bad value "forever" for MaxTime', 'slurm.conf:2'],
    ['slurmctld: fatal: _build_single_partitionline_info: duplicate entry for partition p', 'slurm.conf:5'],
    ['slurmctld: fatal: Unable to bind listen port (6817): Address already in use', undefined],
  ])('%s is about %s', (message, place) => {
    expect(blame(lines, message)?.line.place).toBe(place);
  });

  it('name the lines without effect, but none for the errors of a working queue', () => {
    const errorLines = [
      'slurmctld: error: Could not open node state file /var/lib/slurm/slurmctld/node_state: No such file or directory',
      'slurmctld: error: Nodes n1 not responding',
      'slurmctld: error: _get_group_members: Could not find configured group guests',
      'slurmctld: error: power_save module disabled, NULL SuspendProgram',
    ];
    expect(unheededLines(lines, errorLines)).toEqual([
      'batch/conf/slurm.conf:2: slurmctld says: Could not find configured group guests',
      expect.stringContaining('slurm.conf:3: /var/log/slurmctld.log is lost'),
      'batch/conf/slurm.conf:4: nodes sleep only with `sleep_after` in farm.yaml',
      expect.stringContaining('slurm.conf:5: QOS needs an accounting database'),
    ]);
  });
});

describe('`batch` in farm.yaml', () => {
  it.each([
    ['batch: pbs', 'expected slurm'],
    ['batch: true', 'expected slurm'],
    ['batch: { queue: slurm, sleep_after: infinite }', 'expected a time from 1s to 365d'],
    ['batch: { queue: slurm, giveway: true }', 'give_way'],
  ])('refuses %s', (text, error) => {
    expect(() => farmWith(text)).toThrow(error);
  });

  it('gives nodes the queue’s key and units only when set', () => {
    const paths = (batch: string) =>
      trialOverlay(farmWith(batch), '/nonexistent', builtinOverlays).files.map(({ path }) => path);
    const ofQueue = (path: string): boolean =>
      /^etc\/.*(munge|slurm|batch|resumable|needed-mounts|join-queue)/.test(path);
    expect(paths('').filter(ofQueue)).toEqual([]);
    expect(paths('batch: slurm')).toEqual(
      expect.arrayContaining(['etc/farm/munge.key', 'etc/systemd/system/slurmd.service.d/farm.conf$$HOST=n3$$']),
    );
  });

  it('runs the queue as a separate service', () => {
    const start = (batch: string) =>
      /^ExecStart=.*/m.exec(serviceText(farmWith(batch), { program: ['farm'], user: undefined }))?.[0];
    expect([start(''), start('batch: slurm')]).toEqual([
      'ExecStart=farm -C /nonexistent serve',
      'ExecStart=farm -C /nonexistent serve --no-batch',
    ]);
  });
});

it("Slurm is added to package recipes, in the recipe's version, but not to busybox recipes", () => {
  const recipe = { ...loadRecipe('debian-13'), packages: ['slurmd=24.11.5-4'] };
  expect(withSlurm(recipe).packages).toEqual([
    'slurmd=24.11.5-4',
    'munge',
    'slurm-client',
    'slurmctld',
    'libpam-slurm-adopt',
  ]);
  expect(withSlurm(loadRecipe('minimal'))).toEqual(loadRecipe('minimal'));
});

it('a user whose name or id conflicts with a server account is reported', () => {
  const passwd = [
    { name: 'admin', id: 1000 },
    { name: 'bob', id: 1001 },
  ];
  expect(accountClashes(farmWith(''), passwd)).toEqual([
    'ann has uid 1000 on nodes, but the server has admin with uid 1000',
  ]);
});

it.each([
  [
    'two sockets of two cores with two threads',
    ['0 0', '0 1', '1 0', '1 1', '0 0', '0 1', '1 0', '1 1'],
    { sockets: 2, cores: 2, threads: 2 },
  ],
  ['one core with two threads and two with one', ['0 0', '0 0', '0 4', '0 5'], { sockets: 1, cores: 3, threads: 1 }],
])('an agent counts %s', (_, places, counts) => {
  const cpuinfo = places.map((place, index) => {
    const [socket, core] = place.split(' ');
    return `processor\t: ${index}\nvendor_id\t: GenuineIntel\nphysical id\t: ${socket}\ncore id\t\t: ${core}\nflags\t\t: fpu avx avx512fp16\n\n`;
  });
  expect(hardwareOf(cpuinfo.join(''), 2 ** 30)).toEqual({ ...counts, memoryMiB: 1024, features: ['intel', 'avx'] });
});

it("the doctor names Slurm's ports if the farm has both a queue and a firewall", () => {
  expect(batchFirewallFindings(farmWith('batch: slurm'), ['policy drop'])[0]?.hint).toContain(
    '6817/tcp 60001-63000/tcp, and add SrunPortRange',
  );
  expect(batchFirewallFindings(farmWith('batch: slurm'), [])).toEqual([]);
  expect(batchFirewallFindings(farmWith(''), ['policy drop'])).toEqual([]);
});

it("outside a lab, the doctor does not ask the lab's slurmctld", async () => {
  const [first] = await batchFindings(farmWith('batch: slurm'), [], 0, true);
  expect(first?.message).toContain('slurmctld was not checked');
});

it.each([
  [[], 'has no effect'],
  [['etc/pam.d/sshd'], 'no user can ssh'],
  [['usr/lib/pam.d/sshd', 'usr/lib64/security/pam_slurm_adopt.so'], undefined],
])('with `ssh_needs_job`, the doctor says of an image with %j: %s', async (paths, said) => {
  const root = await viewOf({ ...debian, ...Object.fromEntries(paths.map((path) => [path, ''])) });
  expect(sshRuleFinding('compute', root)?.message).toEqual(said && expect.stringContaining(said));
});

it('tells a node which mounts its jobs need', () => {
  const mounts = ['nofail', 'noauto', 'x-systemd.automount'].map(
    (option) => `/${option}: { from: "nas:/a", options: ${option} }`,
  );
  const keys = `mounts: { ${mounts.join(', ')} }, disks: { a: { device: /dev/sda, scratch: /fast } }`;
  const farm = parseFarm(`${rackYaml('', keys)}batch: slurm\n`, '/nonexistent');
  const lists = trialOverlay(farm, '/nonexistent', builtinOverlays).files.flatMap(({ path, body }) =>
    path.startsWith('etc/farm/needed-mounts') && body.kind === 'bytes' ? body.bytes.toString() : [],
  );
  expect(lists).toEqual(['/home network\n/nofail network\n/fast disk\n', '/home network\n']);
});
