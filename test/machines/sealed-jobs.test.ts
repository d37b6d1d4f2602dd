// Runs jobs between the agents of a sealed farm on the host kernel: what moves, what stays, and a node's removal.
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';
import type { SealState } from '../support/seal-server.ts';

const seal: SealState = { boots: { 1: 'one', 2: 'two' }, logins: { 1: [{ uid: 2001, gid: 2001, groups: [] }] } };
let nodes: NativeNodes;
beforeAll(async () => {
  nodes = await startNativeNodes({ seal });
});
afterAll(() => nodes?.end());

/** `paused` prints its pid into `pid`, waits for the file `go`, and then prints its uid. */
const prelude = /* bash */ `cd "$(mktemp -d)" || exit; chmod 777 .
export paused='open P, ">pid.new"; print P $$; close P; rename "pid.new", "pid"; select undef, undef, undef, 0.02 until -e "go"; print "$<\\n"'
as() { uid=$1; shift; setpriv --reuid="$uid" --regid="$uid" --clear-groups "$@"; }
waiting() { until [ -e pid ]; do sleep 0.02; done; cat pid; }
`;
const run = (script: string): Promise<string> => nodes.run(prelude + script);
const stays = 'in a sealed farm, a self-contained job stays at home and has no checkpoints';

describe('in a sealed farm', { timeout: 60_000 }, () => {
  test('the process of a user who is logged in moves away and back', async () => {
    const script = 'as 2001 perl -e "$paused" & P=$(waiting); move $P 2; move $P 1; move $P 2; touch go; wait';
    expect(await run(script)).toBe('done\ndone\ndone\n2001\n');
  });

  test('mosrun places her job on another node', async () => {
    const script = `as 2001 mosrun -2 perl -e "$paused" & P=$(waiting)
      until show $P | grep -o '"node":2'; do sleep 0.05; done; touch go; wait`;
    expect(await run(script)).toBe('"node":2\n2001\n');
  });

  test("root's process stays, and `why` says so", async () => {
    const said = await run('perl -e "$paused" & P=$(waiting); move $P 2; show $P; touch go; wait');
    expect(said).toMatch(
      /^failed: perl \(\d+\) belongs to root or a system user, whose processes stay at home in a sealed farm\n/,
    );
    expect(said).toContain('"obstacles":[{"code":"sealed"');
    expect(await run('mosrun -2 true')).toContain('uid 0 is not a user who is logged in on node 1');
  });

  test('the process of a user who is not logged in stays', async () => {
    expect(await run('as 2002 perl -e "$paused" & move $(waiting) 2; touch go; wait')).toBe(
      'failed: the farm is sealed, and uid 2002 is not a user who is logged in on node 1\n2002\n',
    );
  });

  test('a self-contained job runs at home and cannot move', async () => {
    const said = await run(
      'mosrun --self-contained perl -e "$paused" & P=$!; waiting > /dev/null; move $P 2; touch go; wait $P; echo $?',
    );
    expect(said).toMatch(new RegExp(`^failed: .*${stays}.*\n0\n0\n$`));
  });

  test.each(['-2 --self-contained true', '-A 5 true', '-R 1-2-3'])('mosrun %s is refused', async (words) => {
    expect(await run(`mosrun ${words} || echo failed`)).toMatch(new RegExp(`${stays}.*failed\n$`, 's'));
  });

  test('a process comes home from a node that is removed, and does not go there again', async () => {
    const directory = (await run('as 2001 perl -e "$paused" > out 2>&1 & move $(waiting) 2 > moved; pwd')).trim();
    expect(await run(`cat ${directory}/moved`)).toBe('done\n');
    writeFileSync(join(nodes.shared, 'seal.new'), JSON.stringify({ ...seal, boots: { 1: 'one' } }));
    renameSync(join(nodes.shared, 'seal.new'), join(nodes.shared, 'seal.json'));
    const said = await run(`cd ${directory}; P=$(cat pid); until show $P | grep -q '"atHome":true'; do sleep 0.05; done
      ask $P 2 > /dev/null; until show $P | grep -o 'failed: [^"]*'; do sleep 0.05; done
      touch go; until [ -s out ]; do sleep 0.05; done; cat out`);
    expect(said).toBe('failed: node 2 cannot be reached: the server has given no key for it\n2001\n');
  });
});
