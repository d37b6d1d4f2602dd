// `compile.mjs OUTPUT FLAG...` compiles farm-deputy, unless OUTPUT exists.
import { existsSync, renameSync } from 'node:fs';
import { compileC } from '../../../scripts/compile-c.mjs';

const [output, ...flags] = process.argv.slice(2);
if (!existsSync(output)) {
  const failure = compileC('deputy', `${output}.new`, flags);
  if (failure !== undefined) throw new Error(failure);
  renameSync(`${output}.new`, output);
}
