// A classroom PC without an emulator: the image's systemd, LightDM and Xfce in a container, driven by xdotool.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, vi } from 'vitest';
import { quoted } from '../../../src/base/shell.ts';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { templateValues } from '../../../src/overlays/values.ts';
import { renderOverlay } from '../../../src/templating/render.ts';
import { readOverlaySources } from '../../../src/templating/sources.ts';
import { checkout } from '../../support/checkout.ts';
import type { Place } from '../../support/screen.ts';

export const patiently = { timeout: 300_000, interval: 1000 };

const script = join(checkout, 'test/long/desktop/container.sh');
const tools = ['xvfb', 'xdotool', 'wmctrl', 'scrot', 'ffmpeg'];
/** The overlay's files that need a real boot or the server. pam_unix checks the passwords instead. */
const forRealNodes =
  /^etc\/(fstab|resolv|systemd\/(network|.*farm-(agent|offline|exams))|pam\.d\/common-(auth|password))/;
/** In the login dialog of a PC that allows guests. */
const places = { userList: [740, 343], name: [700, 370], guestButton: [752, 439] } as const;

export class Pc {
  private readonly scratch: string;
  private readonly child: ChildProcess;

  /** `config` is the text of a farm.yaml with the node n1. `scratch` may have a site's overlay in overlays/root. */
  constructor(imageVersion: string, scratch: string, config: string) {
    this.scratch = scratch;
    execFileSync('unshare', ['--mount', 'sh', script, 'install', imageVersion, scratch, ...tools], {
      timeout: 900_000,
    });
    writeOverlay(join(imageVersion, 'root'), scratch, config);
    const namespaces = ['--mount', '--pid', '--net', '--uts', '--ipc', '--cgroup', '--fork', '--kill-child'];
    const enter = 'mkdir -p "$0" && echo $$ >"$0/cgroup.procs" && exec unshare "$@"';
    const args = ['-c', enter, cgroup(), ...namespaces, 'sh', script, 'boot', imageVersion, scratch];
    this.child = spawn('sh', args, { stdio: ['ignore', 'ignore', 'inherit'] });
  }

  async booted(): Promise<void> {
    await vi.waitUntil(() => existsSync(`/proc/${this.init()}/root/run/lightdm/root/:0`), patiently);
  }

  private init(): string {
    const { pid } = this.child;
    return readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim() || 'none';
  }

  /** Runs a shell command as root, and returns its output. Throws if it fails. */
  asRoot(line: string): string {
    const env = ['PATH=/usr/sbin:/usr/bin', 'LANG=C.UTF-8', 'DISPLAY=:0', 'XAUTHORITY=/run/lightdm/root/:0'];
    const args = [
      '-t',
      this.init(),
      '-m',
      '-p',
      '-n',
      '-u',
      '-i',
      '-r',
      '-w',
      'env',
      '-i',
      ...env,
      'bash',
      '-ec',
      line,
    ];
    const { status, stdout, stderr } = spawnSync('nsenter', args, { encoding: 'utf8', timeout: patiently.timeout });
    if (status !== 0) throw new Error(`status ${status} of ${line}\n${stdout}${stderr}`);
    return stdout.trim();
  }

  /** Runs a shell command as the panel would: with its user, environment, cgroup and root. */
  run(line: string): string {
    return this.asRoot(`panel=$(pgrep -xn xfce4-panel); uid=$(stat -c %u /proc/$panel)
      echo $$ >/sys/fs/cgroup/user.slice/$(sed -n 's|^0::.*/user.slice/||p' /proc/$panel/cgroup)/cgroup.procs
      mapfile -d '' env </proc/$panel/environ
      exec nsenter -t $panel -m -r setpriv --reuid $uid --regid $uid --init-groups env -i "\${env[@]}" sh -ec ${quoted(`cd; ${line}`)}`);
  }

  open(program: string): void {
    this.run(`setsid --fork ${program} </dev/null >/dev/null 2>&1`);
  }

  click([x, y]: Place): void {
    this.asRoot(`xdotool mousemove ${x} ${y} click 1`);
  }

  press(...keys: readonly string[]): void {
    this.asRoot(`xdotool key --delay 300 ${keys.join(' ')}`);
  }

  /** Returns a line for each window, with its class and title. */
  windows(): string {
    return this.asRoot('wmctrl -lx 2>/dev/null || true');
  }

  async shows(window: RegExp): Promise<void> {
    await expect.poll(() => this.windows(), patiently).toMatch(window);
  }

  /** Saves a screenshot in the scratch directory. */
  keepScreen(name: string): void {
    this.asRoot('scrot --overwrite /run/screen.png');
    writeFileSync(join(this.scratch, `${name}.png`), readFileSync(`/proc/${this.init()}/root/run/screen.png`));
  }

  async showsLoginDialog(): Promise<void> {
    const search = 'xdotool search --onlyvisible --class lightdm-gtk-greeter 2>/dev/null || true';
    await expect.poll(() => this.asRoot(search), patiently).not.toBe('');
  }

  /** A new dialog loses keys, and it clears the password after checking the name, so this may take several tries. */
  async logIn(user: string, password: string): Promise<void> {
    await this.showsLoginDialog();
    const isLoggedIn = () => this.asRoot('ls /run/lightdm').split('\n').includes(user);
    for (let tries = 0; tries < 5 && !isLoggedIn(); tries++) {
      this.click(places.name);
      this.asRoot(`xdotool sleep 2 key ctrl+a type ${user}; xdotool key Tab sleep 4 key ctrl+a type ${password}`);
      this.press('Return');
      for (let second = 0; second < 15 && !isLoggedIn(); second++) await delay(1000);
    }
    await this.showsDesktop();
  }

  async logInAsGuest(): Promise<void> {
    await this.showsLoginDialog();
    this.click(places.userList);
    this.asRoot('xdotool sleep 3 key Up Return sleep 3');
    this.click(places.guestButton);
    await this.showsDesktop();
  }

  private async showsDesktop(): Promise<void> {
    await this.shows(/xfdesktop/);
    await expect.poll(() => this.asRoot('pgrep -x xss-lock || true'), patiently).not.toBe('');
  }

  async logOut(): Promise<void> {
    this.open('xfce4-session-logout --logout --fast');
    await this.showsLoginDialog();
  }

  async switchOff(): Promise<void> {
    const ended = once(this.child, 'exit');
    process.kill(Number(this.init()), 'SIGKILL');
    await ended;
    execFileSync('find', [cgroup(), '-depth', '-type', 'd', '-delete']);
  }
}

function cgroup(): string {
  const [top] = execFileSync('findmnt', ['-nt', 'cgroup2', '-o', 'target'], { encoding: 'utf8' }).split('\n');
  return `${top}/farm-desktop-${process.pid}`;
}

function writeOverlay(imageRoot: string, scratch: string, config: string): void {
  const sources = readOverlaySources([...builtinOverlays, join(scratch, 'overlays/root')]);
  const files = renderOverlay(sources, templateValues(parseFarm(config, scratch), Buffer.alloc(32), ''));
  // A tagged version follows the plain one, and replaces it. The farm has one node and one network.
  for (const { path: tagged, body, mode, isPrepended } of files) {
    const path = tagged.replace(/\$\$.*?\$\$/g, '');
    const ofImage = join(imageRoot, path);
    const target = join(scratch, 'overlay', path);
    if (forRealNodes.test(path) || (isPrepended && !existsSync(ofImage))) continue;
    mkdirSync(dirname(target), { recursive: true });
    rmSync(target, { force: true });
    if (body.kind === 'symlink') symlinkSync(body.target, target);
    else {
      const own = body.kind === 'bytes' ? body.bytes : readFileSync(body.path);
      writeFileSync(target, isPrepended ? Buffer.concat([own, readFileSync(ofImage)]) : own, { mode });
    }
  }
}
