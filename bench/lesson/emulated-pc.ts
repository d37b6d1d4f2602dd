// An emulated PC with the classroom image, at which a pupil logs in and opens programs.
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { mac } from '../../src/base/addresses.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { command, farm, labOf, makeFarm, onConsole } from '../../test/support/farm-under-test.ts';
import { lookAt, type Place, type Screen } from '../../test/support/screen.ts';

export const image = 'classroom';
const pupil = 'ann';
const password = 'oakandbirch7';
const machine = {
  name: 'n1',
  mac: mac('52:54:00:12:34:56'),
  memoryMiB: 1536,
  screen: true,
  firmware: 'bios',
} as const;
const stepSeconds = 900;
/** The PC has settled when it has had no major page fault for this time. */
const quietSeconds = 15;
/** The most such periods that it gets to settle. */
const quietPeriodsMax = 16;
const listWindows = 'LC_ALL=C.UTF-8 XAUTHORITY=/run/lightdm/root/:0 xwininfo -display :0 -root -tree';

/** A pixel that is light only while the login dialog is shown, and that dialog's field for the name. */
const loginDialog: Place = [478, 470];
const nameField: Place = [760, 351];

const programs = {
  firefox: { words: 'firefox-esr', title: 'Mozilla Firefox' },
  writer: { words: 'libreoffice --writer', title: 'LibreOffice Writer' },
};

/** Returns the directory of a farm that has the PC, as n1, and the pupil. */
export function makePcFarm(name: string, root: 'nfs' | 'stream', kernelArgs: readonly string[] = []): string {
  const directory = makeFarm(`lesson-${name}`, image);
  const config = join(directory, 'farm.yaml');
  const settings = [`root: ${root}`, 'shared: [/home]', `kernel_args: ${JSON.stringify(kernelArgs)}`];
  const lines = settings.map((line) => `\n    ${line}`).join('');
  writeFileSync(config, readFileSync(config, 'utf8').replace(`    image: ${image}`, `$&${lines}`));
  cpSync('/usr/bin/xwininfo', join(directory, 'overlays/root/usr/local/bin/xwininfo'));
  farm(directory, 'add-node', machine.mac);
  execFileSync(process.execPath, [command, '-C', directory, 'user', 'add', pupil], { input: `${password}\n` });
  return directory;
}

export class EmulatedPc implements AsyncDisposable {
  readonly lab: Lab;
  private readonly directory: string;
  private screen: Screen | undefined;

  private constructor(lab: Lab, directory: string) {
    this.lab = lab;
    this.directory = directory;
  }

  /** Starts the farm's server. The PC is still off. */
  static async of(directory: string): Promise<EmulatedPc> {
    const lab = await labOf(directory, { machines: [machine], powerOn: false, masksNothing: true });
    return new EmulatedPc(lab, directory);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.screen?.leave();
    await this.lab.down();
  }

  /** Runs a command as root, and returns its output. */
  run(line: string): Promise<string> {
    return onConsole(this.lab, machine.name, line, stepSeconds);
  }

  /** Resolves when the PC shows its login dialog. */
  async switchOn(): Promise<void> {
    await this.lab.power(machine.name, 'on');
    if (!(await this.awaitLoginDialog(true, stepSeconds))) throw new Error('the login dialog does not appear');
  }

  /** Resolves when the desktop has its panel. A busy dialog loses keys, so this tries again. */
  async logIn(): Promise<void> {
    const screen = await this.look();
    for (let tries = 0; tries < 3; tries++) {
      await screen.click(nameField);
      await screen.press(['end', ...Array.from(pupil + password, () => 'backspace'), ...pupil, 'tab']);
      await delay(5000);
      await screen.press([...password, 'ret']);
      if (await this.awaitLoginDialog(false, 90)) return this.awaitWindow('xfce4-panel');
    }
    throw new Error('the login dialog does not accept the pupil');
  }

  /** Resolves when the program has its window. */
  async open(program: keyof typeof programs): Promise<void> {
    const { words, title } = programs[program];
    const session = `LANG=C.UTF-8 DISPLAY=:0 DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/$(id -u ${pupil})/bus`;
    const asPupil = `setpriv --reuid ${pupil} --regid ${pupil} --init-groups --reset-env`;
    await this.run(`${asPupil} env -C /home/${pupil} ${session} setsid --fork ${words} </dev/null >/dev/null 2>&1`);
    await this.awaitWindow(title);
  }

  /** Waits until the PC has stopped reading, and saves a screenshot of that name in the farm's directory. */
  async settle(name: string): Promise<void> {
    const faults = '$(grep pgmajfault /proc/vmstat)';
    const isQuiet = `before=${faults}; sleep ${quietSeconds}; [ "$before" = "${faults}" ]`;
    await this.run(`for _ in $(seq ${quietPeriodsMax}); do if ${isQuiet}; then break; fi; done`);
    const screen = await this.look();
    await screen.press(['shift']);
    await screen.savePng(join(this.directory, `${name}.png`));
  }

  private async look(): Promise<Screen> {
    this.screen ??= await lookAt(this.lab, machine.name);
    return this.screen;
  }

  private async awaitWindow(title: string): Promise<void> {
    await this.run(`until ${listWindows} | grep -q '${title}'; do sleep 2; done`);
  }

  /** Returns false if the dialog has not appeared, or disappeared, in time. */
  private async awaitLoginDialog(isShown: boolean, seconds: number): Promise<boolean> {
    const screen = await this.look();
    for (let waited = 0; waited < seconds; waited++) {
      if ((await screen.brightness(loginDialog)) > 200 === isShown) return true;
      await delay(1000);
    }
    return false;
  }
}
