// Makes a farm of a given size with one build of farm, serves it, and reads the CPU time that this costs.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { type RequestOptions, request } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { buffer } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { unlessError } from '../../src/base/errors.ts';
import { command } from '../../test/support/farm-under-test.ts';

export const serverAddress = '10.77.0.1';

/** The server's slowest poll comes every 2 s. In between, an idle server uses less than this, and so much for each node. */
const quiet = { ms: 2500, cpuSeconds: 0.025, cpuSecondsPerNode: 0.0001 };

/** The pause between two requests of `longestWait`. */
const probeIntervalMs = 50;

export type Row = (what: string, values: readonly number[], decimals?: number) => void;

export const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, index) => index + 1);
export const sum = (values: readonly number[]): number => values.reduce((total, value) => total + value, 0);

/** The fields of proc_pid_stat(5) from the third on; none if the process has ended. */
function statOf(pid: string | number): readonly string[] {
  const text = unlessError(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/stat`, 'latin1'));
  return text?.replace(/^.*\) /s, '').split(' ') ?? [];
}

const secondsAt = (stat: readonly string[], at: number): number => (Number(stat[at]) + Number(stat[at + 1])) / 100;

/** Returns the body of the response. Throws unless its status is 200. */
export async function askServer(options: RequestOptions, body?: string): Promise<Buffer> {
  const [response] = await once(request({ host: serverAddress, agent: false, ...options }).end(body), 'response');
  const bytes = await buffer(response);
  if (response.statusCode !== 200) throw new Error(`${options.path}: ${response.statusCode} ${bytes}`);
  return bytes;
}

/** Runs Node.js, and returns its output and its CPU time in seconds. Its status 1 is an answer, and no failure. */
export function runNode(...words: readonly string[]): { readonly output: string; readonly seconds: number } {
  const before = secondsAt(statOf('self'), 13);
  const options = { stdio: 'pipe', encoding: 'utf8', maxBuffer: 1 << 28 } as const;
  const { status, stdout, stderr } = spawnSync(process.execPath, words, options);
  if (status !== 0 && status !== 1) throw new Error(`node ${words.join(' ')} has failed: ${stderr}`);
  return { output: stdout, seconds: secondsAt(statOf('self'), 13) - before };
}

/** Returns the longest time that the server takes to answer another request while `work` lasts, in seconds. */
export async function longestWait(work: Promise<void>): Promise<number> {
  const ended = work.then(() => true);
  let longest = 0;
  do {
    const start = performance.now();
    await askServer({ path: '/healthz' });
    longest = Math.max(longest, performance.now() - start);
  } while (!(await Promise.race([ended, delay(probeIntervalMs, false)])));
  return longest / 1000;
}

export class ServedFarm {
  readonly directory: string;
  /** The current version of the image, with the image's name. */
  readonly version: string;
  /** The number of nodes. */
  readonly size: number;
  private readonly program: string;
  private server: ChildProcess | undefined;
  private readonly events: string[] = [];

  constructor(program: string, directory: string, image: string, size: number) {
    this.size = size;
    this.program = program;
    this.directory = directory;
    const network = ['--interface', 'lan0', '--address', `${serverAddress}/16`, '--range', '10.77.1.1-10.77.99.250'];
    execFileSync(process.execPath, [program, 'init', directory, ...network], { stdio: 'pipe' });
    this.text = this.text.replace(/^sealed: true/m, 'sealed: false');
    mkdirSync(join(directory, 'images'), { recursive: true });
    execFileSync('cp', ['-al', image, join(directory, 'images/debian-13')]);
    this.version = `debian-13/${readlinkSync(join(image, 'current'))}`;
  }

  run(...words: readonly string[]): ReturnType<typeof runNode> {
    return runNode(this.program, '-C', this.directory, ...words);
  }

  get isThisBuild(): boolean {
    return this.program === command;
  }

  get text(): string {
    return readFileSync(join(this.directory, 'farm.yaml'), 'utf8');
  }

  set text(text: string) {
    writeFileSync(join(this.directory, 'farm.yaml'), text);
  }

  async serve(): Promise<void> {
    const words = [this.program, '-C', this.directory, 'serve', '--log-format', 'json'];
    const server = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
    this.server = server;
    this.events.length = 0;
    createInterface({ input: server.stdout }).on('line', (line) => {
      const { level, event } = JSON.parse(line);
      if (level === 'error') console.error(line);
      this.events.push(event);
    });
    await this.settled('serve.ready');
  }

  /** The server and its children. */
  private family(): readonly string[] {
    const pid = String(this.server?.pid);
    return readdirSync('/proc').filter((name) => name === pid || (/^\d+$/.test(name) && statOf(name)[1] === pid));
  }

  /** Includes the children that have ended. */
  cpuSeconds(): number {
    const stats = this.family().map(statOf);
    return sum(stats.flatMap((stat) => (stat.length === 0 ? [] : [secondsAt(stat, 11), secondsAt(stat, 13)])));
  }

  /** Only the process that answers DHCP and HTTP, with its threads. */
  mainSeconds(): number {
    return secondsAt(statOf(String(this.server?.pid)), 11);
  }

  /** The proportional set size of all its processes. */
  megabytes(): number {
    const rollups = this.family().map((pid) => readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1'));
    return sum(rollups.map((text) => Number(/^Pss:\s*(\d+)/m.exec(text)?.[1]))) / 1000;
  }

  /** Returns the server's CPU time from the start of `act` until it has logged `event`, and is idle again. */
  async costOf(act: () => unknown, event?: string): Promise<number> {
    const before = this.cpuSeconds();
    this.events.length = 0;
    await act();
    return (await this.settled(event)) - before;
  }

  private async settled(event: string | undefined): Promise<number> {
    while (event !== undefined && !this.events.includes(event)) {
      if (this.server?.exitCode !== null) throw new Error(`the server has ended without ${event}`);
      await delay(100);
    }
    for (;;) {
      const before = this.cpuSeconds();
      await delay(quiet.ms);
      const isWorking = this.family().some((pid) => statOf(pid)[0] !== 'S');
      if (!isWorking && this.cpuSeconds() - before < quiet.cpuSeconds + this.size * quiet.cpuSecondsPerNode)
        return before;
    }
  }

  async stop(): Promise<void> {
    if (this.server?.kill() === true) await once(this.server, 'exit');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
