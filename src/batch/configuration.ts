// Writes the files of Slurm and the server's commands. People's own files are tried first, so that a wrong line stops nothing.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../base/errors.ts';
import { run } from '../base/processes.ts';
import type { Farm } from '../farm/config/farm.ts';
import { commandScripts, commandsConf, commandsConfText, programWords } from './commands.ts';
import { keepFiles, readFiles } from './kept-files.ts';
import type { KnownHardware } from './known-hardware.ts';
import { batchPlaces } from './places.ts';
import { slurmFiles } from './slurm-conf.ts';
import type { SlurmImages } from './slurm-image.ts';
import { hostsFile, hostsText } from './slurmctld.ts';

/** Returns true if a file of Slurm's has changed. Throws `batch.conf` if Slurm cannot read the new files: the old ones stay then. */
export async function writeConfiguration(farm: Farm, images: SlurmImages, known: KnownHardware): Promise<boolean> {
  const { own, trial, rendered, commands } = batchPlaces(farm.directory);
  const root = join(images.directory, 'root');
  const files = new Map(slurmFiles(farm, images.nodes, known, readFiles(own)));
  files.set(commandsConf, commandsConfText(farm.directory, root)).set(hostsFile, hostsText(farm));
  keepFiles(commands, commandScripts(farm.directory, root));
  const before = readFiles(rendered);
  if (before.size === files.size && [...files].every(([name, text]) => before.get(name) === text)) return false;
  keepFiles(trial, files);
  const [program = '', ...words] = programWords(root, 'scontrol');
  await run(program, [...words, 'show', 'hostnames', 'any'], { env: { SLURM_CONF: join(trial, commandsConf) } }).catch((error: unknown) => {
    if (!(error instanceof FarmError)) throw error;
    // The first error is the cause: the others are of the files that include its file.
    const said = /(?:error|fatal): (?:_\w+: )?(.*)/.exec(error.message)?.[1]?.replaceAll(`${trial}/own-`, `${own}/`) ?? error.message;
    const hint = said.includes('SlurmUser') ? 'the server has to know the user slurm: apt-get install libnss-systemd' : `correct the files in ${own}`;
    throw new FarmError('batch.conf', `the old configuration stays, because Slurm cannot read the new one: ${said}`, hint, error);
  });
  return keepFiles(rendered, files);
}

export function isConfigured(farm: Pick<Farm, 'directory'>): boolean {
  return existsSync(join(batchPlaces(farm.directory).rendered, 'slurm.conf'));
}
