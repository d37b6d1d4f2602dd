// The lock of farm.yaml: a symlink that names its holder, so that nobody waits for a process that has ended.
import { lstatSync, readFileSync, readlinkSync, rmSync, symlinkSync } from 'node:fs';
import { hostname } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError, systemCode } from '../../base/errors.ts';
import { processStart } from '../../base/process-start.ts';

/** Milliseconds for which a change waits for its turn: longer than any change of a large farm takes. */
const patience = 10_000;
/** Pause between two attempts to take the lock, in milliseconds. */
const pause = 20;
/** Milliseconds after which an unreadable lock is taken over. Version 0.1.0 makes an empty file first, and then writes its process id into that. */
const unreadablePatience = 500;

/**
 * Runs `change` while this process has the lock `path`. The event loop goes on while another process has the lock. `change` is synchronous, so that a process never
 * finds a lock that it has itself. Throws `FarmError` `config.locked` if the other process keeps the lock for more than `patience` milliseconds.
 */
export async function underLock<Result>(path: string, change: () => Result, work = 'changing farm.yaml'): Promise<Result> {
  for (let waited = 0; ; waited += pause) {
    const holder = takeLock(path, waited >= unreadablePatience);
    if (holder === undefined) {
      try {
        return change();
      } finally {
        rmSync(path, { force: true });
      }
    }
    if (waited >= patience) {
      throw new FarmError('config.locked', `${holder} is ${work}`, `try again when it has ended; if it has ended, remove its lock: ${path}`);
    }
    await delay(pause);
  }
}

/** Takes the lock if it is free or its holder has ended, and returns undefined. Returns the holder in words otherwise. */
export function takeLock(path: string, isUnreadableLeft = false): string | undefined {
  try {
    // One call makes the lock and names its holder: neither a crash nor a full disk leaves a lock without a name.
    symlinkSync([hostname(), process.pid, processStart(process.pid), bootId()].join(' '), path);
    return undefined;
  } catch (error) {
    if (systemCode(error) !== 'EEXIST') throw error;
  }
  const text = lockText(path);
  const holder = text === undefined ? someCommand : runningHolder(path, text, isUnreadableLeft);
  if (holder !== undefined) return holder;
  // Two processes may find the same lock left behind. Removing a lock has a lock of its own: else the slower one would remove what the faster one has taken since.
  const removal = `${path}.lock`;
  const remover = takeLock(removal);
  if (remover !== undefined) return remover;
  try {
    if (lockText(path) === text) rmSync(path, { force: true });
  } finally {
    rmSync(removal, { force: true });
  }
  return takeLock(path, isUnreadableLeft);
}

/** Returns the process that has the lock, in words; undefined if the lock is free, or this process has it. */
export function lockHolder(path: string): string | undefined {
  const text = lockText(path);
  return text === undefined ? undefined : runningHolder(path, text, true);
}

/** Returns what the lock says, or undefined if its holder has just given it back. */
function lockText(path: string): string | undefined {
  try {
    return lstatSync(path).isSymbolicLink() ? readlinkSync(path) : readFileSync(path, 'utf8');
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    return undefined;
  }
}

const someCommand = 'another farm command';

/** Returns the holder that a lock's `text` names, in words, or undefined if the holder has ended. */
function runningHolder(path: string, text: string, isUnreadableLeft: boolean): string | undefined {
  // Version 0.1.0 writes its process id alone, into a file.
  const [, host = hostname(), number, start, boot] = /^(?:(\S*) )?(\d+)(?: (\d+) (\S+))?$/.exec(text) ?? [];
  if (number === undefined) return isUnreadableLeft ? undefined : someCommand;
  if (host !== hostname()) return `a farm command on ${host} (pid ${number})`;
  const pid = Number(number);
  if (pid === process.pid || (boot !== undefined && boot !== bootId())) return undefined;
  const now = processStart(pid);
  const isHolder = now === undefined ? isHidden(pid) : start === undefined ? startedBefore(path, now) : now === start;
  return isHolder ? `${someCommand} (pid ${pid})` : undefined;
}

/** Returns true for a process of another user that /proc does not show to this one: `hidepid` of proc(5). */
function isHidden(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false; // a zombie
  } catch (error) {
    return systemCode(error) === 'EPERM';
  }
}

/** Returns true if a process that started at `start` was there when the file was written. A later process cannot have written the file, and got the writer's id. */
function startedBefore(path: string, start: string): boolean {
  const [millisecondsPerTick, tolerance] = [10, 1000];
  const age = process.uptime() * 1000 + (Number(processStart(process.pid)) - Number(start)) * millisecondsPerTick;
  const written = lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return age + tolerance >= Date.now() - written;
}

/** Returns the id that the kernel gives to each boot of a machine: random(4). */
function bootId(): string {
  return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim();
}
