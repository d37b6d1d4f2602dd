// Types docs/getting-started/classroom.md, word for word, at the terminal of a bare Debian 13 with one NIC behind the
// lab's router. It installs the package, builds the image, and boots a BIOS and a UEFI PC into a sealed farm. Then the
// router forgets its leases, and the PCs boot with other addresses. The only addition is the kernel arguments that an
// emulated PC needs. The logs stay in .farm/one-nic.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { Lab } from '../../src/lab/lab.ts';
import { routerLeases } from '../../src/lab/lab-files.ts';
import { networkOptions } from '../../src/lab/namespaces.ts';
import type { FarmStatus } from '../../src/nodes/machines/status.ts';
import { documentedCommands, isShown } from '../support/documented.ts';
import { top } from '../support/farm-under-test.ts';
import { connectInternet, upstreamDns, webSite, webSiteUrl } from '../support/lab-internet.ts';
import { guide, pcs, startGuideLab, typedPassword } from '../support/start-page.ts';
import { sitAt } from '../support/user-at-console.ts';
import { relayMirrors } from './one-nic/mirror.ts';
import { type BareServer, buildPackage, pluggedIn } from './quick-start/bare-server.ts';
import { addKernelArgs, stepMs, type, waitForShell } from './quick-start/terminal.ts';

const scratch = join(top, '.farm', 'one-nic');
const router = '10.11.0.254';
const mirrors = ['deb.debian.org', 'security.debian.org'];
const patiently = { timeout: 1_200_000, interval: 3000 };

vi.setConfig({ testTimeout: stepMs });

let lab: Lab;
let server: BareServer;
let endRelay: () => void;

/** Moves the server's address from the lab's bridge, which is only a switch here, to a cable of its own. */
function plugIn(pid: string): void {
  const commands = [
    'address flush dev eth0',
    `link add server up master eth0 type veth peer name eth0 netns /proc/${pid}/ns/net`,
  ];
  execFileSync('nsenter', [...networkOptions(lab.pid), 'ip', '-batch', '-'], { input: commands.join('\n') });
}

beforeAll(async () => {
  rmSync(scratch, { recursive: true, force: true });
  mkdirSync(scratch, { recursive: true });
  const deb = buildPackage(scratch);
  const desktop = { memoryMiB: 1024, screen: true };
  const hardware = [
    { ...desktop, firmware: 'bios' },
    { ...desktop, firmware: 'uefi', tpm: true },
  ] as const;
  lab = await startGuideLab(scratch, hardware, [upstreamDns]);
  await connectInternet(lab, mirrors);
  endRelay = await relayMirrors(lab, mirrors);
  const settings = { address: '10.11.0.1/24', router, nameServer: router };
  server = await pluggedIn({ suite: 'trixie', directory: scratch, deb }, settings, plugIn);
  await waitForShell(server);
}, 1_800_000);

afterAll(async () => {
  await lab?.down();
  await server?.end();
  endRelay?.();
}, 300_000);

async function status(): Promise<FarmStatus> {
  return JSON.parse(await type(server, 'farm status --json | cat'));
}

/** Returns the address that the router has leased to each PC. */
function leases(): readonly (string | undefined)[] {
  const lines = readFileSync(routerLeases(lab.directory), 'utf8').split('\n');
  return pcs.map((_, index) => lines.find((line) => line.includes(` 52:54:00:12:34:5${6 + index} `))?.split(' ')[2]);
}

/** Logs in as the guide's teacher at a PC's console, and waits until a command has printed `expected`. */
async function asTeacher(pc: string, command: string, expected: RegExp): Promise<void> {
  const teacher = sitAt(lab, pc);
  const log = () => readFileSync(lab.consoleLog(pc), 'latin1');
  // The console's log also has earlier logins, so only what follows a line counts.
  const types = async (line: string, answer: RegExp): Promise<string> => {
    const { length } = log();
    teacher.type(line);
    await expect.poll(() => log().slice(length), patiently).toMatch(answer);
    return log().slice(length);
  };
  // login(1) gives up after a minute, which an emulated desktop that has just booted can exceed on a busy host.
  const timedOut = /login: timed out/;
  const logsIn = async (): Promise<boolean> => {
    await types('', new RegExp(`${pc} login: `));
    if (timedOut.test(await types('ann', new RegExp(`Password: |${timedOut.source}`)))) return false;
    return !timedOut.test(await types(typedPassword, new RegExp(`ann@${pc}:.*\\$ |${timedOut.source}`)));
  };
  try {
    const isLoggedIn = (await logsIn()) || (await logsIn());
    expect(isLoggedIn, `the login on ${pc} has timed out twice`).toBe(true);
    await types(`${command}; exit`, expected);
  } finally {
    teacher.leave();
  }
}

test('the guide works as it is written', async () => {
  const reactions = new Map([
    [/^Password for \w+: /m, () => server.type(typedPassword)],
    [/^Once more: /m, () => server.type(typedPassword)],
    [/^waiting for 2 machines/m, () => void lab.power('n1', 'on')],
    [/^n1 {2}id 1 /m, () => void lab.power('n2', 'on')],
    [/^n1 .* up .*\nn2 .* up /m, () => server.type('q')],
  ]);
  for (const { command, output, line } of documentedCommands(readFileSync(guide, 'utf8'))) {
    if (command === 'npm run package:deb') continue; // buildPackage has made it
    const [, file] = /^cat (\S+)$/.exec(command) ?? [];
    if (file !== undefined)
      await type(server, `echo ${Buffer.from(`${output}\n`).toString('base64')} | base64 -d >${file}`);
    const printed = await type(server, command, { shown: output, reactions, agrees: true });
    if (output !== undefined) expect(isShown(output, printed), `classroom.md:${line}:\n${printed}`).toBe(true);
    if (command.startsWith('farm init ')) await addKernelArgs(server, '/srv/room');
  }
  expect(await type(server, 'farm status')).toContain('Sealed. Attested by a TPM: n2. No TPM: n1.');
});

describe.each([1, 2])('in boot %i', (boot) => {
  if (boot === 2) {
    test('the router has changed both addresses, and the BIOS PC has got that of the UEFI PC', async () => {
      const before = leases();
      for (const pc of pcs) await lab.power(pc, 'off');
      // dnsmasq derives an address from the MAC address, and has to be told to choose others.
      const hosts = [before[1], '10.11.0.99'].map(
        (address, index) => `--dhcp-host=52:54:00:12:34:5${6 + index},${address}`,
      );
      await lab.restartRouter([upstreamDns, ...hosts]);
      const began = Date.now();
      for (const pc of pcs) await lab.power(pc, 'on');
      const isUp = async () =>
        (await status()).nodes.every(({ stage, bootedAt = 0 }) => stage === 'up' && bootedAt >= began);
      await expect.poll(isUp, patiently).toBe(true);
      expect(leases()).toEqual([before[1], '10.11.0.99']);
    });
  }

  test('farm has the addresses of the router, and status and doctor find no fault', async () => {
    const { nodes, problems = [] } = await status();
    expect(nodes.map(({ address }) => address)).toEqual(leases());
    expect([...problems, ...nodes.flatMap(({ problem }) => problem ?? [])]).toEqual([]);
    expect(await type(server, 'farm doctor')).toContain(router);
  });

  test('each PC has its own root, which has forgotten earlier boots, and sees the other in the cluster', async () => {
    await type(server, `farm ssh all -- 'echo $(hostname) ${boot} >>/root/boots'`);
    const said = await type(server, 'farm ssh all -- cat /root/boots');
    expect(said.trim().split('\n').sort()).toEqual(pcs.map((pc) => `${pc}: ${pc} ${boot}`));
    const members = async () => (await status()).nodes.map(({ agent }) => agent?.counts.alive);
    await expect.poll(members, patiently).toEqual([1, 1]);
  });

  test('the teacher logs in, saves a page of the internet in her home, and finds it on the other PC', async () => {
    const download = `/usr/lib/apt/apt-helper -qq download-file ${webSiteUrl} "$PWD/page${boot}"`;
    await asTeacher('n1', `${download}; getent hosts router`, /10\.11\.0\.254 +router\.lan/);
    await asTeacher(
      'n2',
      `cat page${boot}; getent hosts ${webSite.name}`,
      new RegExp(`${webSite.text}\\s+198\\.51\\.100\\.53`),
    );
  });
});
