// npm run bench:boot: compares boot time from power-on to `up` between farm and dnsmasq with nfs-ganesha. Needs root.
import { benchPackages, bootPackages, ready } from '../../scripts/ready.mjs';

ready([...bootPackages, ...benchPackages]);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('boot/bench')));
process.exitCode = await bench(process.argv.slice(2), await bundle('boot/peer'));
