// Generates the server's wrappers for srun, sbatch etc. Each runs the node image's binary with the image's libraries
// (ld.so(8)), so it needs no privileges, sees the server's files and matches the nodes' Slurm version.
import { join } from 'node:path';
import { allSharedDirectory } from '../farm/config/directory.ts';
import { batchPaths } from './paths.ts';
import type { Files } from './slurm-conf.ts';

/** Commands that start programs on nodes. */
const launchCommands: readonly string[] = ['sbatch', 'srun'];
const otherCommands: readonly string[] = [
  'sacct',
  'sacctmgr',
  'salloc',
  'sattach',
  'sbcast',
  'scancel',
  'scontrol',
  'sdiag',
  'sinfo',
  'sprio',
  'squeue',
  'sreport',
  'sshare',
  'sstat',
];

const libraries = 'usr/lib/x86_64-linux-gnu';

/** The wrappers' configuration file, next to slurm.conf. */
export const commandsConf = 'server.conf';

/** Quotes an argument for sh(1) if necessary. */
export function shellWord(text: string): string {
  return /^[\w/.,:=@%+-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Returns the argv that runs a Slurm command from the image at `root`. */
export function slurmCommandArgs(root: string, name: string): readonly string[] {
  const from = join(root, libraries);
  return [
    join(from, 'ld-linux-x86-64.so.2'),
    '--library-path',
    `${from}:${from}/slurm-wlm`,
    join(root, 'usr/bin', name),
  ];
}

/** Returns the scripts by their names. `root` is the root of the image. */
export function commandScripts(farm: string, root: string): Files {
  const start = /* sh */ `#!/bin/sh
# Made by farm, and made anew for every image.
export SLURM_CONF=${shellWord(join(batchPaths(farm).rendered, commandsConf))}`;
  const inShared = /* sh */ `# A directory of a shared path has another name on nodes.
shared=${shellWord(allSharedDirectory(farm))}
here=$(pwd -P)
case $here in "$shared"/*) set -- --chdir="\${here#"$shared"}" "$@" ;; esac`;
  const run = (name: string): string => `exec ${slurmCommandArgs(root, name).map(shellWord).join(' ')} "$@"\n`;
  return new Map(
    [...launchCommands, ...otherCommands].map((name) => [
      name,
      [start, ...(launchCommands.includes(name) ? [inShared] : []), run(name)].join('\n'),
    ]),
  );
}

/** Returns the wrappers' configuration: slurm.conf plus the server's plugin and munge paths. */
export function commandsConfText(farm: string, root: string): string {
  const socket = join(batchPaths(farm).munge, 'munge.socket.2');
  // The last line is the socket for messages to slurmdbd.
  return `Include slurm.conf\nPluginDir="${join(root, libraries, 'slurm-wlm')}"\nAuthInfo="socket=${socket}"\nAccountingStoragePass="${socket}"\n`;
}
