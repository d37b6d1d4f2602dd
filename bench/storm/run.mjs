// npm run bench:storm: a room of simulated PCs is switched on at once, behind one shaped server port. Compares farm with
// dnsmasq, nginx and nfs-ganesha. Needs root. See --help; --smoke is a short run with an image of its own.
import { fileURLToPath } from 'node:url';
import { ready, stormPackages } from '../../scripts/ready.mjs';
import { readRecording } from '../nfs/recording.mjs';

ready(stormPackages);
// Imported late, since esbuild may only just have been installed.
const { bundle } = await import('../bundle.mjs');
const { bench } = /** @type {typeof import('./bench.ts')} */ (await import(await bundle('storm/bench')));
const recording = readRecording(fileURLToPath(new URL('../nfs/boot.txt', import.meta.url)));
process.exit(await bench(process.argv.slice(2), recording));
