// Types README's quick start, word for word, at the terminal of a bare Debian, until a PC in QEMU has booted from it.
// The only addition is the kernel arguments that an emulated PC needs. The consoles' logs stay in .farm/quick-start.
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { documentedCommands, isShown } from '../support/documented.ts';
import { top } from '../support/farm-under-test.ts';
import { installOnHost } from '../support/host-packages.ts';
import { EmulatedPc, netbootArguments, nicArguments } from './failover/emulated-pc.ts';
import { type BareServer, buildPackage, inNamespaces, inQemu } from './quick-start/bare-server.ts';
import { Switches } from './quick-start/switches.ts';
import { addKernelArgs, stepMs, type, waitForShell } from './quick-start/terminal.ts';

const scratch = join(top, '.farm', 'quick-start');
/** The `npm` commands run in the clone. long/container types the first two, and `buildPackage` makes the package. */
const quickStart = documentedCommands(readFileSync(join(top, 'README.md'), 'utf8')).filter(
  ({ command }) => !command.startsWith('npm '),
);

beforeAll(async () => {
  await installOnHost('slirp4netns');
}, 900_000);

const ownNode = '/usr/libexec/farm/nodejs/bin/node';

describe.each([
  { name: 'Debian 12 in namespaces', start: inNamespaces, suite: 'bookworm', node: ownNode },
  { name: 'Debian 13 in namespaces', start: inNamespaces, suite: 'trixie', node: '/usr/local/bin/node' },
  { name: 'Debian 12 in QEMU', start: inQemu, suite: 'bookworm', node: ownNode },
])('$name', { timeout: 2 * stepMs }, ({ name, start, suite, node }) => {
  const directory = join(scratch, name.replaceAll(' ', '-'));
  const switches = new Switches();
  const hardware = ['-m', '512', ...netbootArguments, ...nicArguments('pc', '52:54:00:12:34:56')];
  const pc = new EmulatedPc(switches.space, join(directory, 'pc.log'), hardware);
  let server: BareServer;
  const mainPid = '$(systemctl show farm -P MainPID)';

  beforeAll(async () => {
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory, { recursive: true });
    await switches.open();
    switches.addTap('pc', 'pcs');
    const deb = buildPackage(directory, { withNode: node === ownNode });
    server = await start({ suite, switches, directory, deb, hasNode: node !== ownNode });
    await waitForShell(server);
  }, 1_800_000);

  afterAll(async () => {
    await pc.cutPower();
    await server?.end();
    switches.close();
    rmSync(join(directory, 'disk'), { force: true });
  }, 300_000);

  test('five commands lead to a PC that is up', async () => {
    expect(quickStart.length).toBe(5);
    await type(server, `! command -v mmdebstrap ${node === ownNode ? 'node' : ''}`);
    const reactions = new Map([
      [/^waiting for 1 machine/m, () => pc.powerOn()],
      [/^n1 .* up /m, () => server.type('q')],
    ]);
    for (const { command, output } of quickStart) {
      const printed = await type(server, command, { shown: output, reactions });
      if (output !== undefined) expect(isShown(output, printed), printed).toBe(true);
      if (command.startsWith('farm init ')) await addKernelArgs(server, '/srv/farm');
    }
    expect(await type(server, 'farm -C /srv/farm ssh n1 -- id -un')).toMatch(/\broot\n$/);
  });

  test(`the server runs on ${node}`, async () => {
    expect(await type(server, `readlink /proc/${mainPid}/exe`)).toBe(`${node}\n`);
  });

  test('an upgrade leaves the server its own Node.js, and the PC stays up through the restart', async () => {
    const before = await type(server, `echo ${mainPid}`);
    await type(server, 'touch /usr/libexec/farm/old && dpkg -i .farm/farm_*.deb && rm /usr/libexec/farm/old');
    expect(await type(server, `echo ${mainPid}`)).toBe(before);
    const kept = await type(server, `ls /proc/${mainPid}/root/usr/libexec/farm`);
    expect(kept.includes('old')).toBe(node === ownNode);
    expect(await type(server, 'farm -C /srv/farm add-node 52:54:00:12:34:57')).toMatch(/^n2 {2}id 2 .*\n$/);
    await type(server, 'systemctl restart farm');
    expect(await type(server, 'farm -C /srv/farm ssh n1 -- ls /usr/lib/farm')).toContain('farm-agent.mjs');
  });
});
