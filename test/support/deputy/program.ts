// Compiles farm-deputy with sanitizers.
import { join } from 'node:path';

export async function compileDeputy(output: string): Promise<void> {
  const { compileC } = await import(join(import.meta.dirname, '../../../scripts/compile-c.mjs'));
  const flags = ['-O1', '-g', '-Werror', '-fsanitize=address,undefined', '-fno-sanitize-recover=all'];
  const failure = compileC('deputy', output, flags);
  if (failure !== undefined) throw new Error(failure);
}
