// A node as the parts that deal with jobs see it, for tests: alone, with a clock that stands, unless the test gives it more.

import { Hosting } from '../../src/agent/jobs/job/hosting.ts';
import type { ThisNode } from '../../src/agent/jobs/job/this-node.ts';
import type { Attach } from '../../src/agent/jobs/job/types.ts';
import type { Versions } from '../../src/cluster/messages/luggage.ts';
import { FakeEngine, type FakeWorld, fakeAttach } from './fake-engine.ts';
import { FakeLinks } from './fake-links.ts';
import type { VirtualTimers } from './virtual-timers.ts';

export const versions: Versions = { agent: '0.1.0', kernel: '6.12.1', criu: '4.1.1', image: 'mos', features: ['sse', 'sse2'] };

export function fakeNode(self: number, more: Partial<ThisNode> = {}): ThisNode {
  return { self, link: new FakeLinks().of(self), versions, member: () => undefined, others: () => [], now: () => 0, after() {}, log() {}, ...more };
}

/** Returns the part of a node that has to do with time. */
export function clockOf(timers: VirtualTimers): Pick<ThisNode, 'now' | 'after'> {
  return { now: () => timers.now(), after: (milliseconds, run) => timers.after(milliseconds, run) };
}

/** Returns the real keeper of a node's jobs, with an engine whose jobs only count. */
export function fakeHosting(node: ThisNode, world: FakeWorld, attach: Attach = fakeAttach): Hosting {
  return new Hosting(node, new FakeEngine(world, node.self), attach, () => false);
}
