// ISC's dhclient in a network namespace. With a lease, the client goes on as a daemon, which is found by its pid file.
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { vi } from 'vitest';
import { inside } from './namespaces.ts';

const patience = { timeout: 20_000 };

/** Asks for a lease once, and gives all that the client said. The daemon writes its pid file only after the command has returned, so this waits for the file. */
export async function startDhclient(where: string, pidFile: string, args: readonly string[]): Promise<string> {
  const said = await inside(where, 'dhclient', ['-1', '-pf', pidFile, ...args]);
  if (said.endsWith('\nstatus 0\n')) await vi.waitUntil(() => existsSync(pidFile) && readFileSync(pidFile, 'utf8').endsWith('\n'), patience);
  return said;
}

/** Ends the daemon, if there is one, without a word to the server. */
export function killDhclient(pidFile: string): void {
  if (!existsSync(pidFile)) return;
  process.kill(Number(readFileSync(pidFile, 'utf8')));
  rmSync(pidFile, { force: true });
}

/** Ends the daemon, and gives its lease back. */
export async function releaseDhclient(where: string, pidFile: string, args: readonly string[]): Promise<void> {
  await inside(where, 'dhclient', ['-r', '-pf', pidFile, ...args]);
  rmSync(pidFile, { force: true });
}
