// Types README's quick start, word for word, at the terminal of a bare Debian, until a PC in QEMU has booted from it.
// The only addition is the kernel arguments that an emulated PC needs. The consoles' logs stay in .farm/quick-start.
import { execFileSync } from 'node:child_process';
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

/** Gives the surrounding `describe` a server and a PC on one switch. `provide` returns the file that installs farm. */
function useRoom(
  { name, start, suite, hasNode }: { name: string; start: typeof inNamespaces; suite: string; hasNode: boolean },
  provide: (directory: string) => string,
) {
  const directory = join(scratch, name.replaceAll(' ', '-'));
  const switches = new Switches();
  const hardware = ['-m', '512', ...netbootArguments, ...nicArguments('pc', '52:54:00:12:34:56')];
  const pc = new EmulatedPc(switches.space, join(directory, 'pc.log'), hardware);
  let server: BareServer;

  beforeAll(async () => {
    rmSync(directory, { recursive: true, force: true });
    mkdirSync(directory, { recursive: true });
    await switches.open();
    switches.addTap('pc', 'pcs');
    server = await start({ suite, switches, directory, deb: provide(directory), hasNode });
    await waitForShell(server);
  }, 1_800_000);

  afterAll(async () => {
    await pc.cutPower();
    await server?.end();
    switches.close();
    rmSync(join(directory, 'disk'), { force: true });
  }, 300_000);

  async function expectSealedPc(commands: typeof quickStart): Promise<void> {
    const reactions = new Map([
      [/^waiting for 1 machine/m, () => pc.powerOn()],
      [/^n1 .* up /m, () => server.type('q')],
    ]);
    for (const { command, output } of commands) {
      const printed = await type(server, command, { shown: output, reactions });
      if (output !== undefined) expect(isShown(output, printed), printed).toBe(true);
      if (command.startsWith('farm init ')) await addKernelArgs(server, '/srv/farm');
    }
    expect(await type(server, 'farm -C /srv/farm ssh n1 -- id -un')).toMatch(/\broot\n$/);
    expect(await type(server, 'farm -C /srv/farm status')).toMatch(/^Sealed\./m);
  }

  return { typed: (command: string) => type(server, command), expectSealedPc };
}

describe('a clone on Debian 13', { timeout: 2 * stepMs }, () => {
  const place = { name: 'clone', start: inNamespaces, suite: 'trixie', hasNode: true };
  // The archive has the npm packages, so that only apt needs the network.
  const { typed, expectSealedPc } = useRoom(place, (directory) => {
    const archive = join(directory, 'clone.tar');
    const pack = /* sh */ '{ git ls-files -z; printf node_modules; } | tar -c --null -T - -f "$0"';
    execFileSync('sh', ['-c', pack, archive], { cwd: top });
    return archive;
  });

  test('leads to a PC that is up, without a package', async () => {
    await typed('mkdir clone && cd clone && tar -xf ../.farm/clone.tar && touch node_modules/.package-lock.json');
    await typed('apt-get update');
    await typed('apt-get install mmdebstrap squashfs-tools xz-utils zstd iproute2 openssh-client');
    await typed('apt-get install gcc libc6-dev libsodium-dev libzstd-dev');
    await typed('npm install --offline --no-audit && npm install -g . --offline --no-audit');
    await expectSealedPc(quickStart.filter(({ command }) => command.startsWith('farm ')));
  });
});

describe.each([
  { name: 'Debian 12 in namespaces', start: inNamespaces, suite: 'bookworm', node: ownNode },
  { name: 'Debian 13 in namespaces', start: inNamespaces, suite: 'trixie', node: '/usr/local/bin/node' },
  { name: 'Debian 12 in QEMU', start: inQemu, suite: 'bookworm', node: ownNode },
])('$name', { timeout: 2 * stepMs }, ({ name, start, suite, node }) => {
  const withNode = node === ownNode;
  const { typed, expectSealedPc } = useRoom({ name, start, suite, hasNode: !withNode }, (directory) =>
    buildPackage(directory, { withNode }),
  );
  const mainPid = '$(systemctl show farm -P MainPID)';

  test('five commands lead to a PC that is up', async () => {
    expect(quickStart.length).toBe(5);
    await typed(`! command -v mmdebstrap ${withNode ? 'node' : ''}`);
    await expectSealedPc(quickStart);
  });

  test(`the server runs on ${node}`, async () => {
    expect(await typed(`readlink /proc/${mainPid}/exe`)).toBe(`${node}\n`);
  });

  test('an upgrade leaves the server its own Node.js, and the PC stays up through the restart', async () => {
    const before = await typed(`echo ${mainPid}`);
    await typed('touch /usr/libexec/farm/old && dpkg -i .farm/farm_*.deb && rm /usr/libexec/farm/old');
    expect(await typed(`echo ${mainPid}`)).toBe(before);
    const kept = await typed(`ls /proc/${mainPid}/root/usr/libexec/farm`);
    expect(kept.includes('old')).toBe(node === ownNode);
    expect(await typed('farm -C /srv/farm add-node 52:54:00:12:34:57')).toMatch(/^n2 {2}id 2 .*\n$/);
    await typed('systemctl restart farm');
    expect(await typed('farm -C /srv/farm ssh n1 -- ls /usr/lib/farm')).toContain('farm-agent.mjs');
  });
});
