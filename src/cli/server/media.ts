// farm media: makes boot media for machines whose firmware cannot boot from the network, or that find another server.
import { Argument, Command, Option } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { type MediaKind, makeMedium, mediaKinds } from '../../farm/media.ts';
import { farmDirectory } from '../options.ts';

const endings: Readonly<Record<MediaKind, string>> = { usb: 'usb.img', iso: 'cd.iso', floppy: 'floppy.img' };

export function mediaCommand(): Command {
  return new Command('media')
    .description('make a USB stick, CD or floppy that starts PCs whose firmware cannot boot from the network')
    .addArgument(new Argument('<kind>', 'usb and iso start by BIOS and UEFI, floppy by BIOS').choices(mediaKinds))
    .argument('[file]', 'image to write (default: FARM-usb.img, FARM-cd.iso or FARM-floppy.img)')
    .option('--network <network>', 'network of farm.yaml in which the PCs are (default: the first)')
    .option('--all', 'put the whole image on it: PCs run from memory, without any network boot')
    .addOption(new Option('--profile <profile>', 'as --all, with the image and kernel_args of this profile').implies({ all: true }))
    .action(async (kind: MediaKind, file: string | undefined, options: { network?: string; all?: boolean; profile?: string }, command: Command) => {
      const { network: name, all = false, profile = 'default' } = options;
      const farm = loadFarm(farmDirectory(command));
      const network = name === undefined ? farm.networks[0] : farm.networks.find((each) => each.name === name);
      if (network === undefined)
        throw new FarmError('usage', `there is no network ${name}`, `networks of farm.yaml: ${farm.networks.map((each) => each.name).join(', ')}`);
      const whole = all ? farm.profiles.find((each) => each.name === profile) : undefined;
      if (all && whole === undefined)
        throw new FarmError('usage', `there is no profile ${profile}`, `profiles of farm.yaml: ${farm.profiles.map((each) => each.name).join(', ')}`);
      const path = file ?? `${farm.name}-${endings[kind]}`;
      await makeMedium(kind, farm, network, path, whole);
      process.stdout.write(`${path}\n`);
      if (kind !== 'iso') process.stderr.write(`write it to the whole device: dd if=${path} of=/dev/DEVICE bs=1M conv=fsync\n`);
    });
}
