// Runs swtpm(8), the TPM 2.0 of one lab machine, for as long as that machine is on.

import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync } from 'node:fs';
import { Duplex } from 'node:stream';
import { FarmError } from '../base/errors.ts';
import { installCommand } from '../base/installed/packages.ts';
import { isInstalled } from '../base/processes.ts';
import { tpmDirectory } from './lab-files.ts';
import { lineSplitter } from './line-splitter.ts';

/** The descriptor on which swtpm and QEMU each inherit an end of the control channel. */
export const tpmChannelFd = 3;

export interface Tpm {
  /** QEMU's end of the control channel. It is connected already, so QEMU need not wait for swtpm to start. */
  readonly channel: Duplex;
  /** Resolves when swtpm has exited, and so unlocked its state. */
  stop(): Promise<void>;
}

/** Throws `FarmError` `lab.programs`. */
export function requireSwtpm(): void {
  if (isInstalled('swtpm')) return;
  throw new FarmError('lab.programs', 'a lab with TPMs needs swtpm, which is not installed', installCommand('swtpm'));
}

/** Copies a machine's TPM between a lab and a saved lab. It has no state until the machine was first switched on. */
export function copyTpmState(machine: string, from: string, to: string): void {
  const state = tpmDirectory(from, machine);
  if (existsSync(state)) cpSync(state, tpmDirectory(to, machine), { recursive: true });
}

/** Starts the TPM whose state is in `directory`. A new directory gives a new TPM. */
export function startTpm(directory: string, onStderr: (line: string) => void): Tpm {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  // The state is named by the working directory, because swtpm's options cannot escape a comma.
  const args = ['socket', '--tpm2', '--tpmstate', 'dir=.', '--ctrl', `type=unixio,clientfd=${tpmChannelFd}`];
  const child = spawn('swtpm', args, { cwd: directory, stdio: ['ignore', 'ignore', 'pipe', 'pipe'] });
  child.stderr?.on('data', lineSplitter(onStderr));
  child.on('error', (error) => onStderr(error.message));
  const closed = new Promise<void>((resolve) => child.on('close', () => resolve()));
  const channel = child.stdio[tpmChannelFd];
  if (!(channel instanceof Duplex)) throw new Error('swtpm has no control channel');
  return {
    channel,
    stop: () => {
      channel.destroy();
      child.kill('SIGKILL'); // swtpm replaces its state atomically
      return closed;
    },
  };
}
