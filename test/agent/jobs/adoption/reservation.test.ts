import { expect, test } from 'vitest';
import { reserve } from '../../../../src/agent/jobs/adoption/reservation.ts';
import { UnfitNodes } from '../../../../src/agent/jobs/adoption/unfit-nodes.ts';
import type { ThisNode } from '../../../../src/agent/jobs/node/this-node.ts';
import { type HostRequirements, hostCall, probeCall } from '../../../../src/agent/messages/adoption.ts';
import { openTrust } from '../../../../src/agent/sealed/peer-trust.ts';
import { FarmError } from '../../../../src/base/errors.ts';
import { serveCall } from '../../../../src/cluster/link/link.ts';
import { fakeNetwork } from '../../../support/fake-link.ts';

const wish = {
  offer: {
    job: { id: '1-100-7', home: 1, cpu: 1, memory: 1, traffic: { node: 1, ratio: 0 } },
    source: { id: 1, cpus: 1, speed: 10_000, wanted: 2, memory: { total: 2, usable: 1 } },
    reason: 'cost',
    nodes: 2,
  },
  identity: { pid: 100, uid: 1000, gid: 1000, command: 'simulate', moves: 1, used: 0 },
  neededFeatures: [],
} as const;

/** Returns a home whose node 2 refuses every process. */
function refusedHome(whyUnfit: (requirements: HostRequirements) => string | undefined) {
  const network = fakeNetwork();
  serveCall(network.link(2), probeCall, (_from, requirements) => ({ unfit: whyUnfit(requirements) }));
  serveCall(network.link(2), hostCall, () => Promise.reject(new FarmError('migrate.refused', 'node 2 refuses')));
  const state = { now: 0, incarnation: 1 };
  const home = {
    self: 1,
    trust: openTrust,
    link: network.link(1),
    versions: { features: [] },
    now: () => state.now,
    member: () => ({ incarnation: state.incarnation }),
  } as unknown as ThisNode;
  const unfit = new UnfitNodes();
  const ask = () => expect(reserve(home, 2, wish, unfit)).rejects.toThrow('node 2 refuses');
  return { home, state, unfit, ask, avoided: () => [...unfit.reasons(home)] };
}

test.each([{ incarnation: 2 }, { now: 600_000 }])('an unfit node is avoided until %o', async (change) => {
  const { state, ask, avoided } = refusedHome(() => 'its kernel is too old');
  await ask();
  expect(avoided()).toEqual([[2, 'its kernel is too old']]);
  Object.assign(state, change);
  expect(avoided()).toEqual([]);
});

test('a busy node is not avoided, unless it has a CPU that the program has come home from', async () => {
  const { home, unfit, ask, avoided } = refusedHome(({ avoidedCpus }) => avoidedCpus[0]);
  await ask();
  expect(avoided()).toEqual([]);
  unfit.addCpu(home, 'an old model');
  await ask();
  expect(avoided()).toEqual([[2, 'an old model']]);
});
