// A server without apt imports stand-ins for EL9 and EL8 with a kit, and serves them (docs/images/importing.md).
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { removeTree } from '../../src/base/files/remove-tree.ts';
import { type Lab, type LabOptions, startLab } from '../../src/lab/lab.ts';
import { hashPassword } from '../support/crypt.ts';
import { farm, kernelArgs, labOf, makeFarm, onConsole, programsOf, waitForNodes } from '../support/farm-under-test.ts';
import { setInFarm } from '../support/native-queue.ts';
import { secureBootArguments, secureBootVariables } from '../support/secure-boot.ts';
import { withMachine } from '../support/spare-machine.ts';
import { sitAt } from '../support/user-at-console.ts';
import { waitForText } from '../support/wait-for-text.ts';
import { farmOnServer, makeStandIn, standIns } from './other-roots/stand-ins.ts';

const nic = (number: number) => mac(`52:54:00:e1:00:0${number}`);
const kit = join(standIns, 'kit.tar');
const images = join(standIns, 'images');
const bootSeconds = 500;
const patience = { timeout: 240_000, interval: 2000 };

let directory: string;
let lab: Lab;

const on = (node: string, line: string): Promise<string> => onConsole(lab, node, line, 240);

function onServer(...words: readonly string[]): string {
  const { command, args } = farmOnServer(directory, ...words);
  return execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' });
}

/** Starts a farm with the imported images. `settings` are keys of farm.yaml, with dots between their parts. */
async function boot(image: string, settings: object, machines: LabOptions['machines']): Promise<void> {
  directory = farmWithImages(image);
  for (const each of machines) farm(directory, 'add-node', each.mac);
  for (const [key, value] of Object.entries(settings)) setInFarm(directory, key.split('.'), value);
  lab = await startLab({
    ...programsOf(directory),
    directory: join(directory, '.lab'),
    farmDirectory: directory,
    network: { interface: 'farm0', address: { address: ipv4('10.11.0.1'), prefix: 24 } },
    machines,
    serve: farmOnServer(directory, 'serve', '--log-format', 'json', '--kernel-args', kernelArgs),
  });
  const names = machines.map(({ name }) => name);
  await waitForNodes(directory, names, ({ stage, agent }) => stage === 'up' && agent !== undefined, bootSeconds);
  for (const name of names) await on(name, 'export SYSTEMD_PAGER=cat PAGER=cat SYSTEMD_COLORS=0');
}

function farmWithImages(image: string): string {
  const made = makeFarm(`${image}-test`);
  rmSync(join(made, 'images'));
  mkdirSync(images, { recursive: true });
  symlinkSync(images, join(made, 'images'));
  setInFarm(made, ['profiles', 'default', 'image'], image);
  return made;
}

const failedUnits = 'systemctl is-system-running --wait >/dev/null; systemctl --failed --no-legend --plain';
const absentPrograms = 'command -v node perl criu dpkg; ls -d /var/lib/dpkg 2>/dev/null; true';

describe('a server without apt', () => {
  beforeAll(() => {
    removeTree(images);
    makeStandIn('server');
    const made = makeFarm('kit-test');
    farm(made, 'image', 'kit', join(made, 'kit.tar.gz'));
    // Debian's shim would not trust the kernel of a real EL9.
    const repack =
      'mkdir kit; cd kit; tar -xf ../kit.tar.gz; rm loaders/shimx64.efi; tar -cf "$0" kit.json busybox loaders usr';
    execFileSync('sh', ['-ec', repack, kit], { cwd: made });
    directory = farmWithImages('el9');
  }, 1_800_000);

  it('names the import and its own package manager in hints', () => {
    expect(() => onServer('image', 'build')).toThrow(/needs apt.*\n.*farm image import NAME SOURCE --kit FILE/);
    expect(() => onServer('image', 'import', 'el9', standIns)).toThrow(/add --kit FILE/);
    expect(() => onServer('backup', '--to', join(directory, '../el9-backup'))).toThrow(/dnf install restic/);
  });

  it('imports EL9 with the kit', { timeout: 3_600_000 }, () => {
    const output = onServer('image', 'import', 'el9', makeStandIn('el9'), '--kit', kit);
    for (const row of [
      /^cluster +yes +with farm's own Node.js, Perl, CRIU$/m,
      /^migration +partly +self-contained jobs move/m,
      /^users +yes$/m,
      /^farm ssh +yes$/m,
      /^ssh between nodes +yes$/m,
      /^interfaces +yes +with NetworkManager$/m,
      /^time +yes +with farm's own SNTP client$/m,
      /^Slurm +yes +24.11$/m,
      /^Secure Boot +yes +with the root's GRUB and shim, signed by Microsoft's UEFI CAs of 2011 and 2023$/m,
    ])
      expect(output).toMatch(row);
  });

  it('imports EL8 with what the first image has', () => {
    const output = onServer('image', 'import', 'el8', makeStandIn('el8'));
    expect(output).toMatch(/^cluster +yes +with farm's own Node.js, Perl$/m);
    expect(output).toMatch(/^users +no +those of farm.yaml need systemd 249, and this is 247$/m);
    expect(output).toMatch(/^ +hint: farm image exec el8 -- dnf install -y munge slurm-slurmd /m);
  });

  it('packs set-id bits and owners with mksquashfs 4.4, as far as the kernel can unpack them', () => {
    const packed = join(images, 'el8/current/root.squashfs');
    expect(execFileSync('unsquashfs', ['-s', packed], { encoding: 'utf8' })).toContain('Compression gzip');
    const line = 'stat -c "%a %U %G" /usr/bin/passwd /usr/bin/chage';
    expect(onServer('image', 'exec', 'el8', '--discard', '--', 'sh', '-c', line)).toBe(
      '4755 root root\n2755 root shadow\n',
    );
  });
});

describe('two nodes with EL9', () => {
  const settings = {
    batch: 'slurm',
    node_logs: true,
    users: { ann: { uid: 2001, password: hashPassword('first word') } },
    'profiles.default.shared': ['/home'],
    'profiles.default.interfaces': {
      campus: { vlan: 42, range: '10.80.0.11-10.80.0.99/24', mtu: 1400 },
      boot: { routes: [{ to: '10.91.0.0/16', via: '10.11.0.1' }] },
      store: { nic: 'enp0s3', range: '10.78.0.11-10.78.0.99/24', routes: [{ to: '10.90.0.0/16', via: '10.78.0.1' }] },
      pair: { bond: 'active-backup', ports: ['enp0s4', 'enp0s5'], range: '10.79.0.11-10.79.0.99/24' },
    },
  };
  const machine = (id: number, first: number) =>
    ({
      name: `n${id}`,
      mac: nic(id),
      memoryMiB: 768,
      firmware: 'bios',
      otherMacs: [0, 1, 2].map((offset) => mac(`52:54:00:e1:01:0${first + offset}`)),
    }) as const;

  beforeAll(() => boot('el9', settings, [machine(1, 0), machine(2, 3)]));
  afterAll(() => lab?.down());

  it('join with the runtime, which users do not see', async () => {
    expect(await on('n1', absentPrograms)).toBe('');
    expect(await on('n1', 'readlink /proc/$(systemctl show -P MainPID farm-agent)/exe')).toBe(
      '/usr/lib/farm/runtime/bin/node',
    );
    await expect.poll(() => on('n1', 'mosctl isup 2'), patience).toMatch(/yes/);
    expect(await on('n1', failedUnits)).toBe('');
    expect(await on('n1', 'cat /proc/cmdline')).toContain(' psi=1 ');
  });

  it('get their VLAN, second NIC and bond from NetworkManager', async () => {
    expect(await on('n1', 'systemctl is-active farm-network || journalctl -o cat -u farm-network')).toBe('active');
    expect(await on('n1', 'cat /etc/resolv.conf')).toBe('search farm.lan');
    expect(await on('n1', "ip -c=never -4 -o address show scope global | awk '{ print $2, $4 }' | sort")).toBe(
      'campus 10.80.0.11/24\neth0 10.11.0.11/24\neth1 10.78.0.11/24\npair 10.79.0.11/24',
    );
    expect(await on('n1', '(cd /sys/class/net; echo */lower_*; cat campus/mtu)')).toBe(
      'campus/lower_eth0 pair/lower_eth2 pair/lower_eth3\n1400',
    );
    expect(await on('n1', 'ip -c=never route; ip -d link show campus; nmcli -t -f DEVICE,STATE device | cat')).toMatch(
      /10.90.0.0\/16 via 10.78.0.1 dev eth1.*10.91.0.0\/16 via 10.11.0.1 dev eth0.*802.1Q id 42 .*eth0:unmanaged/s,
    );
    expect(await on('n1', "bash -c 'head -c 4 </dev/tcp/n2-campus/22'; echo")).toBe('SSH-');
  });

  it('let a user log in, change her password, and go on to the other node', async () => {
    const ann = sitAt(lab, 'n1');
    ann.type('exec login ann');
    for (const [prompt, line] of [
      [/Password: $/, 'first word'],
      [/\$ $/, 'passwd && ssh -o BatchMode=yes n2 \'echo "$(id -un) on $(hostname) in $PWD"\'; exit'],
      [/Current password: $/, 'first word'],
      [/New password: $/, 'second word'],
      [/Retype new password: $/, 'second word'],
    ] as const) {
      await ann.sees(prompt);
      ann.type(line);
    }
    await ann.sees(/ann on n2 in \/home\/ann/).finally(() => ann.leave());
    await expect
      .poll(() => on('n2', "echo 'second word' | pamtester sshd ann authenticate acct_mgmt 2>&1; true"), patience)
      .toMatch(/successfully authenticated.*account management done/s);
  });

  it("run a user's Slurm job", async () => {
    const asAnn = (line: string) => on('n1', `runuser -u ann -- sh -c 'cd && ${line}' </dev/null 2>&1; true`);
    await expect.poll(() => asAnn('sinfo -h -N -p all -o %N:%T | xargs'), patience).toBe('n1:idle n2:idle');
    expect(await asAnn('srun -Q -N2 id -un')).toBe('ann\nann');
    expect(await asAnn('sbatch -Q --wait -w n2 -o said --wrap hostname')).toBe('');
    expect(readFileSync(join(directory, 'shared/home/ann/said'), 'utf8')).toBe('n2\n');
  });

  it('migrate a running process there and back, without losing output', async () => {
    const job = 'i=0; while [ ! -e /run/enough ]; do i=$((i+1)); echo $i; sleep 0.3; done';
    await on(
      'n1',
      `mosrun --self-contained -L sh -c '${job}' >/run/count & P=$!; until [ -s /run/count ]; do sleep 1; done`,
    );
    for (const [to, at] of [
      ['2', '2'],
      ['home', '0'],
    ]) {
      await on('n1', `migrate $P ${to}`);
      await expect.poll(() => on('n1', 'cat /hpc/jobs/$P/where'), patience).toBe(at);
    }
    const check = 'touch /run/enough; wait $P; echo status $?; seq $(wc -l </run/count) | cmp - /run/count';
    expect(await on('n1', check)).toMatch(/status 0$/);
    expect(
      await on('n1', "echo word | mosrun --self-contained -2 -z sh name -c 'read x; echo $x $0; exit 7'; echo $?"),
    ).toBe('word name\n7');
  });

  it('correct their clocks, and send their warnings', async () => {
    await on('n2', "date -s '-2 min'; systemctl restart farm-time; logger -p warning from-the-stand-in");
    await expect
      .poll(() => on('n2', 'journalctl -o cat -u farm-time | cat'), patience)
      .toMatch(/The clock was stepped by 1[12]\d\.\d s/);
    await expect.poll(() => farm(directory, 'log', '--messages', 'n2'), patience).toContain('from-the-stand-in');
  });
});

it("the root's own shim and GRUB start its kernel under Secure Boot", async () => {
  directory = farmWithImages('el9');
  farm(directory, 'add-node', nic(1));
  farm(directory, 'node', 'set', 'n1', 'loader=shim');
  const secure = await labOf(directory, { powerOn: false });
  onTestFinished(() => secure.down());
  const qemu = secureBootArguments(secureBootVariables(join(directory, 'variables')));
  await withMachine(secure, { name: 'n1', mac: nic(1), qemu }, async () => {
    const ends = /Secure Boot is enabled|Verification failed|bad shim signature/;
    const shown = await waitForText(secure.consoleLog('n1'), ends, AbortSignal.timeout(bootSeconds * 1000));
    expect(shown?.[0]).toBe('Secure Boot is enabled');
  });
});

describe('a node with EL8', () => {
  const settings = {
    // As its systemd does by default.
    'profiles.default.kernel_args': ['systemd.unified_cgroup_hierarchy=0'],
    'profiles.default.interfaces.campus': {
      vlan: 42,
      range: '10.80.0.11-10.80.0.99/24',
      mtu: 1400,
      routes: [{ to: '10.90.0.0/16', via: '10.80.0.1' }],
    },
  };
  beforeAll(() => boot('el8', settings, [{ name: 'n1', mac: nic(1), memoryMiB: 768, firmware: 'bios' }]));
  afterAll(() => lab?.down());

  it('joins with the runtime, and says why it takes no jobs', async () => {
    expect(await on('n1', absentPrograms)).toBe('');
    expect(await on('n1', failedUnits)).toBe('');
    expect(await on('n1', 'cat /proc/cmdline')).toContain(' psi=1 selinux=0 ');
    expect(await on('n1', 'mosrun true 2>&1; true')).toMatch(/this node has no cgroup2|older than Linux/);
    expect(farm(directory, 'status')).toMatch(/^n1 .* up /m);
  });

  it("has its VLAN, farm's settings for sshd, and the server's time", async () => {
    expect(await on('n1', 'ip -c=never -4 address show dev campus; ip -c=never route')).toMatch(
      /mtu 1400 .*state UP.*10.80.0.11\/24.*10.90.0.0\/16 via 10.80.0.1 /s,
    );
    expect(await on('n1', 'sshd -T | grep ^hostbasedauthentication')).toBe('hostbasedauthentication yes');
    expect(await on('n1', 'chronyc -n sources')).toContain('10.11.0.1');
  });
});
