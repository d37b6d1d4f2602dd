// What an agent sees of a desktop PC: its processes, input devices, sessions and CPU use. Its /proc/stat counts only
// the user's program, so that the figures do not depend on what else the machine does.
import { execFileSync, spawn } from 'node:child_process';
import { mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';

const inputDevices = 6;
const tickMs = 10;
/** The share of a CPU that a desktop uses without a user. */
const idleShare = 0.02;
/** The user's program computes for a third of the time, which makes the agent look for programs that could move. */
const userProgram = `setInterval(() => {
  while (process.cpuUsage().user + process.cpuUsage().system < (1e6 * process.uptime()) / 3);
}, 50)`;

export class Desktop {
  #directory;
  /** @type {number | undefined} */
  #program;

  /** @param {string} directory on a tmpfs that ends with the benchmark */
  constructor(directory) {
    this.#directory = directory;
    for (const name of ['dev/input', 'dev/pts', 'sessions', 'users', 'user'])
      mkdirSync(join(directory, name), { recursive: true });
    execFileSync('cp', ['-a', '/dev/null', '/dev/urandom', join(directory, 'dev')]);
    // A FIFO with a silent writer answers as a keyboard on which nobody types.
    for (let index = 0; index < inputDevices; index++) {
      const device = join(directory, `dev/input/event${index}`);
      execFileSync('mkfifo', [device]);
      openSync(device, 'r+');
    }
    const stat = openSync(join(directory, 'stat'), 'w');
    const writeStat = () => {
      const total = performance.now() / tickMs;
      const busy = Math.round(idleShare * total) + this.#programTicks();
      const times = `${busy} 0 0 ${Math.round(total) - busy} 0 0 0 0 0 0`.padEnd(60);
      writeSync(stat, `cpu  ${times}\ncpu0 ${times}\nprocs_running 1\n`, 0);
    };
    writeStat();
    setInterval(writeStat, 100);
    // Short programs come and go.
    setInterval(() => spawn('sleep', ['2'], { stdio: 'ignore' }), 1000);
  }

  /** Adds sleeping processes until there are `count` in all. */
  fill(/** @type {number} */ count) {
    const running = readdirSync('/proc').filter((name) => /^\d+$/.test(name)).length;
    for (let index = running; index < count; index++) spawn('sleep', ['infinity'], { stdio: 'ignore' });
  }

  showLoginScreen() {
    writeFileSync(join(this.#directory, 'sessions/c1'), 'UID=105\nCLASS=greeter\nSTATE=active\nSEAT=seat0\nTYPE=x11\n');
  }

  logIn() {
    // In a session of its own, it waits less for this machine's other programs, which would make it look busy.
    this.#program = spawn(process.execPath, ['-e', userProgram], { stdio: 'ignore', detached: true }).pid;
    rmSync(join(this.#directory, 'sessions/c1'));
    writeFileSync(join(this.#directory, 'sessions/2'), 'UID=1000\nCLASS=user\nSTATE=active\nSEAT=seat0\nTYPE=x11\n');
    writeFileSync(join(this.#directory, 'users/1000'), 'SEATS=seat0\n');
    mkdirSync(join(this.#directory, 'user/1000'));
  }

  /** proc_pid_stat(5) */
  #programTicks() {
    if (this.#program === undefined) return 0;
    const fields = readFileSync(`/proc/${this.#program}/stat`, 'latin1').split(' ');
    return Number(fields[13]) + Number(fields[14]);
  }
}
