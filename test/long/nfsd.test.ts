// Switches /home to the kernel's nfsd and back, with the server and two nodes in QEMU. An emulated server takes many
// minutes to boot a PC, or to back up an image. So the farm's image is nearly empty, and the nodes have Debian on a disk
// and take only their fstab and accounts from their NFS root.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { makeFarm } from '../support/farm-under-test.ts';
import { Guest } from '../support/guest.ts';
import { makeSmallImage } from '../support/small-farm.ts';
import { until } from './failover/emulated-pc.ts';
import { Room } from './failover/room.ts';
import { debianImage, nfsdRoot } from './failover/server-disk.ts';

const macOf = (id: number): string => `52:54:00:00:01:0${id}`;
const nodeLine = (id: number, rest = ''): string =>
  `n${id}: { id: ${id}, mac: "${macOf(id)}", ip: 10.11.0.1${id}${rest} }`;
const farmYaml = `name: lab
nfs: { processes: 1 }
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
profiles:
  default: { image: debian-13, shared: [/home] }
  bare: { inherit: default, shared: [] }
groups:
  class-7a: { gid: 70000, class: 7a }
nodes:
  ${nodeLine(1)}
  ${nodeLine(2, ', profile: bare')}
users:
  ann: { uid: 1001, class: 7a }
  tom: { uid: 1002, teaches: [7a] }
`;
const version = '0123456789ab';
const ownExport = '/srv/own 10.11.0.0/24(ro,no_subtree_check)\n';
const farm = 'farm -C /srv/lab';
const homes = '/srv/lab/shared/home';
const commandSeconds = 600;
const mountByHand = 'mount -o vers=4.2,port=2050,retry=0 10.11.0.1';

const room = new Room('nfsd');
const server = room.one;

class Pc {
  private readonly id: number;
  private guest: Promise<Guest> | undefined;

  constructor(id: number) {
    this.id = id;
  }

  /** Runs a command as root, and returns its output. The first one switches the PC on. */
  async run(command: string): Promise<string> {
    this.guest ??= this.powerOn();
    return (await this.guest).run(command, commandSeconds);
  }

  private async powerOn(): Promise<Guest> {
    const name = `n${this.id}`;
    const scratch = join(room.directory, name);
    mkdirSync(scratch);
    room.addTap(name, 'nodes');
    const network = { space: room.space, tap: name, mac: macOf(this.id), address: `10.11.0.1${this.id}/24` };
    const guest = await Guest.start({ image: debianImage, scratch, bootSeconds: commandSeconds, ...network });
    const services = 'mkdir -p /run/rpcbind && rpcbind && rpc.statd --no-notify';
    await guest.run(`dmesg -n 1; hostname ${name}; : >/etc/resolv.conf; ${services}`, commandSeconds);
    return guest;
  }

  /** Does what a boot does for /home. */
  async mountHome(): Promise<void> {
    const options = 'vers=3,proto=tcp,mountproto=tcp,port=2049,mountport=2049,nolock';
    await this.run(`mount -o ${options} 10.11.0.1:/debian-13/${version} /mnt &&
      cp -r /mnt/etc/fstab /mnt/etc/userdb /etc && umount /mnt && mount /home`);
  }

  /** Logs ann in, and runs a command in her home. */
  asAnn(command: string): Promise<string> {
    return this.run(`su --login ann --command '${command}' </dev/null`);
  }

  /** Runs `during` while a program of ann has `file` open and locked. It then appends `line` to the file. */
  async holding(file: string, line: string, during: () => Promise<void>): Promise<void> {
    const holder = `exec 9>>${file} && flock 9 && echo held && read go </tmp/go && echo ${line} >&9`;
    await this.run(`rm -f /tmp/go /tmp/said; mkfifo -m 666 /tmp/go /tmp/said;
      su --login ann --command '${holder}' </dev/null >/tmp/said 2>&1 & holder=$!; exec 7</tmp/said`);
    expect(await this.run('read said <&7; echo $said')).toBe('held');
    await during();
    expect(await this.run('echo >/tmp/go; cat <&7; wait $holder')).toBe('');
  }

  async isLocked(file: string): Promise<boolean> {
    const status = await this.asAnn(`flock -n -E 77 ${file} true; echo $?`);
    expect(['0', '77']).toContain(status);
    return status === '77';
  }
}

const n1 = new Pc(1);
const n2 = new Pc(2);

/** Returns the output of a command on the server, and its exit status. */
function outcome(command: string): Promise<string> {
  return server.ssh(`${command} 2>&1; echo status $?`);
}

async function edit(command: string, event: RegExp): Promise<void> {
  await Promise.all([server.prints(event), server.ssh(`cd /srv/lab; ${command}`)]);
}

/** ann logs in on n1 and adds the last line of `diary` under a lock. A backup then has all lines. */
async function expectWorkingHome(nfsVersion: string, diary: readonly string[]): Promise<void> {
  await n1.mountHome();
  expect(await n1.asAnn('pwd; findmnt -nro OPTIONS /home')).toMatch(new RegExp(`^/home/ann\n.*vers=${nfsVersion},`));
  await n1.holding('diary', diary.at(-1) ?? '', async () => expect(await n1.isLocked('diary')).toBe(true));
  expect(await n1.isLocked('diary')).toBe(false);
  expect(await n1.asAnn('cat diary')).toBe(diary.join('\n'));
  await server.ssh(`echo secret >/srv/password; ${farm} backup --to /srv/backup --password-file /srv/password`);
  const restic = 'restic --no-cache --no-lock -r /srv/backup -p /srv/password';
  const stored = await server.ssh(`${restic} dump latest /shared/home/ann/diary --tag farm-files`);
  expect(stored).toBe(`${diary.join('\n')}\n`);
}

describe('/home on a server under systemd', { timeout: 1_800_000 }, () => {
  let isBroken = false;

  beforeAll(async () => {
    makeFarm('nfsd-images');
    room.start([server], {
      root: nfsdRoot(),
      farmYaml,
      images: [],
      masked: ['nfs-server.service', 'rpc-statd.service'],
      addFiles: (top) => makeSmallImage(join(top, 'srv/lab'), version, ['home']),
    });
    await Promise.all([until('the server has booted', () => server.succeeds('true')), n1.run('true')]);
    // The administrator's own nfsd is set up as docs/nodes/storage.md says.
    await server.ssh(`ip address add 10.11.0.1/24 dev eth1 && cd /etc/systemd &&
      cp -r system/farm.service.d system/farm-nfsd.service.d && rm system-generators/rpc-pipefs-generator &&
      mkdir /srv/own && printf '${ownExport}' >/etc/exports && printf '[nfsd]\\nhost=10.11.0.2\\nvers3=n\\n' >>/etc/nfs.conf`);
  });

  beforeEach(({ skip, onTestFailed }) => {
    skip(isBroken, 'an earlier step has failed');
    onTestFailed(() => {
      isBroken = true;
    });
  });

  afterAll(() => room.close());

  it("is served by farm's own server at first", async () => {
    await Promise.all([server.prints(/homes\.made/), server.ssh(`${farm} unit --install`)]);
    await expectWorkingHome('3', ['farm']);
  });

  it('stays with it when farm.yaml is edited', async () => {
    await edit("sed -i '1a nfsd: [/home]' farm.yaml", /config\.rejected.*changes its server/);
    expect(await n1.asAnn('touch new && echo written')).toBe('written');
  });

  it("is not switched while the administrator's nfsd runs, or a node", async () => {
    await server.ssh('systemctl unmask nfs-server && systemctl start nfs-server');
    expect(await outcome(`${farm} unit --install`)).toMatch(/one nfsd, and this one is in use.*status 2/s);
    expect(await server.ssh('exportfs; cat /proc/fs/nfsd/portlist')).toMatch(/\/srv\/own.*tcp 2049/s);
    await server.ssh('systemctl stop nfs-server && systemctl mask nfs-server');
    expect(await outcome(`${farm} unit --install`)).toMatch(/n1 is running, and loses \/home.*status 2/s);
  });

  it('is refused to a node with the old mount after a forced switch', async () => {
    await server.ssh(`${farm} unit --install --force`);
    expect(await n1.run('touch /home/ann/late; umount -l /home')).toContain('Stale file handle');
    let findings = '';
    // Just after its start, the emulated server can miss doctor's timeout.
    await until('the server answers doctor', async () => {
      findings = await outcome(`${farm} doctor`);
      return !findings.includes('farm serve runs, but does not answer');
    });
    expect(findings).toContain('n1: /home has changed its server');
    expect(findings).toContain('nfsd serves /home on port 2050');
  });

  it('is served by nfsd', async () => {
    await expectWorkingHome('4.2', ['farm', 'nfsd']);
  });

  it("is exported only to its nodes, with root squashed, and without the machine's own exports", async () => {
    expect(await n1.run('! cat /home/ann/diary')).toContain('Permission denied');
    expect(await n1.run(`! ${mountByHand}:/srv/own /mnt`)).toContain('No such file');
    expect(await n2.run(`! ${mountByHand}:/home /mnt`)).toMatch(/denied|No such file|not permitted/);
    expect(await server.ssh('cat /etc/exports /var/lib/nfs/etab')).toBe(ownExport);
    expect(await server.ssh('ss -Hltn sport = :2050')).toMatch(/^LISTEN .* 10\.11\.0\.1:2050 .*\n$/);
  });

  it('gets new homes and nodes', async () => {
    await edit(`sed -i -e '$a\\  bob: { uid: 1003 }' -e 's/, profile: bare//' farm.yaml`, /homes\.made.*bob/);
    await until('n2 is admitted', () => /may mount \/home: 2/.test(server.output));
    await n2.mountHome();
    expect(await n2.run('stat -c %u /home/bob')).toBe('1003');
  });

  it('has class folders, and handouts that are collected while they are open', async () => {
    expect(await n1.asAnn('cd /home/classes/class-7a && echo ours >note && cat note')).toBe('ours');
    await server.ssh(`cd ${homes}/tom && mkdir sums && echo task >sums/sheet && chown -R 1002 sums &&
      ${farm} user hand-out tom 7a sums`);
    const sheet = 'Handouts/tom/sums/sheet';
    await n1.asAnn(`echo answer >>${sheet}`);
    await n1.holding(sheet, 'late', async () => void (await server.ssh(`${farm} user collect tom 7a sums`)));
    expect(await server.ssh(`find ${homes}/tom -path '*ann*' -name sheet -exec cat {} +`)).toBe('task\nanswer\n');
  });

  it('keeps a lock from another node, also through a restart of nfsd', async () => {
    await n1.holding('notes', 'kept', async () => {
      expect(await n2.isLocked('notes')).toBe(true);
      await server.ssh('systemctl restart farm-nfsd');
      expect(await n2.isLocked('notes')).toBe(true);
    });
    expect(await n2.isLocked('notes')).toBe(false);
    expect(await n2.asAnn('cat notes')).toBe('kept');
  });

  it("returns to farm's own server, and nfsd stops", async () => {
    for (const pc of [n1, n2]) await pc.run('umount /home');
    await server.ssh('systemctl stop farm && sed -i /^nfsd:/d /srv/lab/farm.yaml && systemctl start farm farm-nfsd');
    expect(await server.ssh('cat /proc/fs/nfsd/threads; ss -Hltn sport = :2050')).toBe('0\n');
    await expectWorkingHome('3', ['farm', 'nfsd', 'again']);
  });
});
