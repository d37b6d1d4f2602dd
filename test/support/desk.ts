// A user at a classroom PC of a lab: logs in, looks at the screen, and runs commands in the desktop's session.
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { quoted } from '../../src/base/shell.ts';
import { farm } from './farm-under-test.ts';
import { lookAt, type Place, type Screen } from './screen.ts';
import type { Room } from './start-page.ts';

/** Positions that are white or light grey while their window is shown. The wallpapers are dark. */
const landmarks = {
  loginDialog: [478, 470],
  /** With `guest: true`. The open list is blue here, and the dialog has no upper part while the guest is chosen. */
  closedUserList: [740, 352],
  upperLoginDialog: [478, 300],
  panel: [900, 780],
  /** The white mouse on the wallpaper. */
  wallpaper: [920, 400],
  filesWindow: [400, 440],
  unlockDialog: [500, 335],
  /** The padlock of a screen that the teacher has locked. */
  padlock: [640, 480],
  veyonWindow: [1100, 400],
  veyonDemoMenu: [443, 171],
  /** Places in Veyon's picture of the only other PC. */
  watchedPanel: [400, 680],
  watchedWallpaper: [645, 367],
  watchedFilesWindow: [70, 400],
} as const satisfies Record<string, Place>;
type Landmark = keyof typeof landmarks;

/** In the login dialog, with or without an error message. */
const nameField: Place = [760, 351];

const guestLoginButton: Place = [752, 439];

const minLightBrightness = 200;
const looksPerKey = 30;
/** On a slow host, an emulated desktop takes more than 400 s to appear. */
export const patiently = { timeout: 1_200_000, interval: 2000 };

export class Desk {
  readonly screen: Screen;
  private readonly room: Room;
  private readonly pc: string;
  private user = 'nobody';

  private constructor(room: Room, pc: string, screen: Screen) {
    this.room = room;
    this.pc = pc;
    this.screen = screen;
  }

  /** After a PC was powered off, call this again. */
  static async at(room: Room, pc: string): Promise<Desk> {
    return new Desk(room, pc, await lookAt(room.lab, pc));
  }

  /** The user's home, as it is seen on the server. */
  get home(): string {
    return join(this.room.directory, 'shared/home', this.user);
  }

  /** Keeps the screen on meanwhile, since a slow desktop can take longer than the screen saver. */
  async appears(landmark: Landmark): Promise<void> {
    let looks = 0;
    const look = async () => {
      if (++looks % looksPerKey === 0) await this.screen.press(['shift']);
      return this.isLight(landmark);
    };
    await expect.poll(look, { ...patiently, message: landmark }).toBe(true);
  }

  async disappears(landmark: Landmark): Promise<void> {
    await expect.poll(() => this.isLight(landmark), { ...patiently, message: landmark }).toBe(false);
  }

  private async isLight(landmark: Landmark): Promise<boolean> {
    return (await this.screen.brightness(landmarks[landmark])) > minLightBrightness;
  }

  /** Types small letters, digits and hyphens, and then presses `key`. */
  async type(text: string, key: 'tab' | 'ret'): Promise<void> {
    await this.screen.press([...[...text].map((character) => (character === '-' ? 'minus' : character)), key]);
  }

  /** Resolves when the desktop is drawn. */
  async logIn(user: string, password: string): Promise<void> {
    await this.passLoginDialog(user, password);
    await this.appears('wallpaper');
  }

  /** Resolves when the panel is drawn. */
  async passLoginDialog(user: string, password: string): Promise<void> {
    this.user = user;
    await this.appears('loginDialog');
    for (let tries = 0; tries < 3 && (await this.isLight('loginDialog')); tries++) {
      await this.fillInLoginDialog(user, password);
      for (let second = 0; second < 60 && (await this.isLight('loginDialog')); second++) await delay(1000);
    }
    await this.appears('panel');
  }

  /** A new dialog loses keys, and it clears the password field after checking the name, with no visible sign. */
  async fillInLoginDialog(user: string, password: string): Promise<void> {
    await this.screen.click(nameField);
    await this.screen.press(['end', ...Array.from(user + password, () => 'backspace')]);
    await this.type(user, 'tab');
    await delay(5000);
    await this.type(password, 'ret');
  }

  /** Chooses the guest session in the login dialog. Resolves when the desktop is drawn. */
  async logInAsGuest(): Promise<void> {
    await this.appears('upperLoginDialog');
    await this.appears('closedUserList');
    // A new dialog loses clicks.
    let looks = 0;
    const isListClosed = async () => {
      if (looks++ % looksPerKey === 0) await this.screen.click(landmarks.closedUserList);
      return this.isLight('closedUserList');
    };
    await expect.poll(isListClosed, patiently).toBe(false);
    await this.screen.press(['up', 'ret']);
    await this.disappears('upperLoginDialog');
    await this.screen.click(guestLoginButton);
    await this.appears('panel');
    await this.appears('wallpaper');
  }

  /** Runs a shell command as root, and returns its output. Throws if it fails. */
  asRoot(line: string): string {
    return farm(this.room.directory, 'ssh', this.pc, '--', line).replace(new RegExp(`^${this.pc}: `, 'gm'), '');
  }

  /** Runs a shell command in the user's home and desktop, and returns its output. Throws if it fails. */
  run(line: string): string {
    const session = 'LANG=C.UTF-8 DISPLAY=:0 DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/$(id -u)/bus';
    const script = quoted(`cd && export ${session} && ${line}`);
    return this.asRoot(`setpriv --reuid ${this.user} --regid ${this.user} --init-groups --reset-env sh -c ${script}`);
  }

  /** Starts a program of the desktop. */
  open(program: string): void {
    this.run(`setsid --fork ${program} </dev/null >/dev/null 2>&1`);
  }

  /** Keeps a picture of the screen in the lab's directory. */
  async leave(): Promise<void> {
    await this.screen.savePng(join(this.room.lab.directory, `${this.pc}.png`));
    this.screen.leave();
  }
}
