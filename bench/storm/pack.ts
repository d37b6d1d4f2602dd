// Runs the real farm-pack in a PC's namespace. It leaves a process behind, which serves other PCs.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { commandPath } from '../../src/cli/package.ts';
import type { Host } from './network.ts';

const program = join(commandPath, '../../dist/initramfs/farm-pack');

/** Returns the SHA-256 of the program's output. Its messages go to `log`. */
export async function getPack(pc: Host, url: URL, piecesFile: string, log: (line: string) => void): Promise<string> {
  const child = pc.namespace.inside(() =>
    spawn(program, ['get', url.href, piecesFile], { stdio: ['ignore', 'pipe', 'pipe'] }),
  );
  const hash = createHash('sha256');
  child.stdout.on('data', (chunk: Buffer) => hash.update(chunk));
  createInterface(child.stderr).on('line', log);
  const [code, signal] = await once(child, 'close');
  if (code !== 0) throw new Error(`farm-pack ended with ${signal ?? code}`);
  return hash.digest('hex');
}
