// Tests the repair of overwritten code on a real process.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { expect, onTestFinished, test } from 'vitest';
import { codeStartsOf, repairCodeStarts } from '../../../../../src/agent/jobs/self-contained/criu/code-starts.ts';

const printsItsCode = /* perl */ `$| = 1;
my ($start) = qx(cat /proc/$$/maps) =~ /^(\\w+)-\\S+ r-x/m;
print unpack("H*", unpack "P8", pack "Q", hex $start), "\\n" while <STDIN>;`;
const breakpoints = '0f05cccccccccccc';

test('a process gets the code that was recorded for its pid, and no other', async () => {
  const child = spawn('perl', ['-e', printsItsCode]);
  onTestFinished(() => void child.kill());
  const { pid = 0 } = child;
  const lines = createInterface(child.stdout);
  const ownView = async (): Promise<string> => {
    child.stdin.write('\n');
    return (await once(lines, 'line'))[0];
  };
  const hex = await ownView();
  const originals = codeStartsOf([pid]);
  expect(originals).toEqual([{ pid, hex }]);

  repairCodeStarts([pid], [{ pid, hex: breakpoints }]);
  repairCodeStarts([pid], [{ pid: pid + 1, hex }]);
  expect(await ownView()).toBe(breakpoints);
  repairCodeStarts([pid], originals);
  expect(await ownView()).toBe(hex);
});
