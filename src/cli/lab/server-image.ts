// Makes a node image boot as the server of a lab. It has the kernel and Perl that farm serve needs.
import { mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { quoted, shellProgram } from '../../base/shell.ts';
import { controlSocket, imagesDirectory, labDirectory } from '../../config/directory.ts';
import { isServed } from '../../config/edit/control-client.ts';
import { joinInitramfs, readPartsIndex } from '../../image/boot/initramfs-parts.ts';
import { encodeCpio } from '../../image/formats/cpio.ts';
import { squashfsFile } from '../../image/manifest.ts';
import { emulationKernelArgs } from '../../lab/lab.ts';
import type { Accelerator, LabNetwork, ServerVm } from '../../lab/lab-plan.ts';
import { commandPath } from '../package.ts';
import labServer from './lab-server.sh' with { type: 'text' };
import { copyNode } from './server-node.ts';

interface ServerImageOptions {
  readonly farm: string;
  readonly image: string;
  readonly network: LabNetwork;
  readonly accelerator: Accelerator;
  /** The arguments of `farm` from `serve` on. */
  readonly serveArgs: readonly string[];
}

/** The kernel requires this alignment of an archive that follows another. */
const archiveAlignment = 4;

/** Writes the server's initramfs and Node.js into the lab's directory. Throws `serve.running` and `lab.server-vm`. */
export async function prepareServerVm(options: ServerImageOptions): Promise<ServerVm> {
  const { farm, accelerator } = options;
  if (await isServed(farm))
    throw new FarmError('serve.running', `${farm} is served already`, 'stop that server, or name another directory');
  const version = realpathSync(join(imagesDirectory(farm), options.image, 'current'));
  const parts = readPartsIndex(version);
  const base = parts ? joinInitramfs(version, parts, ['virtio_blk']) : readFileSync(join(version, 'initramfs'));
  const padding = Buffer.alloc(-base.length & (archiveAlignment - 1));
  const init = encodeCpio([{ path: 'init', mode: 0o755, kind: 'file', data: Buffer.from(initProgram(options)) }]);
  const initramfs = join(labDirectory(farm), 'server.initramfs');
  mkdirSync(dirname(initramfs), { recursive: true });
  writeFileSync(initramfs, Buffer.concat([base, padding, init]));
  const node = join(labDirectory(farm), 'server-node');
  copyNode(node);
  return {
    accelerator,
    kernel: join(version, 'kernel'),
    kernelArgs: `${emulationKernelArgs} loglevel=3 panic=-1`,
    initramfs,
    root: join(version, squashfsFile),
    shares: {
      node: realpathSync(node),
      program: dirname(dirname(commandPath)),
      farm: realpathSync(farm),
      images: realpathSync(imagesDirectory(farm)),
    },
    controlSocket: controlSocket(farm),
  };
}

function initProgram({ network, serveArgs }: ServerImageOptions): string {
  const { address, prefix } = network.address;
  const serve = `exec node /srv/program/bin/farm -C /srv/farm ${serveArgs.map(quoted).join(' ')}`;
  const variables = { interface: network.interface, address: `${address}/${prefix}`, serve };
  return `#!/bin/sh\n${shellProgram(labServer, variables)}`;
}
