// Tests that the server reloads when farm.yaml or the overlays change, including through symlinks.
import {
  appendFileSync,
  mkdirSync,
  mkdtempDisposableSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import { addNodes } from '../../src/config/edit/add-nodes.ts';
import { initFarm } from '../../src/config/edit/init-farm.ts';
import { recordTrust } from '../../src/config/trust-in-force.ts';
import { LiveFarm, type Published } from '../../src/overlays/live.ts';

it('the farm reloads when the target of a symlinked farm.yaml changes', async () => {
  const top = mkdtempSync(join(tmpdir(), 'farm-live-'));
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  for (const name of ['etc', 'templates']) mkdirSync(join(top, name));
  renameSync(join(directory, 'farm.yaml'), join(top, 'etc/lab.yaml'));
  symlinkSync('../etc/lab.yaml', join(directory, 'farm.yaml'));
  const live = new LiveFarm({ directory, builtinOverlays: [join(top, 'templates')], programFiles: [], log: silentLog });
  live.watch();
  const published = new Promise<Published>((resolve) => live.onPublish(resolve));
  await addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }]);
  expect((await published).farm.nodes).toHaveLength(1);
  live.close();
  rmSync(top, { recursive: true });
});

it('the served farm ignores writes to the target of an overlay symlink', async () => {
  const top = mkdtempSync(join(tmpdir(), 'farm-live-'));
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  mkdirSync(join(top, 'templates'));
  const overlay = join(directory, 'overlays/root/etc');
  mkdirSync(overlay, { recursive: true });
  const busy = join(top, 'busy');
  writeFileSync(busy, '');
  symlinkSync(busy, join(overlay, 'masked.service'));
  await delay(50); // a link that is as new as the farm counts as a change
  const live = new LiveFarm({ directory, builtinOverlays: [join(top, 'templates')], programFiles: [], log: silentLog });
  live.watch();
  const changes: number[] = [];
  const published = new Promise<void>((resolve) => {
    live.onPublish(({ overlay: files }) => {
      changes.push(files.length);
      resolve();
    });
  });
  appendFileSync(busy, 'a line that a program throws away\n');
  await delay(400);
  expect(changes).toEqual([]);
  writeFileSync(join(overlay, 'motd'), 'hello\n');
  await published;
  expect(changes).toHaveLength(1);
  live.close();
  rmSync(top, { recursive: true });
});

it('nodes do not trust each other for ssh while `sealed: false` waits', () => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'farm-live-'));
  const directory = top.path;
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24', switches: { sealed: false } }, []);
  recordTrust(directory, 'sealed');
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog, keepsHistory: true });
  expect(live.published.farm).toMatchObject({ trust: 'sealed', sshBetweenNodes: false });
});
