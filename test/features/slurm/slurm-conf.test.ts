// Tests the Slurm, image, node and systemd configuration generated from `batch`.

import { describe, expect, it } from 'vitest';
import { hardwareOf } from '../../../src/agent/machine/hardware.ts';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { accountClashes } from '../../../src/features/slurm/accounts.ts';
import { batchFirewallFindings } from '../../../src/features/slurm/doctor.ts';
import { withSlurm } from '../../../src/features/slurm/recipe.ts';
import { slurmFiles } from '../../../src/features/slurm/slurm-conf.ts';
import { loadRecipe } from '../../../src/image/recipe.ts';
import { trialOverlay } from '../../../src/overlays/farm-overlay.ts';
import { rackYaml } from '../../support/rack-yaml.ts';
import { serviceText } from '../../support/server-units.ts';

function farmWith(batch: string) {
  const text = `name: lab
${batch}
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
users: { ann: { uid: 1000 }, bob: { uid: 1001 } }
profiles: { default: {}, render: {} }
nodes:
  n1: { id: 1, mac: 52:54:00:00:00:01, ip: 10.11.0.11, tags: [gpu] }
  n2: { id: 2, mac: 52:54:00:00:00:02, ip: 10.11.0.12, profile: render, tags: [gpu] }
  n3: { id: 3, mac: 52:54:00:00:00:03, ip: 10.11.0.13 }
`;
  return parseFarm(text, '/nonexistent');
}

const known = new Map([
  ['52:54:00:00:00:01', { sockets: 2, cores: 4, threads: 2, memoryMiB: 16_000, features: ['intel', 'avx'] }],
  ['52:54:00:00:00:02', { sockets: 1, cores: 2, threads: 1, memoryMiB: 4000, features: [] }],
]);

function linesOf(batch: string, own: Readonly<Record<string, string>> = {}): readonly string[] {
  const farm = farmWith(batch);
  return (
    slurmFiles(farm, farm.nodes, known, new Map(Object.entries(own)))
      .get('slurm.conf')
      ?.split('\n') ?? []
  );
}

describe('slurm.conf', () => {
  it('has each node with its hardware, and a partition for each profile and tag', () => {
    expect(linesOf('batch: slurm').filter((line) => /^(NodeName|PartitionName|Suspend)/.test(line))).toEqual([
      'NodeName=n1 NodeAddr=10.11.0.11 Sockets=2 CoresPerSocket=4 ThreadsPerCore=2 RealMemory=16000 Features=default,gpu,intel,avx',
      'NodeName=n2 NodeAddr=10.11.0.12 Sockets=1 CoresPerSocket=2 ThreadsPerCore=1 RealMemory=4000 Features=render,gpu',
      'NodeName=n3 NodeAddr=10.11.0.13 Sockets=1 CoresPerSocket=1 ThreadsPerCore=1 RealMemory=1 Features=default',
      'PartitionName=all Nodes=n[1-3] DefMemPerCPU=1000 Default=YES',
      'PartitionName=gpu Nodes=n[1-2] DefMemPerCPU=1000',
      'PartitionName=render Nodes=n2 DefMemPerCPU=2000',
    ]);
  });

  it('lets the administrator’s file set keys, partitions and the default', () => {
    const lines = linesOf('batch: slurm', {
      'slurm.conf': 'killwait = 5\n# ReturnToService=0\nPartitionName=gpu Nodes=n1 Default=YES\n',
    });
    expect(lines.filter((line) => /^(KillWait|ReturnToService|PartitionName|Include)/.test(line))).toEqual([
      'ReturnToService=2',
      'PartitionName=all Nodes=n[1-3] DefMemPerCPU=1000',
      'PartitionName=render Nodes=n2 DefMemPerCPU=2000',
      'Include own-slurm.conf',
    ]);
  });

  it('makes slurmd count efficiency cores, even with custom SlurmdParameters', () => {
    expect(linesOf('batch: slurm')).toContain('SlurmdParameters=allow_ecores');
    const files = slurmFiles(
      farmWith('batch: slurm'),
      [],
      known,
      new Map([['slurm.conf', 'SlurmdParameters=l3cache_as_socket']]),
    );
    expect(files.get('own-slurm.conf')).toBe('SlurmdParameters=allow_ecores,l3cache_as_socket');
  });

  it.each([
    ['PartitionName=p Nodes=n[1,3-5]', 'slurm.conf:1: these nodes are not in the queue: n[4-5]'],
    ['partitionname=p \\\n nodes = "n1,n02"', 'slurm.conf:2: these nodes are not in the queue: n02'],
    ['Include sets.conf\nPartitionName=p Nodes=s', 'sets.conf:1: these nodes are not in the queue: n9'],
    ['NodeName=n1 Gres=gpu:1', 'farm already defines these nodes: n1'],
    ['PartitionName=p Nodes=n[3-1]', 'slurm.conf:1: n[3-1]'],
  ])('refuses %j', (text, error) => {
    expect(() => linesOf('batch: slurm', { 'slurm.conf': text, 'sets.conf': 'NodeSet=s Nodes=n9' })).toThrow(error);
  });

  it.each([
    'PartitionName=p Nodes=ALL MaxNodes=2 AllocNodes=login # Nodes=n9',
    'PartitionName=p Nodes=""',
    'NodeSet=unused Nodes=n9',
    'PartitionName=p Nodes=s,x2\nNodeSet=s Feature=gpu\nNodeName=x[1-2]',
  ])('accepts %j', (text) => {
    expect(linesOf('batch: slurm', { 'slurm.conf': text })).toContain('Include own-slurm.conf');
  });

  it('has the GPUs of gres.conf', () => {
    const gres = [
      'NodeName=n1 Name=gpu Type=rtx File=/dev/nvidia[0-1]',
      'NodeName=n1 Name=gpu Type=rtx File=/dev/nvidia2',
      'NodeName=n[2,9] Name=gpu File=/dev/dri/renderD128',
    ];
    const lines = linesOf('batch: slurm', { 'gres.conf': gres.join('\n') }).filter((line) => line.includes('Gres'));
    expect(lines.map((line) => line.replace(/ .* /, ' '))).toEqual([
      'GresTypes=gpu',
      'NodeName=n1 Gres=gpu:rtx:3',
      'NodeName=n2 Gres=gpu:1',
    ]);
  });

  it('enables power saving if set in farm.yaml', () => {
    expect(linesOf('batch: { queue: slurm, sleep_after: 30m }')).toContain('SuspendTime=1800');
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
  expect(withSlurm(recipe).packages).toEqual(['slurmd=24.11.5-4', 'munge', 'slurm-client', 'slurmctld']);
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
