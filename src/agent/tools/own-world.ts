// The world of a tool that runs as a process of its own: this machine's files, and the standard streams.
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { FarmError, sentence, systemCode } from '../../base/errors.ts';
import { localAddresses } from '../../base/network/local-addresses.ts';
import type { Hpc } from './hpc.ts';
import type { World } from './tool.ts';

const standardInput = 0;
/** Most bytes that are taken from ps. */
const listBytesMax = 64 * 1024 * 1024;

export function ownWorld(hpc: Hpc): World {
  return {
    hpc,
    hostname: hostname(),
    addresses: localAddresses,
    readText,
    writeText,
    ps,
    pause,
    out: (text) => void process.stdout.write(text),
    complain: (text) => void process.stderr.write(text),
  };
}

function readText(path: string): string {
  try {
    return readFileSync(path === '-' ? standardInput : path, 'utf8');
  } catch (error) {
    throw new FarmError('file.unreadable', `${path} cannot be read: ${sentence(error)}`, undefined, error);
  }
}

function writeText(path: string, text: string): void {
  try {
    if (path === '-') process.stdout.write(text);
    else writeFileSync(path, text);
  } catch (error) {
    throw new FarmError('file.unwritable', `${path} cannot be written: ${sentence(error)}`, undefined, error);
  }
}

function ps(args: readonly string[]): string {
  const { error, stdout, stderr } = spawnSync('ps', args, { encoding: 'utf8', maxBuffer: listBytesMax });
  if (error === undefined) return stdout || stderr;
  const hint = systemCode(error) === 'ENOENT' ? 'apt-get install procps' : undefined;
  throw new FarmError('ps.failed', `ps does not list the processes: ${sentence(error)}`, hint, error);
}

function pause(milliseconds: number): Promise<boolean> {
  return new Promise((resolve) => {
    const stop = (): void => finish(true);
    const finish = (interrupted: boolean): void => {
      clearTimeout(timer);
      process.off('SIGINT', stop);
      resolve(interrupted);
    };
    const timer = setTimeout(() => finish(false), milliseconds);
    process.once('SIGINT', stop);
  });
}
