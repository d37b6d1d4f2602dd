// npm run bench:dfsa: programs that read a large file of node 3, started on node 1 of three nodes made of namespaces.
// Needs root and the image of the boot tests.
//
// Options: --megabytes 1000 --mbit 100 (the speed of the network) --only sha256sum,grep,gzip
import { parseArgs } from 'node:util';
import { bootPackages, ready } from '../../scripts/ready.mjs';
import { within } from '../smoke.mjs';

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '1000' },
    mbit: { type: 'string', default: '100' },
    only: { type: 'string', default: 'sha256sum,grep,gzip' },
  },
});
ready([...bootPackages, 'e2fsprogs', 'iproute2', 'openssh-sftp-server', 'socat', 'sshfs']);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('dfsa/bench')));
const [megabytes, mbit] = [Number(values.megabytes), Number(values.mbit)];
await within(600 + (200 * megabytes) / mbit, 'the benchmark', bench({ megabytes, mbit, only: values.only.split(',') }));
