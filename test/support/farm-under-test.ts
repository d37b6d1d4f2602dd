// Creates farms for the boot tests through the CLI, and drives their machines by console.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fetchStatus } from '../../src/cli/farm-status.ts';
import { loadFarm } from '../../src/config/config.ts';
import { emulationKernelArgs, type Lab, type LabOptions, labKernelArgs, startLab } from '../../src/lab/lab.ts';
import { consoleLog } from '../../src/lab/lab-files.ts';
import type { ServeCommand } from '../../src/lab/lab-plan.ts';
import { planRouter } from '../../src/lab/router-plan.ts';
import type { NodeStatus } from '../../src/nodes/machines/status-response.ts';
import { buildImageOnce } from './build-once.ts';
import { checkout } from './checkout.ts';
import { timeoutFactor } from './time-limits.ts';
import { waitForText } from './wait-for-text.ts';

export const top: string = checkout;
export const command: string = join(top, 'bin', 'farm');
const supervisor: string = join(top, 'dist', 'lab', 'supervisor.js');

/** Images are built once and shared across test files and runs. A test that changes one calls `useOwnImages`. */
export const sharedImages: string = join(top, '.farm', 'images');

/** Returns the command's output. Its standard error is printed, and is also part of the error if it fails. */
export function farm(directory: string, ...args: readonly string[]): string {
  return execFileSync(process.execPath, [command, '-C', directory, ...args], { encoding: 'utf8' });
}

/** Runs `farm image build`. A desktop takes longer on a busy host than bounded-processes.ts allows other commands. */
export function runImageBuild(directory: string, recipe: string): void {
  execFileSync(process.execPath, [command, '-C', directory, 'image', 'build', recipe], { timeout: 1_800_000 });
}

/** Builds one of farm's own recipes in `sharedImages`, unless that is done. */
export function provideImage(image = 'debian-13'): void {
  buildImageOnce(join(sharedImages, image), () => runImageBuild(initFarm(`build-${image}`), image));
}

/** Creates a fresh farm in `.farm/<name>` with the given image and root autologin on the consoles. */
export function makeFarm(name: string, image = 'debian-13'): string {
  provideImage(image);
  const directory = initFarm(name);
  prepareForTests(directory, image);
  return directory;
}

function initFarm(name: string): string {
  const directory = join(top, '.farm', name);
  rmSync(directory, { recursive: true, force: true });
  execFileSync(process.execPath, [
    command,
    'init',
    directory,
    '--no-sealed',
    '--name',
    name,
    '--interface',
    'farm0',
    '--address',
    '10.11.0.1/24',
    '--range',
    '10.11.0.11-10.11.0.99',
  ]);
  rmSync(join(directory, 'images'), { recursive: true });
  mkdirSync(sharedImages, { recursive: true });
  symlinkSync(sharedImages, join(directory, 'images'));
  return directory;
}

/** Replaces bash, which redraws its output, by a shell without prompt, echo, line editing or kernel messages. */
export const plainShellProfile = "stty -echo\ndmesg -n 1\nexport PS1=''\nexec sh\n";

/** Changes what `farm init` has written: root logs in on the consoles, and nothing is shared or migrates. */
export function prepareForTests(directory: string, image = 'debian-13'): void {
  const config = join(directory, 'farm.yaml');
  // Shared paths are opt-in: machines boot faster without them, and some images cannot mount them.
  const text = readFileSync(config, 'utf8')
    .replace('    image: debian-13', `    image: ${image}`)
    .replace(/^ {4}shared:.*\n/m, '');
  writeFileSync(config, text.replace('    # console_login: true', '    console_login: true'));
  // Load-generating loops must stay on their node.
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^ {4}openmosix: .*\n/m, ''));
  const root = join(directory, 'overlays', 'root', 'root');
  mkdirSync(root, { recursive: true });
  writeFileSync(join(root, '.bash_profile'), plainShellProfile);
}

/** On busy hosts udev can exceed systemd's 90 s to find the serial port, leaving no console login. */
const patientDevices = 'systemd.default_device_timeout_sec=600';

export const kernelArgs: string = `${labKernelArgs} ${patientDevices}`;

/** Returns the built programs that a lab runs. */
export function programsOf(
  directory: string,
  program = command,
  args = kernelArgs,
): { readonly serve: ServeCommand; readonly supervisor: string } {
  return {
    serve: {
      command: process.execPath,
      args: [program, '-C', directory, 'serve', '--log-format', 'json', '--kernel-args', args],
    },
    supervisor,
  };
}

/** Starts a lab with `farm serve` and a machine per node, unless `machines` is given. */
export async function labOf(
  directory: string,
  {
    memoryMiB = 512,
    machines,
    powerOn,
    tpm = false,
    program,
    masksNothing = false,
    router,
  }: {
    readonly memoryMiB?: number;
    readonly machines?: LabOptions['machines'];
    readonly powerOn?: boolean;
    readonly tpm?: boolean;
    /** Another `farm` to serve with. */
    readonly program?: string;
    /** Starts the units that a lab leaves out, as a real PC does. */
    readonly masksNothing?: boolean;
    /** Adds a router, whose dnsmasq gets these further options. */
    readonly router?: readonly string[];
  } = {},
): Promise<Lab> {
  const { nodes, networks } = loadFarm(directory);
  const [network] = networks;
  if (network === undefined) throw new Error(`no network in ${directory}`);
  const address = { address: network.server, prefix: network.subnet.prefix };
  return await startLab({
    directory: join(directory, '.lab'),
    farmDirectory: directory,
    network: {
      interface: network.link.interface,
      address,
      ...(router !== undefined && { router: { ...planRouter(address), options: router } }),
    },
    machines:
      machines ??
      nodes.flatMap(({ name, mac }) =>
        mac === undefined ? [] : [{ name, mac, memoryMiB, tpm, firmware: 'bios' as const }],
      ),
    ...programsOf(directory, program, masksNothing ? `${emulationKernelArgs} ${patientDevices}` : kernelArgs),
    ...(powerOn === undefined ? {} : { powerOn }),
  });
}

/** Polls `farm status` until `test` holds for all named nodes. The error shows their stages and consoles. */
export async function waitForNodes(
  directory: string,
  names: readonly string[],
  test: (node: NodeStatus) => boolean,
  seconds: number,
): Promise<readonly NodeStatus[]> {
  const limitSeconds = timeoutFactor * seconds;
  const end = Date.now() + limitSeconds * 1000;
  for (;;) {
    const nodes = (await fetchStatus(directory)).nodes.filter(({ name }) => names.includes(name));
    if (nodes.length === names.length && nodes.every(test)) return nodes;
    if (Date.now() > end) {
      const stages = JSON.stringify(nodes.map(({ name, stage, detail }) => ({ name, stage, detail })));
      const consoles = nodes.filter((node) => !test(node)).map(({ name }) => consoleTail(directory, name));
      throw new Error([`after ${limitSeconds} s: ${stages}`, ...consoles].join('\n'));
    }
    await delay(500);
  }
}

/** The next test's farm replaces the log. A kernel crash is shown from its first line, which names the fault. */
function consoleTail(directory: string, name: string): string {
  const log = consoleLog(join(directory, '.lab'), name);
  const text = existsSync(log) ? readFileSync(log, 'latin1') : 'no console log';
  const crash = text.search(/Oops: |BUG: |kernel BUG at |Kernel panic /);
  return `${name}: ${crash < 0 ? text.slice(-3000) : text.slice(crash, crash + 6000)}`;
}

let marks = 0;

/** Runs a command in a machine's root console and returns its output. Throws on timeout. */
export async function onConsole(lab: Lab, machine: string, line: string, seconds = 90): Promise<string> {
  const mark = `mark${++marks}x${process.pid}`;
  const log = lab.consoleLog(machine);
  const socket = connect(lab.consoleSocket(machine));
  socket.on('error', () => {}); // the wait below reports the failure
  // QEMU logs a byte twice if its client is slow, so drain the socket, and disconnect once the command starts.
  socket.resume();
  const limitSeconds = timeoutFactor * seconds;
  const failed = (): Error =>
    new Error(`${machine} did not finish within ${limitSeconds} s: ${line}\n${readFileSync(log, 'utf8').slice(-2000)}`);
  const end = AbortSignal.timeout(limitSeconds * 1000);
  try {
    // A login in progress drops type-ahead, so retry until the shell responds. The marker is typed in halves so that
    // its echo does not match.
    const probe = () => socket.write(`echo '${mark}'-'ready'\r`);
    probe();
    const retries = setInterval(probe, 1000);
    const ready = await waitForText(log, new RegExp(`${mark}-ready`), end).finally(() => clearInterval(retries));
    if (ready === undefined) throw failed();
    socket.write(`echo '${mark}'-'begin'; { ${line}\n }; echo '${mark}'-'end' $?\r`);
    if ((await waitForText(log, new RegExp(`${mark}-begin\\r?\\n`), end)) === undefined) throw failed();
    socket.destroy();
    const found = await waitForText(log, new RegExp(`${mark}-begin\\r?\\n([\\s\\S]*?)${mark}-end (\\d+)`), end);
    if (found === undefined) throw failed();
    // Strip kernel messages, which share the console.
    const text = (found[1] ?? '')
      .replaceAll('\r', '')
      .replace(/^\[ *\d+\.\d{6}\] .*\n/gm, '')
      .replaceAll(`${mark}-ready\n`, '')
      .trim();
    if (found[2] !== '0') throw new Error(`${machine}: status ${found[2]} of ${line}\n${text}`);
    return text;
  } finally {
    socket.destroy();
  }
}
