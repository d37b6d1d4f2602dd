// Programs that are not installed, or fail.
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { failureOf, run, startProgram } from '../../src/base/processes.ts';

it('names the package of a missing program', async () => {
  await expect(run('depmod', [], { env: { PATH: '/nonexistent' } })).rejects.toMatchObject({
    code: 'program.missing',
    hint: 'apt-get install kmod',
  });
});

it('quotes the last lines of a failed program, with or without a final newline', async () => {
  const numbers = (from: number): string[] => Array.from({ length: 100_001 - from }, (_, at) => String(from + at));
  expect(await failureOf(run('sh', ['-c', 'seq 100000 >&2; exit 3']))).toMatchObject({
    exitStatus: 3,
    stderr: numbers(99_993),
  });
  expect(await failureOf(run('sh', ['-c', 'seq 100000 >&2; printf end >&2; kill $$']))).toMatchObject({
    exitStatus: 'SIGTERM',
    stderr: [...numbers(99_994), 'end'],
  });
});

it('streams through a program, and reports its failure when asked', async () => {
  const { stdin, stdout, ended } = startProgram('sh', ['-c', 'tr a-z A-Z; exit 1']);
  stdin.end('farm');
  expect(await text(stdout)).toBe('FARM');
  await expect(ended).rejects.toMatchObject({ code: 'program.failed', exitStatus: 1 });
});
