// Runs farm unit --install with a fake systemctl and a fake /etc/systemd/system.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { socketUnits } from '../../../src/host/systemd/socket-units.ts';
import { installUnits, isUnitOf, writeUnits } from '../../../src/host/systemd/unit-install.ts';
import { commandNamed } from '../../support/commands.ts';
import { needs } from '../../support/needs.ts';
import { type FakeProgram, fakeShellProgram } from '../../support/on-path.ts';
import { type CommandResult, runCommand } from '../../support/run-command.ts';

let top = '';
let systemctl: FakeProgram;
const units = (): string => join(top, 'units');
const install = async (...words: readonly string[]): Promise<CommandResult> =>
  runCommand(await commandNamed('unit'), top, ['unit', '--install', '--out', units(), ...words]);
const rewrite = async (...words: readonly string[]): Promise<CommandResult> =>
  runCommand(await commandNamed('unit'), top, ['unit', '--out', units(), ...words]);
const orders = (): readonly string[] =>
  systemctl.calls().flatMap((words) => (words[0]?.startsWith('is-') === true ? [] : [words.join(' ')]));

/** Sets the fake systemctl's output and exit status by arguments. */
function answer(answers: Readonly<Record<string, readonly [string, number]>>): void {
  const all = { 'is-system-running': ['degraded', 1], 'is-active farm.service': ['inactive', 3], ...answers };
  for (const [words, [said, status]] of Object.entries(all))
    writeFileSync(join(systemctl.directory, `systemctl ${words}`), `echo '${said}'; exit ${status}`);
}

async function whileServed(act: () => Promise<CommandResult>): Promise<CommandResult> {
  const server = createServer((socket) => socket.destroy()).listen(join(top, 'state/control.sock'));
  await once(server, 'listening');
  return await act().finally(() => server.close());
}

beforeEach(() => {
  top = realpathSync(mkdtempSync(join(tmpdir(), 'farm-install-')));
  chmodSync(top, 0o755);
  mkdirSync(join(top, 'state'));
  writeFileSync(
    join(top, 'farm.yaml'),
    'name: lab\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n',
  );
  systemctl = fakeShellProgram('systemctl', '[ ! -e "$0 $*" ] || . "$0 $*"');
  answer({});
});
afterEach(() => {
  systemctl.remove();
  rmSync(top, { recursive: true });
});

describe('a farm on several disks', () => {
  const serviceText = (): string => readFileSync(join(units(), 'farm.service'), 'utf8');

  it('may write where its links lead, also to a disk that is absent now, and says so', async () => {
    appendFileSync(join(top, 'farm.yaml'), 'profiles: { default: { shared: [/home] } }\n');
    for (const name of ['state/private', 'shared']) mkdirSync(join(top, name));
    symlinkSync('/absent disk/homes', join(top, 'shared/home'));
    symlinkSync('/absent/n1', join(top, 'state/private/n1'));
    for (const name of ['images', 'overlays']) mkdirSync(join(top, name));
    for (const unwritten of ['notes', 'state/other', 'overlays/root']) symlinkSync('/etc', join(top, unwritten));
    symlinkSync('/etc/passwd', join(top, 'images/recipe.yaml'));
    const { status, stderr } = await install();
    expect(status).toBe(0);
    expect(stderr).toContain('note: the service may also write to /absent/n1, for state/private/n1\n');
    expect(serviceText()).toContain(`\nReadWritePaths=${top} "-/absent disk/homes" -/absent/n1\n`);
  });

  it('names the target of a linked state that belongs to another user', needs('root'), async () => {
    renameSync(join(top, 'state'), join(top, 'disk'));
    symlinkSync('disk', join(top, 'state'));
    execFileSync('chown', ['nobody', top]);
    const { status, stderr } = await install('--user', 'nobody');
    expect(status).toBe(2);
    expect(stderr).toContain(`it is a link: give ${top}/disk and farm's files in it to nobody`);
  });

  it("does not take a line of a link's target for a setting", async () => {
    symlinkSync('/absent\nExecStartPre=+/bin/false', join(top, 'uploads'));
    const { status, stderr } = await install();
    expect(status).toBe(0);
    expect(stderr).toContain('warning: the service cannot write behind uploads');
    expect(serviceText()).not.toContain('ExecStartPre');
  });

  it('keeps its unit after a move, if a link is left at the old place', async () => {
    const oldPlace = join(top, 'old-place');
    await install();
    writeFileSync(join(units(), 'farm.service'), serviceText().replaceAll(top, oldPlace));
    expect((await install()).stderr).toContain(`belongs to the farm in ${oldPlace}`);

    symlinkSync(top, oldPlace);
    expect(isUnitOf(top, join(units(), 'farm.service'))).toBe(true);
    expect(await install()).toMatchObject({ status: 0 });
    expect(serviceText()).not.toContain(oldPlace);
  });
});

it('keeps the old service if a unit that the new one needs cannot be written', async () => {
  await install();
  const old = readFileSync(join(units(), 'farm.service'), 'utf8');
  const unwritable = { name: 'missing/farm.socket', text: '' };
  expect(() => writeUnits(top, [{ name: 'farm.service', text: 'new' }, unwritable], units())).toThrow(/ENOENT/);
  expect(readFileSync(join(units(), 'farm.service'), 'utf8')).toBe(old);
});

describe('farm unit --install', () => {
  it('writes the service that farm unit prints, enables it and starts it', async () => {
    expect(await install()).toMatchObject({
      status: 0,
      stdout: expect.stringContaining('at every boot: farm.service\n'),
    });
    expect(readFileSync(join(units(), 'farm.service'), 'utf8')).toBe(
      (await runCommand(await commandNamed('unit'), top, ['unit'])).stdout,
    );
    expect(orders()).toEqual(['daemon-reload', 'enable farm.service', 'restart farm.service']);
  });

  it('restarts its own service the second time', async () => {
    await install();
    answer({ 'is-active farm.service': ['active', 0] });
    expect((await whileServed(install)).status).toBe(0);
  });

  it('starts the backup timer without running a backup', async () => {
    await install('--backup');
    expect(orders()).toEqual(['daemon-reload', 'enable farm-backup.timer', 'restart farm-backup.timer']);
  });

  it('starts sockets before the service, and continues without the port mapper', async () => {
    answer({ 'restart farm-portmap.socket': ['Job failed', 1] });
    const { started, without } = await installUnits(
      top,
      [{ name: 'farm.service', text: '' }, ...socketUnits(loadFarm(top))],
      units(),
    );
    expect(started).toEqual(['farm.socket', 'farm-ntp.socket', 'farm-dhcp-main.socket', 'farm.service']);
    expect(without).toEqual([{ name: 'farm-portmap.socket', why: 'Job failed' }]);
    expect(orders().map((order) => order.split(' ')[0])).toEqual([
      'daemon-reload',
      'enable',
      'stop',
      ...new Array(5).fill('restart'),
    ]);
  });

  it('says where to look if the service does not start', async () => {
    answer({ 'restart farm.service': ['Job for farm.service failed', 1] });
    expect(await install()).toMatchObject({
      status: 2,
      stderr: expect.stringMatching(/Job for farm.service failed\n.*journalctl -u farm.service/),
    });
  });
});

describe.each([
  ['farm-nfsd.service', 'profiles: { default: { shared: [/home] } }\nnfsd: [/home]'],
  ['farm-batch.service', 'batch: { queue: slurm }'],
])('%s, once its key is removed,', (name, lines) => {
  const write = async () => runCommand(await commandNamed('unit'), top, ['unit', '--out', units()]);
  const path = (): string => join(units(), name);
  beforeEach(async () => {
    const config = join(top, 'farm.yaml');
    const plain = readFileSync(config, 'utf8');
    writeFileSync(config, `${plain}${lines}\n`);
    expect(await write()).toMatchObject({ stdout: expect.stringContaining(name), stderr: '' });
    writeFileSync(config, plain);
  });

  it('is named by --out, and removed by --install', async () => {
    expect(await write()).toMatchObject({ status: 0, stderr: expect.stringContaining(`no longer needs ${path()}`) });
    expect((await install()).stdout).toContain(`no longer needs it: ${path()}`);
    expect(orders().slice(0, 2)).toEqual([`disable --now ${name}`, 'daemon-reload']);
    expect(existsSync(path())).toBe(false);
  });

  it("stays if it is hand-written or another farm's", async () => {
    const text = readFileSync(path(), 'utf8');
    for (const other of [text.replace('# Made by', '# Once by'), text.replaceAll(top, '/srv/other')]) {
      writeFileSync(path(), other);
      expect((await install()).status).toBe(0);
      expect(readFileSync(path(), 'utf8')).toBe(other);
    }
    expect(orders().join()).not.toContain(name);
  });
});

describe('a socket unit that the service no longer takes', () => {
  const sockets = (): readonly string[] => readdirSync(units()).filter((name) => name.endsWith('.socket'));
  const withSockets = () =>
    installUnits(top, [{ name: 'farm.service', text: '# Made by: farm unit' }, ...socketUnits(loadFarm(top))], units());
  beforeEach(withSockets);

  it('is removed after its network is renamed', async () => {
    const config = join(top, 'farm.yaml');
    writeFileSync(config, readFileSync(config, 'utf8').replace('main:', 'room:'));
    expect((await withSockets()).removed).toEqual([join(units(), 'farm-dhcp-main.socket')]);
    expect(sockets()).toEqual(['farm-dhcp-room.socket', 'farm-ntp.socket', 'farm-portmap.socket', 'farm.socket']);
  });

  it('is removed by an installation without --sockets, unless it is hand-written', async () => {
    writeFileSync(join(units(), 'farm-own.socket'), '[Socket]\n');
    expect((await install()).status).toBe(0);
    expect(sockets()).toEqual(['farm-own.socket']);
    expect(orders()).toContain('disable --now farm.socket');
  });

  it('is not looked for by the installation of another unit', async () => {
    expect((await install('--backup')).status).toBe(0);
    expect(sockets()).toHaveLength(4);
  });
});

describe('farm unit --out', () => {
  const service = (): string => join(units(), 'farm.service');
  beforeEach(() => void mkdirSync(units()));

  it("keeps a copy of each unit that is hand-written or another farm's", async () => {
    const texts = ['[Service]\n', '# Made by: farm unit\nAssertPathExists=/srv/other/farm.yaml\n'];
    for (const [index, text] of texts.entries()) {
      writeFileSync(service(), text);
      const copy = `${service()}.old${index + 1}`;
      expect(await rewrite()).toMatchObject({ status: 0, stderr: expect.stringContaining(`the old file is ${copy}`) });
      expect(readFileSync(copy, 'utf8')).toBe(text);
    }
    expect(await rewrite()).toMatchObject({ status: 0, stderr: '' });
    expect(readdirSync(units()).sort()).toEqual(['farm.service', 'farm.service.old1', 'farm.service.old2']);
  });

  it('replaces an empty file', async () => {
    writeFileSync(service(), '');
    expect(await rewrite()).toMatchObject({ status: 0, stderr: '' });
    expect(readFileSync(service(), 'utf8')).toContain('ExecStart=');
  });

  it('warns of a masked unit, and leaves it so', async () => {
    symlinkSync('/dev/null', service());
    expect(await rewrite()).toMatchObject({ status: 0, stderr: expect.stringContaining('systemctl unmask') });
    expect(statSync(service()).isCharacterDevice()).toBe(true);
  });

  it('leaves the old unit if the new one cannot be written', async () => {
    await rewrite();
    const before = readFileSync(service(), 'utf8');
    mkdirSync(`${service()}.new`);
    expect(await rewrite('--user', 'root')).toMatchObject({ status: 2 });
    expect(readFileSync(service(), 'utf8')).toBe(before);
  });
});

describe('a service that runs as another user', () => {
  async function giveTo(lines: string): Promise<void> {
    await rewrite();
    appendFileSync(join(units(), 'farm.service'), `[Service]\n${lines}\n`);
  }

  it.each([
    ['User=farm', 'with --user farm;'],
    ['User=farm\nSockets=farm.socket', 'with --user farm --sockets;'],
  ])('is replaced by one of root with a warning, if it has %j', async (lines, options) => {
    for (const replace of [install, rewrite]) {
      await giveTo(lines);
      const { status, stderr } = await replace();
      expect(status).toBe(0);
      expect(stderr).toMatch(/^warning: the old farm.service runs as farm; .* runs as root\n/);
      expect(stderr).toContain(options);
      expect(await replace()).toMatchObject({ status: 0, stderr: '' });
    }
  });

  it('causes no warning if root is asked for, or if the unit is only printed', async () => {
    await giveTo('User=farm');
    expect(await runCommand(await commandNamed('unit'), top, ['unit'])).toMatchObject({ status: 0, stderr: '' });
    expect(await rewrite('--user', 'root')).toMatchObject({ status: 0, stderr: '' });
    expect(await rewrite()).toMatchObject({ status: 0, stderr: '' });
  });
});

describe('farm unit --install changes nothing', () => {
  function expectRefusal({ status, stderr }: CommandResult, errorText: string): void {
    expect({ status, stderr, orders: orders() }).toEqual({
      status: 2,
      stderr: expect.stringContaining(errorText),
      orders: [],
    });
  }

  it('without systemd', async () => {
    answer({ 'is-system-running': ['offline', 1] });
    expectRefusal(await install(), 'this machine is not running systemd (systemctl says: offline)');
    expect(existsSync(units())).toBe(false);
  });

  it('while a manually started server is running', async () => {
    expectRefusal(await whileServed(install), 'stop it with Ctrl-C');
  });

  it('while the service serves another farm', async () => {
    answer({ 'is-active farm.service': ['active', 0] });
    expectRefusal(await install(), 'serves another farm');
  });

  it.each([
    ['[Service]\n', 'was not made by farm unit'],
    ['# Made by: farm unit\nAssertPathExists=/srv/other/farm.yaml\n', 'belongs to the farm in /srv/other'],
  ])('if the unit is %j', async (text, errorText) => {
    mkdirSync(units());
    writeFileSync(join(units(), 'farm.service'), text);
    expectRefusal(await install(), errorText);
    expect(readFileSync(join(units(), 'farm.service'), 'utf8')).toBe(text);
  });

  it('if the unit is masked', async () => {
    mkdirSync(units());
    // An empty file masks a unit, as a link to /dev/null does.
    writeFileSync(join(units(), 'farm.service'), '');
    expectRefusal(await install(), 'systemctl unmask farm.service');
  });

  it.each([
    ['nobody', 'does not belong to nobody'],
    // A slash behind a name would make chown follow a link, whose target may also hold the users' homes.
    ['nobody', 'chown -R nobody: farm.yaml images overlays state\n'],
    ['no-such-user', 'useradd --system no-such-user'],
  ])('for the user %s', async (user, errorText) => {
    expectRefusal(await install('--user', user), errorText);
  });
});
