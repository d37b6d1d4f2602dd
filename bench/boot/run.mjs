// npm run bench:boot: compares the boot of machines, from power-on to `up`, by farm and by dnsmasq with nfs-ganesha.
// Needs root.
import { benchPackages, bootPackages, ready } from '../../scripts/ready.mjs';

ready([...bootPackages, ...benchPackages]);
// esbuild may have been installed just now.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('boot/bench')));
process.exitCode = await bench(process.argv.slice(2), await bundle('boot/peer'));
