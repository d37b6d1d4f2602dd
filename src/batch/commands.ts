// Writes the server's srun, sbatch and their kind. Each runs the program of the node image with the image's own
// libraries (ld.so(8)), so it needs no rights, sees the server's files, and is as new as the nodes' Slurm.
import { join } from 'node:path';
import { allSharedDirectory } from '../farm/config/directory.ts';
import { batchPlaces } from './places.ts';
import type { Files } from './slurm-conf.ts';

/** The commands that start programs on nodes, and the others. */
const starting: readonly string[] = ['sbatch', 'srun'];
const others: readonly string[] = [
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

/** Name of the configuration of these commands, beside slurm.conf. */
export const commandsConf = 'server.conf';

/** Quotes a word for sh(1), if it needs that. */
export function shellWord(text: string): string {
  return /^[\w/.,:=@%+-]+$/.test(text) ? text : `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Returns the words that run one of Slurm's commands from `root`, the root of the image. */
export function programWords(root: string, name: string): readonly string[] {
  const from = join(root, libraries);
  return [join(from, 'ld-linux-x86-64.so.2'), '--library-path', `${from}:${from}/slurm-wlm`, join(root, 'usr/bin', name)];
}

/** Returns the scripts by their names. `root` is the root of the image. */
export function commandScripts(farm: string, root: string): Files {
  const start = /* sh */ `#!/bin/sh
# Made by farm, and made anew for every image.
export SLURM_CONF=${shellWord(join(batchPlaces(farm).rendered, commandsConf))}`;
  const inShared = /* sh */ `# A directory of a shared path has another name on nodes.
shared=${shellWord(allSharedDirectory(farm))}
here=$(pwd -P)
case $here in "$shared"/*) set -- --chdir="\${here#"$shared"}" "$@" ;; esac`;
  const run = (name: string): string => `exec ${programWords(root, name).map(shellWord).join(' ')} "$@"\n`;
  return new Map([...starting, ...others].map((name) => [name, [start, ...(starting.includes(name) ? [inShared] : []), run(name)].join('\n')]));
}

/** Returns the configuration of the commands: that of all, with the places that plugins and munge have on the server. */
export function commandsConfText(farm: string, root: string): string {
  const socket = join(batchPlaces(farm).munge, 'munge.socket.2');
  // The last line is the socket for messages to slurmdbd.
  return `Include slurm.conf\nPluginDir="${join(root, libraries, 'slurm-wlm')}"\nAuthInfo="socket=${socket}"\nAccountingStoragePass="${socket}"\n`;
}
