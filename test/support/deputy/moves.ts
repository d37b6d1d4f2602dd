// Drives both sides of farm-deputy on this machine, as two agents would.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import {
  type DeputyStatus,
  type GuestStatus,
  type Protection,
  protectionNumbers,
  readDeputyStatus,
  readGuestStatus,
  readRepaidMs,
  readState,
  type Terms,
  writeRequest,
} from '../../../src/agent/jobs/adoption/state-files.ts';
import { statOf } from '../../../src/agent/jobs/proc/processes.ts';

/** The guest's node has been up for longer than the home. */
const otherClock = ['/usr/bin/unshare', '--time', '--monotonic', '100000', '--boottime', '100000'];

export interface Side {
  readonly address: string;
  /** The words that run a command in this side's network namespace. */
  readonly enter: readonly string[];
}

export interface Network {
  readonly home: Side;
  readonly guest: Side;
}

const loopback: Side = { address: '127.0.0.1', enter: [] };

export class Mover {
  /** What the deputies have printed, such as a sanitizer's report. */
  errors = '';
  home: ChildProcess | undefined;
  guest: ChildProcess | undefined;
  /** As in a sealed farm, the uid that the process must have. */
  user: number | undefined;
  /** The end of the request, which lets the guest take files: `MFS HOME GUEST IMAGE SHARED...`. */
  delegation: readonly (string | number)[] = ['/mfs', 1, 2, '-'];
  /** Set to false for a guest in a sealed farm. */
  takesFiles = true;
  /** Makes the guest believe that its CPU is unlike the home's: other-cpu.c. */
  hasOtherCpu = false;
  hasBaselineCode = false;
  /** AddressSanitizer's options. LeakSanitizer needs ptrace for itself. */
  readonly sanitizerOptions = ['detect_leaks=0'];
  /** The CPU time of earlier stays. With much of it, the process is followed at home for life. */
  awayMs = 0;
  private attempt = 0;
  private readonly program: string;
  private readonly directory: string;
  private readonly guestDirectory: string;
  private readonly pid: number;
  private readonly start: number;
  private readonly network: Network;

  constructor(program: string, top: string, pid: number, network: Network = { home: loopback, guest: loopback }) {
    this.network = network;
    this.program = program;
    this.directory = mkdtempSync(join(top, 'move-'));
    this.pid = pid;
    this.start = statOf(pid)?.start ?? 0;
    this.guestDirectory = mkdtempSync(join(top, 'guest-'));
  }

  /** Resolves once the process is away, or has stayed. `key`: what the home believes the key to be. */
  async leave({
    protection = 'preferred',
    isAsked = protection !== 'required',
    key = '',
    terms = { isTrial: false, avoidsLocks: false },
  }: {
    protection?: Protection;
    isAsked?: boolean;
    key?: string;
    terms?: Terms;
  } = {}): Promise<DeputyStatus> {
    const { home, guest } = this.network;
    const realKey = randomBytes(64).toString('hex');
    const options = ['keep-cpuid', ...(this.takesFiles ? ['take-files'] : [])];
    if (this.hasBaselineCode) options.push('baseline');
    const cpu = this.hasOtherCpu ? ['/usr/bin/env', 'OTHER_CPU=1'] : [];
    this.guest = this.spawn(
      [...guest.enter, ...otherClock, ...cpu, this.program, 'guest', guest.address, home.address, ...options],
      this.guestDirectory,
    );
    this.guest.stdin?.end(realKey);
    const [port] = await once(this.guest.stdout ?? this.guest, 'data');
    const request = [
      ++this.attempt,
      guest.address,
      Number(String(port)),
      key || realKey,
      this.awayMs,
      protectionNumbers[protection],
      Number(isAsked),
      ...this.delegation,
    ];
    writeRequest(this.directory, request.join(' '), terms);
    const isWaiting = (): boolean => existsSync(join(this.directory, 'request'));
    while (isWaiting() && this.home?.kill('SIGURG')) await delay(5);
    if (isWaiting())
      this.home = this.spawn(
        [
          ...home.enter,
          this.program,
          'home',
          String(this.pid),
          String(this.start),
          ...(this.user === undefined ? [] : [String(this.user)]),
        ],
        this.directory,
      );
    return await this.until(() => true);
  }

  /** Calls the process home, unless its stay is over. */
  recall(): Promise<DeputyStatus> {
    if (this.status()?.phase === 'away') this.home?.kill('SIGTERM');
    return this.ended();
  }

  /** Ends the stay without the other side's help. */
  cut(): Promise<DeputyStatus> {
    this.home?.kill('SIGUSR1');
    return this.ended();
  }

  async ended(): Promise<DeputyStatus> {
    const status = await this.until(({ phase }) => phase !== 'away');
    this.awayMs += status.cpuMs;
    this.guest?.kill('SIGKILL');
    if (this.home?.exitCode === null && !status.isFollowed) await once(this.home, 'exit');
    return status;
  }

  async until(isReached: (status: DeputyStatus) => boolean): Promise<DeputyStatus> {
    for (;;) {
      const hasExited = this.home?.exitCode !== null || this.home.signalCode !== null;
      const status = this.status();
      if (status !== undefined && isReached(status)) return status;
      if (hasExited) throw new Error(`the deputy has exited: ${JSON.stringify(status)} ${this.errors}`);
      await delay(5);
    }
  }

  /** Returns the bytes between the two sides, by the guest's next report. */
  async linkBytes(): Promise<number> {
    const read = () => this.guestStatus()?.linkBytes ?? 0;
    const before = read();
    while (read() === before && this.guest?.exitCode === null) await delay(5);
    return read();
  }

  repaidMs(): number {
    return readRepaidMs(this.directory);
  }

  reasonCode(): string {
    return JSON.parse(readFileSync(join(this.directory, 'status'), 'utf8')).reasonCode;
  }

  guestStatus(): GuestStatus | undefined {
    return readState(this.guestDirectory, 'status', readGuestStatus);
  }

  /** Returns undefined until the deputy has reported on the latest request. */
  status(): DeputyStatus | undefined {
    const status = readState(this.directory, 'status', readDeputyStatus);
    return status?.attempt === this.attempt ? status : undefined;
  }

  private spawn([program = '', ...args]: readonly string[], cwd: string): ChildProcess {
    const child = spawn(program, args, { cwd, env: { ASAN_OPTIONS: this.sanitizerOptions.join(':') } });
    child.stderr.on('data', (chunk) => (this.errors += chunk));
    return child;
  }
}
