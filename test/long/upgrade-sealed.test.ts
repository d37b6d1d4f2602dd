// Upgrades a sealed farm of 0.3.0, built from git, with classes, a standby and a moved program, by the changelog's steps.
// The PCs really boot; the servers run in namespaces. Needs root.

import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import type { Running, Server } from '../interop/features/standby/standby-machines.ts';
import { hashPassword } from '../support/crypt.ts';
import { kernelArgs, top } from '../support/farm-under-test.ts';
import { earlierNode, install, pack, releasedImages, releasedPackage } from '../support/released-package.ts';
import { type EmulatedPc, netbootArguments, until } from './failover/emulated-pc.ts';
import { farmOn, nodeStatus, StandbyRoom, shellReady } from './failover/standby-room.ts';

const released = '75124a71';
const scratch = join(top, '.farm', 'upgrade-sealed');
const program = join(scratch, 'prefix/bin/farm');

const config = `name: lab
sealed: true
nfs: { processes: 1 }
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
users:
  ann: { uid: 1001, password: "${hashPassword('secret-ann')}" }
profiles:
  default:
    image: debian-13
    console_login: true
    kernel_args: ${JSON.stringify(kernelArgs.split(' '))}
    shared: [/home]
    openmosix: { adopt: users }
nodes:
  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }
  n2: { id: 2, mac: "52:54:00:00:01:02", ip: 10.11.0.12 }
`;
const classList = (name: string): string =>
  `Student ID,Surname,Forename,Class\n511,Okafor,Nia,${name}\n512,Lund,Erik,${name}\n`;

const counter = /* perl */ `#!/usr/bin/perl
for (my $count = 1; !-e "/tmp/enough"; $count++) {
  open(my $file, ">>", "count") or die "open: $!";
  print $file "$count\\n";
  close $file or die "close: $!";
  select undef, undef, undef, 0.5;
}`;

describe('an upgrade of a sealed school', { timeout: 1_800_000 }, () => {
  let room: StandbyRoom;
  let serving: Running;
  let pcs: Record<'n1' | 'n2', EmulatedPc>;

  const counted = (server: Server): readonly number[] =>
    readFileSync(server.at('shared/home/ann/count'), 'utf8').trim().split('\n').map(Number);
  const asAnn = (line: string) =>
    pcs.n1.run(`cd /; echo secret-ann | setpriv --reuid nobody --regid nogroup --clear-groups su - ann -c '${line}'`);

  async function serve(node: string): Promise<void> {
    serving = room.one.start(`'${node}' '${program}' -C /srv/lab serve`);
    await serving.prints('serve.ready');
  }

  async function agentsHave(version: string): Promise<void> {
    for (const name of Object.keys(pcs))
      await until(`${name} takes jobs with ${version}`, async () => {
        const { agent } = await nodeStatus(room.one, name);
        return agent?.version === version && agent.takesJobs === true && agent.counts.alive === 1;
      });
  }

  async function countsAway(server: Server): Promise<void> {
    const before = counted(server).length;
    await until('the program has counted on', () => counted(server).length > before + 5);
    const where = await pcs.n1.run('cat /hpc/jobs/$P/where');
    const story = where === '2' ? '' : await pcs.n1.run('why $P; journalctl --no-pager -o cat -n 20 -u farm-agent');
    expect(where, story).toBe('2');
  }

  beforeAll(async () => {
    rmSync(scratch, { recursive: true, force: true });
    mkdirSync(scratch);
    install(scratch, releasedPackage(released));
    const images = releasedImages(released, program);
    room = new StandbyRoom(scratch);
    room.network.useProgram(program);
    await room.open(config, 'debian-13', images);
    room.one.put('overlays/root/opt/count.pl', counter);
    for (const name of ['7a', '8a']) room.one.put(`${name}.csv`, classList(name));
    const machine = ['-m', '512', ...netbootArguments];
    pcs = { n1: room.addPc(1, machine), n2: room.addPc(2, machine) };
  }, 1_800_000);

  afterAll(() => room?.close());

  it('begins with a class in its second year, a handout, a moved program and a standby', async () => {
    await serve(await earlierNode());
    await farmOn(room.one, 'user import /srv/lab/7a.csv');
    await farmOn(room.one, 'user import /srv/lab/8a.csv --new-year --yes');
    await farmOn(room.one, 'user teach ann 8a');
    for (const pc of Object.values(pcs)) pc.powerOn();
    await Promise.all([farmOn(room.one, 'standby init two'), pcs.n1.prints(shellReady), pcs.n2.prints(shellReady)]);
    await agentsHave('0.3.0');
    await asAnn('mkdir sums; echo 1+1 >sums/sheet; touch count; setsid -f perl /opt/count.pl >/tmp/said 2>&1');
    expect(await farmOn(room.one, 'user hand-out ann 8a sums')).toContain('2 of 2 pupils');
    // A released agent sends even a locked guest home if its trips are slow, as they are on a busy host.
    await pcs.n2.run('mosctl stay');
    await pcs.n1.run('until P=$(pgrep -u ann perl); do sleep 1; done; echo 1 >/hpc/jobs/$P/lock; migrate $P 2');
    await countsAway(room.one);
    await farmOn(room.one, 'standby sync');
  });

  it('keeps the tunnels, the login and the program under the new server', async () => {
    install(scratch, pack(top, scratch));
    serving.child.kill('SIGTERM');
    await serving.ended;
    const text = parseDocument(readFileSync(room.one.at('farm.yaml'), 'utf8'));
    text.setIn(['profiles', 'default', 'always_on'], true);
    text.set('trusted_nodes', 'n2');
    room.one.put('farm.yaml', String(text));
    await serve(process.execPath);
    await countsAway(room.one);
    expect(await farmOn(room.one, 'status')).toContain('Sealed.');
  });

  it('keeps the program away under new agents, which can move it again', async () => {
    for (const pc of Object.values(pcs))
      await pc.run('until grep -qs 10.11.0.12 /etc/farm/always-on; do sleep 2; done; systemctl restart farm-agent');
    await agentsHave('0.7.0');
    await countsAway(room.one);
    expect(await pcs.n1.run('migrate $P home && migrate $P 2 && why $P')).toContain('runs on node 2');
    await countsAway(room.one);
  });

  it("collects the old version's handout, and undoes its new year", async () => {
    expect(await farmOn(room.one, 'user collect ann 8a sums')).toContain('2 of 2 pupils');
    await farmOn(room.one, 'user undo-year');
    expect(await farmOn(room.one, 'user classes')).toMatch(/^7a +2 /m);
  });

  it('ends the program with the right result, and goes on with the standby', async () => {
    expect(await pcs.n1.run('touch /tmp/enough; while [ -e /proc/$P ]; do sleep 1; done; cat /tmp/said')).toBe('');
    const counts = counted(room.one);
    expect(counts).toEqual(counts.map((_, index) => index + 1));
    await farmOn(room.one, 'standby sync');
    room.network.cutPower('one');
    await farmOn(room.two, 'standby take-over');
    await room.two.startUnit('farm.service').prints('serve.ready');
    await asAnn('echo 0 >>count');
    expect(counted(room.two)).toEqual([...counts, 0]);
  });
});
