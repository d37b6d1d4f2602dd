// A fake node for the job code. By default it has no peers and a stopped clock.

import type { ThisNode } from '../../src/agent/jobs/node/this-node.ts';
import { Hosting } from '../../src/agent/jobs/self-contained/job/hosting.ts';
import type { Attach } from '../../src/agent/jobs/self-contained/job/types.ts';
import { openTrust } from '../../src/agent/sealed/peer-trust.ts';
import type { Versions } from '../../src/cluster/messages/job-metadata.ts';
import { FakeEngine, type FakeJobCluster, fakeAttach } from './fake-engine.ts';
import { FakeLinks } from './fake-links.ts';
import type { VirtualTimers } from './virtual-timers.ts';

export const versions: Versions = {
  agent: '0.1.0',
  kernel: '6.12.1',
  criu: '4.1.1',
  image: 'mos',
  features: ['sse', 'sse2'],
};

export function fakeNode(self: number, more: Partial<ThisNode> = {}): ThisNode {
  return {
    self,
    link: new FakeLinks().of(self),
    versions,
    trust: openTrust,
    member: () => undefined,
    others: () => [],
    now: () => 0,
    after() {},
    every() {},
    notifyKilled() {},
    log() {},
    ...more,
  };
}

/** Returns a node's clock and timer functions. */
export function clockOf(timers: VirtualTimers): Pick<ThisNode, 'now' | 'after' | 'every'> {
  const every = (intervalMs: number, run: () => void): void =>
    void timers.after(intervalMs, () => {
      every(intervalMs, run);
      run();
    });
  return { now: () => timers.now(), after: (milliseconds, run) => timers.after(milliseconds, run), every };
}

/** Returns the real job host with a fake engine. */
export function fakeHosting(node: ThisNode, environment: FakeJobCluster, attach: Attach = fakeAttach): Hosting {
  return new Hosting(node, new FakeEngine(environment, node.self), attach, () => false);
}
