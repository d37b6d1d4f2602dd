// Runs farm node, farm add-node or farm boot in this process, and returns all that it prints.
import { Command } from 'commander';
import { vi } from 'vitest';
import { addNodeCommand } from '../../../src/cli/nodes/add-node.ts';
import { bootCommand } from '../../../src/cli/nodes/boot.ts';
import { nodeCommand } from '../../../src/cli/nodes/node.ts';

export async function printedBy(directory: string, words: readonly string[]): Promise<string> {
  const written: string[] = [];
  const collect = (part: unknown): boolean => written.push(String(part)) > 0;
  const spies = [
    vi.spyOn(process.stdout, 'write').mockImplementation(collect),
    vi.spyOn(process.stderr, 'write').mockImplementation(collect),
    vi.spyOn(console, 'log').mockImplementation((part) => void written.push(`${part}\n`)),
  ];
  try {
    const program = new Command('farm')
      .option('-C, --directory <dir>')
      .addCommand(nodeCommand())
      .addCommand(bootCommand())
      .addCommand(addNodeCommand());
    await program.parseAsync(['-C', directory, ...words], { from: 'user' });
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
  return written.join('');
}
