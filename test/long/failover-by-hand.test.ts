// A standby takes over from under a PC that has really booted. The servers run in namespaces. Needs root.
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Server, Switch } from '../interop/features/standby/standby-machines.ts';
import { kernelArgs, makeFarm } from '../support/farm-under-test.ts';
import { type EmulatedPc, netbootArguments, until } from './failover/emulated-pc.ts';
import { farmOn, nodeStatus, StandbyRoom, shellReady } from './failover/standby-room.ts';

const config = `name: lab
nfs: { processes: 1 }
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
profiles:
  default: { console_login: true, kernel_args: ${JSON.stringify(kernelArgs.split(' '))}, shared: [{ path: /home, squash: none }] }
nodes:
  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }
`;

const serve = 'farm -C /srv/lab serve';

describe('a standby and a booted PC', { timeout: 900_000 }, () => {
  let room: StandbyRoom;
  let network: Switch;
  let one: Server;
  let two: Server;
  let pc: EmulatedPc;

  const isUp = async (server: Server) => (await nodeStatus(server, 'n1')).stage === 'up';

  beforeAll(async () => {
    room = new StandbyRoom(makeFarm('failover-by-hand'));
    ({ network, one, two } = room);
    await room.open(config, 'debian-13');
    pc = room.addPc(1, ['-m', '512', ...netbootArguments]);
  });

  afterAll(() => room.close());

  it('lose exactly what was written since the last sync, and the PC resets itself', async () => {
    await one.start(serve).prints('serve.ready');
    await farmOn(one, 'standby init two');
    pc.powerOn();
    await pc.prints(shellReady);
    await until('n1 is up', () => isUp(one));
    const inBoth = (script: string) => pc.run(`for at in /home /srv; do cd $at; ${script}; done; cd; sync`);
    await inBoth('for name in kept changed removed; do echo before >$name; done');
    await farmOn(one, 'standby sync');
    await inBoth('echo after >changed; rm removed; echo after >new');
    network.cutPower('one');
    const rebooted = pc.prints(/iPXE.*shell ready/s);
    await farmOn(two, 'standby take-over');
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
    await farmOn(active, `standby init ${to}`);
    pc.powerOn();
    await pc.prints(moment);
    network.cutPower(from);
    const booted = pc.prints(shellReady);
    await farmOn(standby, 'standby take-over');
    standby.startUnit('farm.service');
    await booted;
    await until('n1 is up', () => isUp(standby));
    expect(await pc.run('systemctl is-system-running --wait; cat /home/kept')).toBe('running\nbefore');
  });
});
