// Tests how the agent carries out an order to go down when logind refuses it.
import { expect, it } from 'vitest';
import { goDown } from '../../../src/agent/machine/power.ts';

function system(...refusing: readonly string[]) {
  const calls: string[] = [];
  const run = async (program: string, args: readonly string[]): Promise<Buffer> => {
    calls.push([program, ...args].join(' '));
    if (refusing.includes(program)) throw new Error(`${program} is denied`);
    return Buffer.alloc(0);
  };
  return { calls, run };
}

it.each([
  [[], ['poweroff']],
  [['poweroff'], ['poweroff', 'systemctl start --no-block --job-mode=replace-irreversibly poweroff.target']],
])('if %j refuse, it runs %j', async (refusing, expected) => {
  const { calls, run } = system(...refusing);
  await goDown('poweroff', run);
  expect(calls).toEqual(expected);
});

it('reports both refusals', async () => {
  await expect(goDown('reboot', system('reboot', 'systemctl').run)).rejects.toThrow(
    'reboot is denied; systemctl is denied',
  );
});
