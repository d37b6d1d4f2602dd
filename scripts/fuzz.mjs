// Runs one of the fuzzers named fuzz-long.ts, with a million inputs unless COUNT is given.
//
// Usage: node scripts/fuzz.mjs FILE [COUNT [SEED [VARIANT]]]
import { spawnSync } from 'node:child_process';
import { join, relative } from 'node:path';
import { bundle } from '../bench/support/bundle.mjs';
import { readOptions } from './options.mjs';
import { top } from './ready.mjs';

const [file = '', ...args] = readOptions(import.meta.url, {}, { min: 1, max: 4 }).positionals;
const program = await bundle(relative(join(top, 'bench'), file).replace(/\.ts$/, ''));
const { status, error } = spawnSync(process.execPath, [program, ...args], { stdio: 'inherit' });
if (error) throw error;
process.exit(status ?? 2);
