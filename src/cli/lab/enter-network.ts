// Lets a command that connects to nodes reach the machines of a running lab.
import { labDirectory } from '../../config/directory.ts';
import { labSeenFromOutside, refuseForServerVm } from '../../lab/lab-process.ts';
import { networkOptions } from '../../lab/namespaces.ts';

/** If the farm's lab runs in another network, replaces this process by the same command in that network. */
export function continueInLabNetwork(directory: string): void {
  const lab = labSeenFromOutside(labDirectory(directory));
  if (lab === undefined) return;
  if (lab.hasServerVm) refuseForServerVm('this command cannot reach the nodes');
  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  process.execve?.('/usr/bin/env', ['env', 'nsenter', ...networkOptions(lab.pid), '--', ...command]);
}
