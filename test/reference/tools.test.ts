// Compares docs/reference/tools.md with the tools of a node. `npm run golden` writes their synopses there.
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { expectParts } from './generated.ts';
import { top } from './logged.ts';

const directory = join(top, 'src/agent/tools');

it('docs/reference/tools.md has the synopsis of every tool', async () => {
  const parts = new Map([
    [
      'mosrun',
      asBlock(execFileSync('sh', [join(directory, 'mosrun'), '--help'], { encoding: 'utf8' }).replace(/^usage: /, '')),
    ],
  ]);
  for (const file of readdirSync(directory)) {
    if (!file.endsWith('.ts') || file === 'main.ts') continue; // main.ts runs the tools
    const { usage }: { readonly usage?: unknown } = await import(join(directory, file));
    if (typeof usage === 'string') parts.set(file.slice(0, -'.ts'.length), asBlock(usage));
  }
  expect(parts.size).toBeGreaterThan(8);
  expectParts('docs/reference/tools.md', parts);
});

function asBlock(usage: string): string {
  return usage.trimEnd().replace(/^/gm, '    ');
}
