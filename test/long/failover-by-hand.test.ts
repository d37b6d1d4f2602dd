// A standby takes over from under a PC that has really booted. The servers run in namespaces. Needs root.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readlinkSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { ip } from '../interop/namespaces.ts';
import { recentRestic, Server, Switch } from '../interop/standby-machines.ts';
import { kernelArgs, makeFarm, sharedImages } from '../support/farm-under-test.ts';
import { EmulatedPc, netbootArguments, nicArguments, until } from './failover/emulated-pc.ts';

const config = `name: lab
nfs: { processes: 1 }
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
profiles:
  default: { console_login: true, kernel_args: ${JSON.stringify(kernelArgs.split(' '))}, shared: [{ path: /home, squash: none }] }
nodes:
  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }
`;

const shellReady = /shell ready/;
const serve = 'farm -C /srv/lab serve';

describe('a standby and a booted PC', { timeout: 900_000 }, () => {
  let network: Switch;
  let one: Server;
  let two: Server;
  let pc: EmulatedPc;

  async function farm(server: Server, command: string): Promise<void> {
    expect(await server.run(`farm -C /srv/lab ${command}`)).toMatch(/status 0$/);
  }

  async function isUp(server: Server): Promise<boolean> {
    const [node] = JSON.parse((await server.run('farm -C /srv/lab status --json')).replace(/status \d$/, '')).nodes;
    return node.stage === 'up';
  }

  beforeAll(async () => {
    const scratch = makeFarm('failover-by-hand');
    network = new Switch({ one: '10.11.0.2', two: '10.11.0.3' });
    one = new Server(network, 'one', { nic: 'eth1', restic: recentRestic() });
    two = new Server(network, 'two', { nic: 'eno1', restic: recentRestic() });
    await Promise.all([one.boot('10.11.0.1', '10.11.0.2'), two.boot('10.11.0.3')]);
    for (const name of ['one', 'two']) network.forward(name);
    one.put('farm.yaml', config);
    one.put('state/key', `${'5a'.repeat(32)}\n`);
    one.put('overlays/root/root/.bash_profile', "stty -echo\ndmesg -n 1\nexport PS1=''\necho shell ready\nexec sh\n");
    const version = readlinkSync(join(sharedImages, 'debian-13/current'));
    mkdirSync(one.at('images/debian-13'), { recursive: true });
    execFileSync('cp', ['-a', join(sharedImages, 'debian-13', version), one.at('images/debian-13')]);
    symlinkSync(version, one.at('images/debian-13/current'));
    ip('-n', network.space, 'tuntap', 'add', 'dev', 'n1', 'mode', 'tap');
    ip('-n', network.space, 'link', 'set', 'n1', 'master', 'switch', 'up');
    const args = ['-m', '512', ...netbootArguments, ...nicArguments('n1', '52:54:00:00:01:01')];
    writeFileSync(join(scratch, 'n1.log'), '');
    pc = new EmulatedPc(network.space, join(scratch, 'n1.log'), args);
  });

  afterAll(async () => {
    await pc.cutPower();
    network.remove();
  });

  it('lose exactly what was written since the last sync, and the PC resets itself', async () => {
    await one.start(serve).prints('serve.ready');
    await farm(one, 'standby init two');
    pc.powerOn();
    await pc.prints(shellReady);
    await until('n1 is up', () => isUp(one));
    const inBoth = (script: string) => pc.run(`for at in /home /srv; do cd $at; ${script}; done; cd; sync`);
    await inBoth('for name in kept changed removed; do echo before >$name; done');
    await farm(one, 'standby sync');
    await inBoth('echo after >changed; rm removed; echo after >new');
    network.cutPower('one');
    const rebooted = pc.prints(/iPXE.*shell ready/s);
    await farm(two, 'standby take-over');
    two.startUnit('farm.service');
    await rebooted;
    await until('n1 is up again', () => isUp(two));
    const files = 'changed:before\nkept:before\nremoved:before';
    expect(await inBoth('grep . *')).toBe(`${files}\n${files}`);
  });

  it.each([
    ['loads its kernel', /kernel\.\.\./, 'two', 'one'],
    ['has begun to write to its root', /Welcome to|systemd\[1\]|starting its init/, 'one', 'two'],
  ] as const)('finish a boot if the server dies while the PC %s', async (_, moment, from, to) => {
    const [active, standby] = [from, to].map((name) => (name === 'one' ? one : two)) as [Server, Server];
    await pc.cutPower();
    await standby.boot(to === 'one' ? '10.11.0.2' : '10.11.0.3');
    network.forward(to);
    await farm(active, `standby init ${to}`);
    pc.powerOn();
    await pc.prints(moment);
    network.cutPower(from);
    const booted = pc.prints(shellReady);
    await farm(standby, 'standby take-over');
    standby.startUnit('farm.service');
    await booted;
    await until('n1 is up', () => isUp(standby));
    expect(await pc.run('systemctl is-system-running --wait; cat /home/kept')).toBe('running\nbefore');
  });
});
