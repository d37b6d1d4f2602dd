// Tests that the length of a machine's silence does not depend on how the server's clock is set.
import { expect, it, onTestFinished } from 'vitest';
import { mac } from '../../../src/base/addresses.ts';
import { silentLog } from '../../../src/base/log.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { BootStateStore } from '../../../src/nodes/machines/boot-state-store.ts';
import { isSilent } from '../../../src/nodes/machines/observed.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

const nic = mac('52:54:00:00:00:01');
const hourMs = 3_600_000;

it.each([
  ['forward', hourMs, false],
  ['back', -hourMs, false],
  ['back between two servers', -hourMs, true],
])('a node falls silent at its time although the clock is set %s', async (_, stepMs, restarts) => {
  const directory = temporaryDirectory();
  initFarm(directory, { name: 'lab', interface: 'eth1', address: '10.11.0.1/24' }, []);
  let elapsed = Date.UTC(2027, 0, 4);
  let errorMs = 0;
  const clock = { now: () => elapsed + errorMs, steady: { now: () => elapsed } };
  let store = new BootStateStore(directory, silentLog, clock);
  onTestFinished(() => store.close());
  store.note({ mac: nic, stage: 'up', at: clock.now() });
  if (restarts) await store.close();
  errorMs = stepMs;
  if (restarts) store = new BootStateStore(directory, silentLog, clock);
  expect(isSilent(store.get(nic)!, clock.now())).toBe(false);
  elapsed += 20_000;
  expect(isSilent(store.get(nic)!, clock.now())).toBe(true);
});
