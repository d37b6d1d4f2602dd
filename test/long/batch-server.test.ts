// Tests the batch queue under a real systemd, and power saving with an emulated PC.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { labOf, top } from '../support/farm-under-test.ts';
import { startFreshServer } from '../support/fresh-debian.ts';
import { asAnn, makeBatchFarm, setInFarm } from '../support/native-queue.ts';

const timeout = { timeout: 400_000, interval: 1000 };

it('farm unit --install runs the queue on a fresh Debian 13, and systemd restarts it after a kill', async () => {
  const images = join(makeBatchFarm('batch-service'), 'images/debian-13');
  const { run, srv, end } = await startFreshServer({ systemd: true });
  onTestFinished(end);
  execFileSync(process.execPath, [join(top, 'scripts/package-deb.mjs'), '--without-node', '--out', srv], {
    stdio: 'pipe',
  });
  await run(`dpkg -i farm_*.deb; until [ -S /run/systemd/private ]; do sleep 0.1; done; systemctl is-system-running --wait || true
    ip link add eth1 up type veth peer name pc; ip link set pc up; ip address add 10.11.0.1/24 dev eth1
    farm init room --no-sealed --interface eth1 < /dev/null; echo 'batch: slurm' >> room/farm.yaml; farm -C room add-node 52:54:00:12:34:56`);
  execFileSync('cp', ['-al', images, join(srv, 'room/images')]);
  await run('farm -C room unit --install');
  const nodes = () => run("room/batch/bin/sinfo -h -N -p all -o '%N %E' 2>&1 || journalctl -u farm-batch -n 9");
  await expect.poll(nodes, { ...timeout, timeout: 90_000 }).toBe('n1 farm: has never booted');
  await run(
    'systemctl kill -s KILL farm-batch; until [ "$(systemctl show farm-batch -p NRestarts --value)" = 1 ]; do sleep 1; done',
  );
  await expect.poll(nodes, { ...timeout, timeout: 90_000 }).toBe('n1 farm: has never booted');
  expect(
    await run(
      'systemctl stop farm-batch; systemctl show farm-batch -p Result --value; grep -ls slurmctld /proc/*/comm || true',
    ),
  ).toBe('success');
});

it('an idle PC switches itself off, and a job wakes it and runs there', async () => {
  const directory = makeBatchFarm('batch-sleep');
  setInFarm(directory, ['batch'], { queue: 'slurm', sleep_after: '30s' });
  const lab = await labOf(directory, {
    machines: [{ name: 'n1', mac: mac('52:54:00:ba:00:01'), memoryMiB: 512, firmware: 'bios' }],
  });
  onTestFinished(() => lab.down());
  const ann = async (line: string): Promise<string> => (await lab.exec('sh', asAnn(directory, line))).toString().trim();
  await expect.poll(() => ann('sinfo -h -n n1 -p all -o %T'), timeout).toBe('idle');
  await expect.poll(async () => (await lab.status()).machines[0]?.state, timeout).toBe('stopped');
  // A bridge whose only machine is off has no carrier, unlike a NIC on a switch.
  await lab.exec('sh', ['-c', 'ip link add port up master farm0 type veth peer name other && ip link set other up']);
  // QEMU NICs lack Wake-on-LAN, so the test powers on when it sees the packet.
  const woken = lab.exec('timeout', [
    '200',
    'tcpdump',
    '-c',
    '1',
    '-n',
    '-i',
    'farm0',
    'udp port 9 and udp[14:4] = 0x525400ba and udp[18:2] = 1',
  ]);
  const job = ann('srun -Q -w n1 hostname');
  const [ran] = await Promise.all([job, woken.then(() => lab.power('n1', 'on'))]);
  expect(ran).toBe('n1');
}, 1_200_000);
