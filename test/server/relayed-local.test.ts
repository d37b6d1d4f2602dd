// A UEFI PC behind a relay can reboot so quickly that the server still takes it for running.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { systemClock as clock } from '../../src/base/clock.ts';
import { silentLog as log } from '../../src/base/log.ts';
import { initFarm } from '../../src/config/edit/init-farm.ts';
import { identityText } from '../../src/config/farm.ts';
import { answerDhcp } from '../../src/protocols/dhcp/answer.ts';
import { composeDiscover } from '../../src/protocols/dhcp/discover.ts';
import { LeaseTable } from '../../src/protocols/dhcp/leases/lease-table.ts';
import { Wiring, type WiringOptions } from '../../src/server/wiring.ts';
import { temporaryDirectory } from '../vfs/fixtures.ts';

const config = `name: lab
local_boot: firmware
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
  far: { address: 10.12.0.0/24, via: main, router: 10.12.0.1 }
profiles: { default: {} }
nodes:
  near: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 }
  far: { id: 2, mac: "52:54:00:00:00:02", ip: 10.12.0.10 }
`;

it.each([
  ['far', '52:54:00:00:00:02', '10.12.0.1', undefined],
  ['near', '52:54:00:00:00:01', '10.11.0.2', 'local'],
])('a relayed request consumes a one-shot local only behind a relay: %s', async (name, nic, relay, left) => {
  const directory = temporaryDirectory();
  initFarm(directory, { name: 'lab', interface: 'eth1', address: '10.11.0.1/24' }, []);
  writeFileSync(join(directory, 'farm.yaml'), config);
  const unused = { builtinOverlays: [], programFiles: [], kernelArgs: [], features: [], guards: [], options: {} };
  const scriptTemplate = { text: '', origin: join(import.meta.dirname, '../../templates/boot/unused') };
  const openPage = () => ({ close() {} }) as ReturnType<WiringOptions['openPage']>;
  const wiring = new Wiring({ ...unused, directory, only: ['dhcp'], scriptTemplate, openPage, log, clock });
  onTestFinished(() => wiring.stopWatching());
  const { live, actions, bootTracker } = wiring.state;
  for (const method of ['isRunning', 'hasBootKey'] as const)
    vi.spyOn(bootTracker.sessions, method).mockReturnValue(true);
  const nodes = live.published.farm.nodes.map(identityText);
  await actions.take({ id: '1', nodes, action: 'local', once: true }, clock.now());

  const { callbacks, observe } = wiring.context;
  const leases = new LeaseTable(() => false);
  const context = { server: ipv4('10.11.0.1'), names: [], callbacks, leases, now: 0, port: 67 } as const;
  const request = composeDiscover({ mac: mac(nic), relay: ipv4(relay) }, 'efi-x64', 'rom');
  const { exchange } = answerDhcp(request, context);
  observe(exchange, 67, request);
  const { once } = actions.requested(name);
  // The request came from a user if the node reports again.
  actions.restoreIfNotBooted(name, 3600, clock.now());
  await wiring.close();
  expect([exchange.event, once, actions.requested(name).once]).toEqual(['dhcp.offer', left, 'local']);
});
