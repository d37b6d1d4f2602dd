// Runs images/initramfs/trial-watch in busybox, on a virtual clock and with /proc, /sys and /run in a directory.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { imagesSource } from '../../../src/image/recipe.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

const hasBusybox = ['/bin/busybox', '/usr/bin/busybox'].some((path) => existsSync(path));

/** Shell functions override the programs that would touch this machine. The run ends after 1,000 virtual seconds. */
const programs = /* sh */ `
sleep() {
    read -r seconds _ <TOP/proc/uptime
    echo "$((\${seconds%.*} + $1 * 10)).00 0" >TOP/proc/uptime
    [ "\${seconds%.*}" -lt 1000 ] || { echo waits && exit 0; }
}
sh() { echo "$4" >TOP/state && cat TOP/order; }
reboot() { echo resets && exit 0; }
kill() { echo "$1" >>TOP/killed; }
arping() { :; }
ip() { cat TOP/addresses; }
dmesg() { cat TOP/log; }
`;

const booted = {
  order: '',
  log: '',
  killed: '',
  addresses: '2: eth0    inet 10.11.0.10/24 scope global eth0\n',
  'proc/uptime': '1.00 0\n',
  'proc/cmdline': 'farm.server=10.11.0.1 panic=120\n',
  'proc/sys/kernel/panic': '120\n',
  'proc/sys/kernel/random/boot_id': '0123abcd-0000-4000-8000-000000000000\n',
  'proc/1/status': 'Uid:\t0\t0\t0\t0\n',
  'dev/tty1': '',
  'sys/class/net/eth0/device/vendor': '',
  'sys/class/net/eth0/statistics/rx_packets': '0\n',
  'run/farm/trial/network': '10.11.0.1 52:54:00:00:00:01 10.11.0.10\n',
  'run/farm/trial/root': '\n',
};

function watch(changes: Readonly<Record<string, string>>, prepare?: (top: string) => void) {
  const top = temporaryDirectory();
  for (const [path, content] of Object.entries({ ...booted, ...changes })) {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), content);
  }
  prepare?.(top);
  const script = readFileSync(join(imagesSource, 'initramfs/trial-watch'), 'utf8').replace(
    /(?<![\w.*}-])\/(?!dev\/(null|pts))(?=(proc|sys|dev|run)\b)/g,
    `${top}/`,
  );
  const args = ['sh', '-c', programs.replaceAll('TOP', top) + script, 'sh', 'small/0123456789ab', '120'];
  const outcome = execFileSync('busybox', args, { encoding: 'utf8' }).trim() || 'ends';
  return { outcome, read: (path: string) => readFileSync(join(top, path), 'utf8').trim() };
}

const process = (uid: number) => ({ 'proc/77/status': `Uid:\t${uid}\t${uid}\t${uid}\t${uid}\n` });
const rootAtConsole = { 'run/systemd/sessions/1': 'UID=0\nCLASS=user-early\nTTY=tty1\n' };
const consoleLogin = { 'proc/cmdline': 'farm.console_login panic=120\n' };

describe.runIf(hasBusybox)('the process that watches a trial', () => {
  it.each([
    ['resets', 'nobody is there', {}],
    ['resets', 'only a login screen runs', process(60_578)],
    ['resets', 'the console has logged root in by itself', { ...rootAtConsole, ...consoleLogin }],
    ['waits', 'a user has a process', process(1000)],
    ['waits', 'a user of Active Directory has one', process(1_234_401_105)],
    ['waits', 'root has logged in at the console', rootAtConsole],
    ['waits', 'root has logged in by SSH', { ...consoleLogin, 'run/systemd/sessions/2': 'UID=0\nCLASS=user\n' }],
    ['ends', 'somebody has a shell in the initramfs', { 'run/farm/trial/stop': '' }],
  ])('%s on the order `reset` if %s', (expected, _, files) => {
    expect(watch({ order: 'reset\n', ...files }).outcome).toBe(expected);
  });

  it('waits once somebody has typed at a console that has logged root in by itself', () => {
    const type = (top: string) => utimesSync(join(top, 'dev/tty1'), new Date(Date.now() + 60_000), new Date());
    expect(watch({ order: 'reset\n', ...rootAtConsole, ...consoleLogin }, type).outcome).toBe('waits');
  });

  it.each([
    ['waits', 'somebody has typed into a shell', 'bash', 60_000],
    ['resets', 'nobody has typed into the shell', 'bash', -60_000],
    ['resets', 'somebody has typed at the login prompt', 'agetty', 60_000],
  ])('%s in a root without logind if %s at a console', (expected, _, program, typedInMs) => {
    const open = (top: string) => {
      mkdirSync(join(top, 'proc/77/fd'));
      symlinkSync(join(top, 'dev/tty1'), join(top, 'proc/77/fd/0'));
      utimesSync(join(top, 'dev/tty1'), new Date(Date.now() + typedInMs), new Date());
    };
    expect(watch({ order: 'reset\n', ...process(0), 'proc/77/comm': `${program}\n` }, open).outcome).toBe(expected);
  });

  const noLease = { 'run/farm/trial/network': '' };
  it.each([
    ['waits', 'the node has its address', {}],
    [
      'waits',
      'it has no lease, but receives packets',
      { ...noLease, 'sys/class/net/eth0/statistics/rx_packets': '3\n' },
    ],
    ['resets', 'no NIC has ever received a packet', noLease],
    ['resets', 'its root has lost the address', { addresses: '' }],
    ['waits', 'its root has lost the address while a user works', { addresses: '', ...process(1000) }],
  ])('%s without a server if %s', (expected, _, files) => {
    expect(watch(files).outcome).toBe(expected);
  });

  it.each([
    ['panic=120', '120', '0'],
    ['panic=10 quiet panic=120', '120', '10'],
    ['panic=120', '5', '5'],
  ])('ends a trial with "%s" and kernel.panic=%s by leaving %s', (commandLine, panic, left) => {
    const files = { order: 'end\n', 'proc/cmdline': `${commandLine}\n`, 'proc/sys/kernel/panic': `${panic}\n` };
    const { outcome, read } = watch(files);
    expect([outcome, read('proc/sys/kernel/panic')]).toEqual(['ends', left]);
  });

  const freezeArgs = 'oops=panic softlockup_panic=1 nmi_watchdog=panic';
  const settings = ['panic_on_oops', 'softlockup_panic', 'hardlockup_panic'].map((name) => `proc/sys/kernel/${name}`);
  const armed = {
    ...Object.fromEntries(settings.map((path) => [path, '1\n'])),
    'proc/cmdline': `${freezeArgs} panic=120\n`,
    'run/farm/trial/feeder-55': '',
    'proc/55/cmdline': 'watchdog\0-F\0',
    'run/farm/trial/feeder-56': '',
    'proc/56/cmdline': 'bash\0',
  };
  it.each([
    ['stays armed while nobody is there', { order: 'wait\n' }, ['', '1', '1', '1']],
    ['is disarmed at the end', { order: 'end\n' }, ['55', '0', '0', '0']],
    ['is disarmed when a user comes', { order: 'wait\n', ...process(1000) }, ['55', '0', '0', '0']],
    ['is disarmed by a shell in the initramfs', { 'run/farm/trial/stop': '' }, ['55', '0', '0', '0']],
    [
      "keeps the profile's own argument",
      { order: 'end\n', 'proc/cmdline': `oops=panic ${freezeArgs} panic=120\n` },
      ['55', '1', '0', '0'],
    ],
  ])('the reset after a freeze %s', (_, files, expected) => {
    expect(['killed', ...settings].map(watch({ ...armed, ...files }).read)).toEqual(expected);
  });

  const readsWait = (reason: string): string =>
    `farm-pack: cannot get /images/small/0123456789ab/root.squashfs from the server: ${reason}; reads wait\n`;
  it.each([
    ['trial-stalled', 'nfs: server 10.11.0.1 not responding, still trying\n'],
    ['trial-root', 'nfs: server 10.11.0.1 not responding, still trying\nnfs: server 10.11.0.1 OK\n'],
    ['trial-stalled', `${readsWait('Connection timed out')}nfs: server 10.11.0.1 OK\n`],
    ['trial-root', `${readsWait('Connection timed out')}farm-pack: the server delivers again\n`],
    ['trial-root', readsWait('it sent wrong bytes')],
    ['trial-root', readsWait('No such file or directory')],
  ])('reports %s after the kernel has logged %j', (state, log) => {
    expect(watch({ order: 'end\n', log }).read('state')).toBe(state);
  });
});
