// Tests farm power and farm console with the real ipmitool against OpenIPMI's BMC simulator, ipmi_sim(1).
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { inside, ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const command = fileURLToPath(new URL('../../../bin/farm', import.meta.url));
const directory = mkdtempSync(join(tmpdir(), 'farm-ipmi-'));
const space = `hipmi${process.pid % 10_000}`;
const write = (name: string, text: string, mode = 0o600): void => writeFileSync(join(directory, name), text, { mode });
const isOn = (): boolean => readFileSync(join(directory, 'power'), 'utf8').trim() === '1';

const chassis = /* sh */ `#!/bin/sh
case "$1 $2" in
  'get power') echo "power:$(cat power)" ;;
  'set power') echo "$3" > power ;;
  'set shutdown') echo 0 > power ;;
esac
`;

/**
 * The simulator enforces session privileges but grants any level at login. test/power/ipmi.test.ts covers refused
 * logins.
 */
const settings = `name "bmc"
set_working_mc 0x20
startlan 1
  addr 127.0.0.1 6230
  priv_limit admin
  guid 0123456789abcdef0123456789abcdef
endlan
chassis_control "./chassis"
sol "tcp:127.0.0.1:6231" 115200
user 2 true "ann" "geheim" admin 10 md5
`;

/** The machine behind the serial port answers in capitals. */
const serialPort = /* js */ `net
  .createServer((line) => line.on('data', (typed) => line.write(String(typed).toUpperCase())))
  .listen(6231, '127.0.0.1', console.log)`;

beforeAll(async () => {
  makeSpaces([space]);
  execFileSync(command, [
    'init',
    directory,
    '--no-sealed',
    '--name',
    'lab',
    '--interface',
    'eth1',
    '--address',
    '10.11.0.1/24',
  ]);
  execFileSync(command, ['-C', directory, 'add-node', '52:54:00:12:34:56']);
  write('bmc', 'geheim\n');
  write('wrong', 'falsch\n');
  write('chassis', chassis, 0o700);
  write('board', 'mc_setbmc 0x20\nmc_add 0x20 0 no-device-sdrs 1 1 0 0x9f 1 1\nmc_enable 0x20\n');
  write('lan.conf', settings);
  const port = spawn('ip', ['netns', 'exec', space, process.execPath, '-e', serialPort]);
  await once(port.stdout, 'data');
  spawn('ip', ['netns', 'exec', space, 'ipmi_sim', '-n', '-c', 'lan.conf', '-f', 'board', '-s', '.'], {
    cwd: directory,
    stdio: 'ignore',
  });
  await vi.waitFor(() => expect(String(ip('netns', 'exec', space, 'ss', '-uln'))).toContain(':6230'), {
    timeout: 30_000,
  });
});
beforeEach(() => write('power', '0'));
afterAll(() => {
  removeNamespaces([space]);
  rmSync(directory, { recursive: true });
});

function useController(more: object): void {
  // Without `cipher` ipmitool waits ten seconds for a list of cipher suites, which the simulator never sends.
  const ipmi = { address: '127.0.0.1:6230', user: 'ann', password_file: 'bmc', cipher: 3, ...more };
  execFileSync(command, ['-C', directory, 'node', 'set', 'n1', `power=${JSON.stringify({ ipmi })}`]);
}

const power = (...words: readonly string[]): Promise<string> =>
  inside(space, process.execPath, [command, '-C', directory, 'power', ...words, 'n1']);

it.each([{}, { privilege: 'operator' }])('a machine is switched on and off with %j', async (more) => {
  useController(more);
  expect(await power('on')).toBe('n1  ipmi  told  Chassis Power Control: Up/On\n\nstatus 0\n');
  expect(isOn()).toBe(true);
  expect(await power('off', '--soft')).toContain('status 0');
  expect(isOn()).toBe(false);
});

it('a plain user sees the state, and is told which privilege power control needs', async () => {
  useController({ privilege: 'user' });
  expect(await power('status')).toBe('n1  ipmi  off\n\nstatus 0\n');
  expect(await power('on')).toMatch(/does not let user ann do that as user\n.*operator.*\n\nstatus 1/);
  expect(isOn()).toBe(false);
});

it.each([
  [{ password_file: 'wrong' }, 'refuses the password of user ann'],
  [{ user: 'bob' }, 'has no user bob'],
  [{ cipher: 17 }, 'refuses the cipher suite'],
])('%j is named as the cause of a refusal', async (more, errorText) => {
  useController(more);
  expect(await power('on')).toContain(errorText);
  expect(isOn()).toBe(false);
});

/** Runs `farm console` at a terminal. */
function openConsole(options = '') {
  const line = `'${command}' -C '${directory}' console n1 ${options}`;
  const child = spawn('ip', ['netns', 'exec', space, 'script', '-qefc', line, '/dev/null']);
  onTestFinished(() => void child.kill());
  let screen = '';
  child.stdout.on('data', (chunk) => (screen += chunk));
  return {
    type: (text: string) => child.stdin.write(text),
    shows: (text: string) => expect.poll(() => screen, { timeout: 40_000 }).toContain(text),
    status: once(child, 'close').then(([status]) => status),
  };
}

it('the console carries text both ways, and a second session takes it only with --force', async () => {
  useController({});
  await openConsole().shows('SOL Session operational');
  const refused = openConsole();
  await refused.shows('add --force');
  expect(await refused.status).toBe(2);
  const session = openConsole('--force');
  await session.shows('SOL Session operational');
  session.type('hello\r');
  await session.shows('HELLO');
  session.type('\r~.');
  expect(await session.status).toBe(0);
});

it('a node without a controller has no console', async () => {
  execFileSync(command, ['-C', directory, 'node', 'set', 'n1', 'power=wol']);
  await openConsole().shows('n1 has no management controller');
});
