// Tests when the balancer of a guest's host leaves a locked guest where it is, with real agents on the host kernel.
import { afterEach, expect, test } from 'vitest';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';

let nodes: NativeNodes;
afterEach(() => nodes?.end());

const patiently = { timeout: 90_000, interval: 200 };
const show = async (name: string) => JSON.parse(await nodes.run(`show $(cat ${name})`));

/** Each node has two CPUs, so that the home has one to spare. */
async function startNodes(count: number): Promise<void> {
  nodes = await startNativeNodes({ agents: 'balancing', visitSeconds: 0, cpus: 2, count });
}

/** Starts a Perl program on node 2, and writes its pid into the file `name`. */
async function startGuest(name: string, option: '-L' | '-l', program: string): Promise<void> {
  nodes.start(`mosrun -2 ${option} perl -e '${program}' & echo $! > ${name}; wait`);
  await expect.poll(() => show(name), patiently).toMatchObject({ moves: expect.toSatisfy((moves) => moves > 0) });
}

test('a guest that mostly waits for its home is sent back, but not while it is locked', async () => {
  await startNodes(2);
  const onlyTrips = 'stat "/" while 1';
  // The host decides about its oldest guest first.
  await startGuest('locked', '-L', onlyTrips);
  await startGuest('free', '-l', onlyTrips);
  await expect.poll(() => show('free'), patiently).toMatchObject({ atHome: true });
  expect(await show('locked')).toMatchObject({ node: 2, moves: 1 });

  await nodes.run('unlock $(cat locked)');
  await expect.poll(() => show('locked'), patiently).toMatchObject({ atHome: true });
});

test('a locked guest whose host runs short of memory comes home instead of going to a third node', async () => {
  await startNodes(3);
  await startGuest('locked', '-L', '1 while 1');
  await nodes.run('touch /run/memory-pressure', 2);
  await expect.poll(() => show('locked'), patiently).toMatchObject({ atHome: true, moves: 2 });
});
