// Decides whether this node can restore another node's dump, by comparing kernel, CPU features, CRIU and job protocol.
// CRIU restores at best within one kernel series. See criu.org/Simple_TCP_pair and CRIU's cpuinfo images.
import { readFile } from 'node:fs/promises';
import { cpuMismatch } from '../../../cluster/cpu-features.ts';
import type { Versions } from '../../../cluster/messages/job-metadata.ts';
import { readKernelFile } from '../../machine/kernel-counters.ts';

/** Version of the format of a dump. Checkpoints store it, so a change invalidates them all. */
const jobProtocol = '0.1.0'; // a stored value

/** Returns why `here` cannot restore a job dumped at `there`, or undefined. */
export function versionMismatch(here: Versions, there: Versions): string | undefined {
  if (here.kernel !== there.kernel) return `its kernel is ${here.kernel}, but the job needs ${there.kernel}`;
  if (here.criu !== there.criu)
    return here.criu === ''
      ? 'criu is not installed there'
      : `its criu is version ${here.criu}, but the job's node has ${there.criu === '' ? 'none' : there.criu}`;
  const cpu = cpuMismatch(here.features, there.features);
  if (cpu !== undefined) return cpu;
  if (here.agent !== there.agent)
    return `its version of farm differs (job protocol ${here.agent} instead of ${there.agent})`;
  return undefined;
}

/** `criu`: the version from `criu --version`, or empty. */
export async function ownVersions(criu: string, image: string): Promise<Versions> {
  const kernel = (await readFile('/proc/sys/kernel/osrelease', 'latin1')).trim();
  return { agent: jobProtocol, kernel, criu, image, features: ownFeatures() };
}

export function ownFeatures(): readonly string[] {
  return parseFeatures(readKernelFile('/proc/cpuinfo') ?? '');
}

export function parseFeatures(text: string): readonly string[] {
  return (/^flags\s*: (.*)$/m.exec(text)?.[1] ?? '').split(' ').filter((word) => word !== '');
}
