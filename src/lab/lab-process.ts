// Records the lab's pid with its start time, to detect pid reuse.
import { readFileSync, readlinkSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { FarmError, unlessError } from '../base/errors.ts';
import { processStartTime } from '../base/process-start.ts';
import { processFile } from './lab-files.ts';

const labProcess = z.object({ pid: z.number(), start: z.string(), hasServerVm: z.boolean().default(false) });

export type LabProcess = Readonly<z.infer<typeof labProcess>>;

/** The time between two looks at the process. Polling is needed because the process is not our child. */
const pollIntervalMs = 20;

/** Records the running process `pid` as the lab of `directory`. */
export function writeProcess(directory: string, pid: number, hasServerVm: boolean): void {
  writeFileSync(processFile(directory), `${JSON.stringify({ pid, start: processStartTime(pid), hasServerVm })}\n`);
}

/** Returns the lab's process, or undefined if it does not run. */
export function readProcess(directory: string): LabProcess | undefined {
  try {
    // biome-ignore lint/plugin/jsonParse: a schema validates it
    const found = labProcess.parse(JSON.parse(readFileSync(processFile(directory), 'utf8')));
    return alive(found) ? found : undefined;
  } catch {
    return undefined; // missing, or torn by a crash
  }
}

/** Returns the lab's process if it runs, unless the caller is in the lab's network. */
export function labSeenFromOutside(directory: string): LabProcess | undefined {
  const lab = readProcess(directory);
  if (lab === undefined || lab.hasServerVm) return lab;
  const network = unlessError(['EACCES', 'ENOENT'], () => readlinkSync(`/proc/${lab.pid}/ns/net`));
  return network === readlinkSync('/proc/self/ns/net') ? undefined : lab;
}

export function alive(process: LabProcess): boolean {
  return processStartTime(process.pid) === process.start;
}

/** Throws `lab.server-vm`, for what only a lab in namespaces can do. */
export function refuseForServerVm(what: string): never {
  throw new FarmError(
    'lab.server-vm',
    `${what}, because the server of this lab runs in a virtual machine`,
    'reach a node with: farm lab console NODE; or start the lab where it may have namespaces and /dev/net/tun',
  );
}

/** Returns false on timeout. */
export async function waitForLabExit(lab: LabProcess, milliseconds: number): Promise<boolean> {
  const until = Date.now() + milliseconds;
  while (alive(lab)) {
    if (Date.now() > until) return false;
    await delay(pollIntervalMs);
  }
  return true;
}
