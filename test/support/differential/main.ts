// Runs the comparison inside a virtual machine. Its argument and its output are JSON, and the console shows progress.
import { compareSeeds } from './comparison.ts';

const report = await compareSeeds(JSON.parse(process.argv[2] ?? ''), (seed) => console.error(`seed ${seed}`));
console.log(JSON.stringify(report));
