// A lesson in a farm whose /home the kernel's nfsd serves. The server is in QEMU too, since the host may lack nfsd. Its
// two nodes boot from the network, once, and a pupil stays logged in at the console of each.

import { copyFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { NodeStatus } from '../../src/nodes/machines/status-response.ts';
import { hashPassword } from '../support/crypt.ts';
import { kernelArgs } from '../support/farm-under-test.ts';
import { EmulatedPc, netbootArguments, nicArguments, until } from './failover/emulated-pc.ts';
import { Room } from './failover/room.ts';
import { debianImage, nfsdRoot } from './failover/server-disk.ts';

const macOf = (id: number): string => `52:54:00:00:01:0${id}`;
const passwordOf = (user: string): string => `secret-${user}`;
const farmYaml = `name: lab
nfsd: [/home]
nfs: { processes: 1 }
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
profiles:
  default:
    image: debian-13
    kernel_args: ${JSON.stringify([...kernelArgs.split(' '), 'quiet'])}
    shared: [/home]
    openmosix: { adopt: users }
groups:
  class-7a: { gid: 70000, class: 7a }
users:
  ann: { uid: 1001, class: 7a, password: "${hashPassword(passwordOf('ann'))}" }
  bob: { uid: 1002, class: 7a, password: "${hashPassword(passwordOf('bob'))}" }
  tom: { uid: 1003, teaches: [7a] }
nodes:
  n1: { id: 1, mac: "${macOf(1)}", ip: 10.11.0.11 }
  n2: { id: 2, mac: "${macOf(2)}", ip: 10.11.0.12 }
`;
const farm = 'farm -C /srv/lab';
const homes = '/srv/lab/shared/home';
const classNotes = '/home/classes/class-7a/notes';
const bootTimeoutMs = 1_800_000;

const room = new Room('netboot-nfsd');
const server = room.one;

/** A diskless PC, and the pupil who uses it. */
class Seat extends EmulatedPc {
  readonly node: string;
  readonly user: string;

  constructor(id: number, user: string) {
    const node = `n${id}`;
    const args = ['-m', '768', ...netbootArguments, ...nicArguments(node, macOf(id))];
    super(room.space, join(room.directory, `${node}.log`), args);
    this.node = node;
    this.user = user;
  }

  async boot(): Promise<void> {
    room.addTap(this.node, 'nodes');
    this.powerOn();
    await until(`${this.node} asks for a login`, () => this.output.includes(`${this.node} login: `), bootTimeoutMs);
  }

  /** Leaves a shell without prompt and echo, whose new files the class can write. */
  async logIn(): Promise<void> {
    const prompt = `${this.user}@${this.node}`;
    await this.answer(this.user, /Password: /);
    expect(await this.answer(passwordOf(this.user), new RegExp(`${prompt}|Login \\w+`))).toBe(prompt);
    await this.answer("stty -echo; umask 002; PS1= exec sh -c 'echo plain-$0; exec sh' shell", /plain-shell/);
  }

  async isLocked(file: string): Promise<boolean> {
    const status = await this.run(`flock -n -E 77 ${file} true; echo $?`);
    expect(['0', '77']).toContain(status);
    return status === '77';
  }

  private async answer(line: string, next: RegExp): Promise<string> {
    const printed = this.prints(next);
    this.type(line);
    return (await printed)[0];
  }
}

const ann = new Seat(1, 'ann');
const bob = new Seat(2, 'bob');
const seats = [ann, bob];

/** Prints `n2` if ann's program runs there, and otherwise why it does not. */
const homeworkPlace = 'if [ "$(cat /hpc/jobs/$P/where)" = 2 ]; then echo n2; else why $P; fi';

/** Waits for a line of that program's output, and returns it with any further ones. */
function homeworkLine(number: number): Promise<string> {
  return ann.run(`until [ $(wc -l <said) -ge ${number} ]; do sleep 2; done; tail -n +${number} said`);
}

/** Adds the program that migrates, and lets a login take longer than a minute. */
function addOverlays(top: string): void {
  const overlay = join(top, 'srv/lab/overlays/root');
  for (const directory of ['etc', 'opt']) mkdirSync(join(overlay, directory), { recursive: true });
  copyFileSync(join(import.meta.dirname, 'netboot-nfsd/homework.pl'), join(overlay, 'opt/homework.pl'));
  const settings = readFileSync(join(debianImage, 'root/etc/login.defs'), 'utf8');
  writeFileSync(join(overlay, 'etc/login.defs'), settings.replace(/^LOGIN_TIMEOUT.*/m, 'LOGIN_TIMEOUT 900'));
}

describe('two nodes that boot from a server with nfsd', { timeout: bootTimeoutMs }, () => {
  let isBroken = false;

  beforeAll(async () => {
    const masked = ['nfs-server.service', 'rpc-statd.service'];
    room.start([server], { root: nfsdRoot(), farmYaml, images: ['debian-13'], masked, addFiles: addOverlays });
    await until('the server has booted', () => server.succeeds('true'));
    await server.ssh(`ip address add 10.11.0.1/24 dev eth1 && cd /etc/systemd/system &&
      cp -r farm.service.d farm-nfsd.service.d && rm ../system-generators/rpc-pipefs-generator`);
    await Promise.all([server.prints(/homes\.made/), server.ssh(`${farm} unit --install`)]);
  }, bootTimeoutMs);

  beforeEach(({ skip, onTestFailed }) => {
    skip(isBroken, 'an earlier step has failed');
    onTestFailed(() => {
      isBroken = true;
    });
  });

  afterAll(() => room.close());

  it("take their root from farm's server and /home from nfsd, and let pupils log in", async () => {
    await Promise.all(seats.map((seat) => seat.boot().then(() => seat.logIn())));
    for (const seat of seats) {
      expect(await seat.run('findmnt -nro SOURCE,OPTIONS /')).toMatch(/^10\.11\.0\.1:\/debian-13\/.*vers=3,/);
      expect(await seat.run('findmnt -nro SOURCE,OPTIONS /home')).toMatch(/^10\.11\.0\.1:\/home .*vers=4\.2,/);
      expect(await seat.run('hostname >diary; sync diary; pwd')).toBe(`/home/${seat.user}`);
    }
    const diaries = await server.ssh(`cd ${homes}; stat -c %u ann/diary bob/diary; cat ann/diary bob/diary`);
    expect(diaries).toBe('1001\n1002\nn1\nn2\n');
    expect(await bob.run('cat /home/ann/diary')).toContain('Permission denied');
  });

  it('refuse a lock that the other node holds, and pass it on with what was written under it', async () => {
    expect(await ann.run(`exec 9>>${classNotes}; flock 9 && echo held`)).toBe('held');
    expect(await bob.isLocked(classNotes)).toBe(true);
    await bob.run(`flock ${classNotes} cat ${classNotes} >seen & waiter=$!`);
    await ann.run('echo from ann >&9; exec 9>&-');
    expect(await bob.run('wait $waiter; cat seen')).toBe('from ann');
    expect(await ann.isLocked(classNotes)).toBe(false);
  });

  it("show a teacher's handout, whose answers are collected", async () => {
    await server.ssh(`cd ${homes}/tom && mkdir sums && echo task >sums/sheet && chown -R 1003 sums &&
      ${farm} user hand-out tom 7a sums`);
    const sheet = 'Handouts/tom/sums/sheet';
    for (const seat of seats) expect(await seat.run(`cat ${sheet} && echo ${seat.user} >>${sheet}`)).toBe('task');
    await server.ssh(`${farm} user collect tom 7a sums`);
    const collected = await server.ssh(`cd ${homes}/tom/Collected/class-7a/sums; cat *ann*/sheet *bob*/sheet`);
    expect(collected).toBe('task\nann\ntask\nbob\n');
  });

  it('migrate a program, which keeps its lock, reads its input directly and saves its result', async () => {
    await ann.run('head -c 2000000 /dev/urandom >input; until mosctl isup 2 2>&1 | grep -q yes; do sleep 5; done');
    await ann.run(`: >said; mosrun -L perl /opt/homework.pl ${classNotes} >>said 2>&1 & P=$!`);
    expect(await homeworkLine(1)).toBe('begun');
    expect(await ann.run(`migrate $P n2; ${homeworkPlace}`)).toBe('n2');
    await ann.run('touch copy');
    expect([await homeworkLine(2), await ann.run(homeworkPlace)]).toEqual(['read directly', 'n2']);
    expect(await bob.isLocked(classNotes)).toBe(true);
    expect(await server.ssh(`cd ${homes}/ann; cmp input results/copy && stat -c %u results/*`)).toBe('1001\n');
  });

  it('let that program map its input, and free its lock when it ends', async () => {
    expect(await ann.run(`${homeworkPlace}; touch map`)).toBe('n2');
    expect(await homeworkLine(3)).toBe('mapped');
    expect(await ann.run('touch end; wait $P; echo status $?')).toBe('status 3');
    expect(await bob.isLocked(classNotes)).toBe(false);
  });

  it('are up, and have no failed unit', async () => {
    const { nodes } = JSON.parse(await server.ssh(`${farm} status --json || true`));
    expect(nodes.map(({ stage }: NodeStatus) => stage)).toEqual(['up', 'up']);
    for (const seat of seats) expect(await seat.run('systemctl --failed --no-legend --plain | cat')).toBe('');
  });

  it('pass on the lock of a PC that is switched off', async () => {
    expect(await ann.run(`exec 9>>${classNotes}; flock 9 && echo held`)).toBe('held');
    await ann.cutPower();
    expect(await bob.run(`flock ${classNotes} cat ${classNotes}`)).toBe('from ann');
  });
});
