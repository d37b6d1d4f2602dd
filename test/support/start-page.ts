// Follows docs/getting-started/classroom.md verbatim, as root on a server with two powered-off PCs. The server is a
// lab's namespaces, behind the lab's router. Unlike on a real server, systemctl is a stub
// (test/machines/installs.test.ts uses the real one), farm is installed from its source, and the image is the shared test
// image. test/long/one-nic.test.ts installs the package and builds the image.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { type Lab, startLab } from '../../src/lab/lab.ts';
import type { MachineOptions } from '../../src/lab/lab-plan.ts';
import { planRouter } from '../../src/lab/router-plan.ts';
import { type Documented, documentedCommands, isShown } from './documented.ts';
import { kernelArgs, programsOf, provideImage, sharedImages, top } from './farm-under-test.ts';

export interface Room {
  readonly lab: Lab;
  /** The farm's directory, as it is seen outside of the lab. */
  readonly directory: string;
  /** Everything that the terminal has shown. */
  readonly shown: string;
}

/** The password typed at the guide's password prompts. */
export const typedPassword = 'chalk';
export const pcs = ['n1', 'n2'] as const;

/** The longest step is the boot of two emulated desktops. */
const stepSeconds = 600;

const systemctl = /* sh */ `#!/bin/sh
case $* in
  is-system-running) echo running ;;
  daemon-reload | 'enable farm.service') ;;
  'restart farm.service')
    start=$(sed -n 's/^ExecStart=//p' /etc/systemd/system/farm.service)
    setsid sh -c "exec $start --log-format json --kernel-args '$KERNEL_ARGS'" </dev/null >/srv/serve.log 2>&1 &
    for _ in $(seq 600); do grep -qs serve.ready /srv/serve.log && exit 0; sleep 0.1; done
    cat /srv/serve.log; exit 1 ;;
  *) exit 3 ;;
esac
`;

const bareServer = /* sh */ `
set -e
mount --bind "$1" /srv
for place in /run /etc/systemd/system; do mount -t tmpfs -o mode=755 none $place; done
`;

export const guide: string = join(top, 'docs/getting-started/classroom.md');

/** Starts the guide's network, with its PCs switched off and no server. The router's dnsmasq gets `routerOptions`. */
export function startGuideLab(
  scratch: string,
  hardware: readonly Omit<MachineOptions, 'name' | 'mac'>[],
  routerOptions: readonly string[] = [],
): Promise<Lab> {
  const address = { address: ipv4('10.11.0.1'), prefix: 24 };
  return startLab({
    directory: join(scratch, 'lab'),
    farmDirectory: scratch,
    supervisor: programsOf(scratch).supervisor,
    powerOn: false,
    network: { interface: 'eth0', address, router: { ...planRouter(address), options: routerOptions } },
    machines: hardware.map((each, index) => ({
      name: `n${index + 1}`,
      mac: mac(`52:54:00:12:34:5${6 + index}`),
      ...each,
    })),
    // The guide itself starts the server.
    serve: { command: 'sh', args: ['-c', `echo '{"event":"serve.ready"}'; exec sleep infinity`] },
  });
}

/**
 * Follows the guide with `image` instead of `classroom`. Throws at the first command that fails or whose output
 * differs. `settings` are added to farm.yaml before the PCs boot. The farm is sealed only if `sealed` is set.
 */
export async function followStartPage(
  image: string,
  hardware: { readonly memoryMiB: number; readonly screen?: boolean; readonly sound?: boolean },
  { settings = '', sealed = false } = {},
): Promise<Room> {
  provideImage(image);
  const scratch = join(top, '.farm', `start-${image}`);
  rmSync(scratch, { recursive: true, force: true });
  for (const name of ['bin', 'srv', 'sources']) mkdirSync(join(scratch, name), { recursive: true });
  writeFileSync(join(scratch, 'bin', 'systemctl'), systemctl, { mode: 0o755 });
  execFileSync('sh', ['-c', 'git ls-files -z | xargs -0 cp --parents -t "$0"', join(scratch, 'sources')], { cwd: top });
  const lab = await startGuideLab(
    scratch,
    pcs.map(() => ({ firmware: 'bios', ...hardware })),
  );
  try {
    await lab.exec('sh', ['-c', bareServer, 'sh', join(scratch, 'srv')]);
    const reader = new Reader(lab, scratch, image, sealed);
    const directory = join(scratch, 'srv', 'room');
    for (const step of documentedCommands(readFileSync(guide, 'utf8'))) {
      await reader.follow(step);
      if (!step.command.startsWith('farm init ')) continue;
      execFileSync('cp', ['-al', join(sharedImages, image), join(directory, 'images')]);
      appendFileSync(join(directory, 'farm.yaml'), settings);
    }
    symlinkSync(lab.directory, join(directory, '.lab')); // lets farm ssh find the lab
    return { lab, directory, shown: reader.shown };
  } catch (error) {
    await lab.down();
    throw error;
  }
}

class Reader {
  shown = '';
  private readonly lab: Lab;
  private readonly scratch: string;
  private readonly image: string;
  private readonly sealed: boolean;
  private cwd: string;

  constructor(lab: Lab, scratch: string, image: string, sealed: boolean) {
    this.sealed = sealed;
    this.lab = lab;
    this.scratch = scratch;
    this.image = image;
    this.cwd = join(scratch, 'sources');
  }

  async follow({ command: written, line, output: shown }: Documented): Promise<void> {
    if (written === 'npm run package:deb' || written === 'apt-get update') return;
    const command = written
      .replace('--image classroom', `--image ${this.image}`)
      .replace(/^apt-get install \S*farm_.*/, 'npm install && npm install -g .');
    const output = shown
      ?.replace(/^Build the image classroom(.*) y$/m, `Build the image ${this.image}$1 n`)
      .replace(/^(Can only administrators.*) n$/m, `$1 ${this.sealed ? 'n' : 'y'}`);
    const [program, ...words] = command.split(' ');
    const outside = this.cwd.replace(/^\/srv/, join(this.scratch, 'srv'));
    if (program === 'cd') this.cwd = words.join(' ');
    else if (program === 'cat') writeFileSync(join(outside, words.join(' ')), `${output}\n`);
    else {
      const { screen, status } = await this.type(command);
      this.shown += screen;
      if (status !== 0 || (output !== undefined && !isShown(output, screen)))
        throw new Error(`classroom.md:${line}: ${command}\n${screen}(status ${status})`);
    }
  }

  /** Types a command at a terminal, and follows the guide's instructions while it runs. */
  private async type(command: string): Promise<{ readonly screen: string; readonly status: number | null }> {
    const child = this.atTerminal(command);
    const limit = setTimeout(() => child.stdin?.write('\x03'), stepSeconds * 1000);
    let raw = '';
    const screen = (): string => stripVTControlCharacters(raw).replaceAll('\r', '');
    const press = (keys: string) => () => child.stdin?.write(keys);
    const switchOn = (pc: string) => () => this.lab.power(pc, 'on');
    const waiting = new Map<RegExp, () => unknown>([
      [/^Leave the addresses .*\[y\/N\]/m, press('y\r')],
      [/^Can only administrators.*\[y\/N\]/m, press(this.sealed ? 'n\r' : 'y\r')],
      [/^Let busy programs.*\[y\/N\]/m, press('\r')],
      [/^Start .*\[y\/N\]/m, press('y\r')],
      [/^Build .*\[y\/N\]/m, press('n\r')],
      [/^Password for \w+: /m, press(`${typedPassword}\r`)],
      [/^Once more: /m, press(`${typedPassword}\r`)],
      [/^waiting for 2 machines/m, switchOn('n1')],
      [/^n1 {2}id 1 /m, switchOn('n2')],
      [/^n1 .* up .*\nn2 .* up /m, press('q')],
    ]);
    child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      raw = (raw + text).slice(-20_000);
      for (const [sign, act] of waiting) if (sign.test(screen()) && waiting.delete(sign)) act();
    });
    const [status] = await once(child, 'close');
    clearTimeout(limit);
    return { screen: screen(), status };
  }

  private atTerminal(command: string): ChildProcess {
    const { scratch } = this;
    const settings = {
      PATH: `${join(scratch, 'bin')}:${process.env['PATH']}`,
      SHELL: '/bin/sh',
      KERNEL_ARGS: kernelArgs,
      npm_config_prefix: scratch,
    };
    const env = Object.entries({ ...settings, npm_config_prefer_offline: 'true', npm_config_audit: 'false' }).map(
      ([name, value]) => `${name}=${value}`,
    );
    const args = [
      '-C',
      this.cwd,
      ...env,
      'script',
      '-q',
      '-e',
      '-f',
      '-c',
      `stty rows 40 columns 200; ${command}`,
      '/dev/null',
    ];
    // npm needs the server's uplink, which a lab lacks.
    return command.startsWith('npm ')
      ? spawn('env', args, { stdio: ['pipe', 'pipe', 'inherit'] })
      : this.lab.spawn('env', args, ['pipe', 'pipe', 'inherit']);
  }
}
