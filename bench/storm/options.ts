// The command line of the benchmark.
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { numberArgument } from '../../src/cli/options.ts';
import { commandPath } from '../../src/cli/package.ts';

export interface Options {
  readonly pcs: number;
  readonly scale: number;
  readonly side: 'farm' | 'peers' | 'both';
  readonly faults?: boolean;
  readonly firstBoot?: boolean;
  readonly images: string;
  readonly timeout: number;
  readonly smoke?: boolean;
}

const notes = `
Each PC makes the traffic of a BIOS boot (DHCP, TFTP, HTTP, the NFS calls of bench/nfs/boot.txt) and runs the real
farm-pack. It needs no time to compute, does not write, and has no agent. Every port has 1 Gbit/s.

--scale keeps times the same only while the port is the limit. It divides neither the size of packets and pieces nor the
product's thresholds, so use the smallest that leaves this machine's CPUs some idle time. All PCs' packs are in memory.

Logs stay in .farm/bench/storm/. The exit status is 1 if a PC of farm's side gave up.`;

export function readOptions(args: readonly string[]): Options {
  return new Command('npm run bench:storm --')
    .description('simulated PCs boot at once from one port: farm serve next to dnsmasq + nginx + nfs-ganesha')
    .option('--pcs <n>', 'how many PCs', numberArgument(2, 4000), 30)
    .option('--scale <n>', 'divides port speeds, file sizes and NFS calls', numberArgument(1, 100), 1)
    .addOption(new Option('--side <side>', 'which server').choices(['farm', 'peers', 'both']).default('both'))
    .option('--faults', "on farm's side, every third PC loses power in mid-download, and one more serves wrong bytes")
    .option('--first-boot', 'farm does not know the NICs yet, and sends the whole initramfs')
    .option('--images <directory>', 'has the image debian-13', join(commandPath, '../../.farm/images'))
    .option('--timeout <seconds>', 'PCs that are not up by then give up', numberArgument(1, 86_400), 1800)
    .addOption(
      new Option('--smoke', 'a few PCs with faults and a tiny image; fails if a PC of either side gives up').implies({
        pcs: 6,
        scale: 10,
        faults: true,
        timeout: 120,
      }),
    )
    .addHelpText('after', notes)
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2)) // like every farm command
    .parse(args, { from: 'user' })
    .opts<Options>();
}
