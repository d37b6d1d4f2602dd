// Tests lazy loading of commands. Loading too few breaks a command; loading too many slows startup.
import { describe, expect, it } from 'vitest';
import { commandNames, loadCommands, wantedCommands } from '../../src/cli/commands.ts';

describe('the commands', () => {
  it('have the names under which they are loaded', async () => {
    expect((await loadCommands(commandNames)).map((command) => command.name())).toEqual(commandNames);
  });

  it.each([
    ['node list', ['node']],
    ['-C /farm node list', ['node']],
    ['-C/farm node', ['node']],
    ['--directory /farm status --json', ['status']],
    ['--directory=/farm status', ['status']],
    ['help node', ['node']],
    ['completion words -- -C /farm image bu', ['completion']],
  ])('farm %s loads %j', (line, names) => {
    expect(wantedCommands(line.split(' '))).toEqual(names);
  });

  it.each(['', '--help', '--version', 'help', 'help nod', 'nod list', '-C'])('farm %s loads no command', (line) => {
    expect(wantedCommands(line.split(' ').filter((word) => word !== ''))).toEqual([]);
  });

  it('are all loaded for farm man, which needs their help texts', () => {
    expect(wantedCommands(['man', '--out', '/tmp'])).toEqual(commandNames);
  });
});
