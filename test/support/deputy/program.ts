// Compiles farm-deputy with sanitizers, once for each version of its source.
import { createHash } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from 'node:fs';
import { dirname, join } from 'node:path';

const top = join(import.meta.dirname, '../../..');
const otherCpu = join(import.meta.dirname, 'other-cpu.c');
const flags = [
  '-O1',
  '-g',
  '-Werror',
  '-fsanitize=address,undefined',
  '-fno-sanitize-recover=all',
  '-Wl,--wrap=own_traits',
];

function sourceHash(): string {
  const source = join(top, 'src/helpers/deputy');
  const names = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((name) => /\.[chS]$/.test(name));
  const hash = createHash('sha256').update(flags.join()).update(readFileSync(otherCpu));
  for (const name of names.sort()) hash.update(readFileSync(join(source, name)));
  return hash.digest('hex');
}

export async function compileDeputy(output: string): Promise<void> {
  const cached = join(top, '.farm', 'deputy', sourceHash());
  if (!existsSync(cached)) {
    const { compileC } = await import(join(top, 'scripts/compile-c.mjs'));
    const partial = `${cached}.${process.pid}`;
    mkdirSync(dirname(cached), { recursive: true });
    const failure = compileC('deputy', partial, [...flags, otherCpu]);
    if (failure !== undefined) throw new Error(failure);
    renameSync(partial, cached);
  }
  copyFileSync(cached, output);
}
