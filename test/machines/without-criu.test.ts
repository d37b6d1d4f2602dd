// Runs jobs between two nodes on which CRIU does not run, on the host kernel.
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';

let nodes: NativeNodes;
beforeAll(async () => {
  nodes = await startNativeNodes({ lacksCriu: true });
});
afterAll(() => nodes?.end());

/** `paused` creates the file `ready`, and waits for the file `go`. */
const prelude = /* bash */ `cd "$(mktemp -d)" || exit
export paused='open R, ">ready"; close R; select undef, undef, undef, 0.02 until -e "go"; print "ended\\n"'
ready() { until [ -e ready ]; do sleep 0.02; done; }
`;
const run = (script: string): Promise<string> => nodes.run(prelude + script);
const cause = 'self-contained jobs and checkpoints need criu, which does not run on this node';

describe('without CRIU', { timeout: 60_000 }, () => {
  test('a process moves away and back', async () => {
    expect(await run('perl -e "$paused" & ready; move $! 2; move $! 1; touch go; wait')).toBe('done\ndone\nended\n');
  });

  test('an ordinary job goes to its node, and runs on after its checkpoint is refused', async () => {
    const said = await run(`mosrun -2 perl -e "$paused" & ready
      until show $! | grep -o '"node":2'; do sleep 0.05; done; job checkpoint $!; touch go; wait`);
    expect(said).toMatch(new RegExp(`^"node":2\nmigration.absent: ${cause}.*\nended\n$`));
  });

  test.each(['--self-contained true', '-2 --self-contained true', '-A 5 true', '-R 1-2-3'])(
    'mosrun %s is refused with the cause',
    async (words) => {
      expect(await run(`mosrun ${words}; echo $?`)).toMatch(new RegExp(`^mosrun: ${cause}.*\n.*\\[criu\\]\n2\n$`));
    },
  );
});
