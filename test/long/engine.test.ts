// Tests the job engine in isolation on real kernels: freezing, restoring and migrating every kind of job.
import { afterAll, beforeAll, describe } from 'vitest';
import { jobsMoveByEngine } from '../machines/nodes/engine.ts';
import { ciNodeOptions } from '../support/saved-nodes.ts';
import { startThreeNodes, type ThreeNodes } from '../support/three-nodes.ts';

let three: ThreeNodes;

beforeAll(async () => {
  three = await startThreeNodes('engine-test', {
    programs: [new URL('../support/job-node.ts', import.meta.url)],
    ...ciNodeOptions,
  });
}, 1_500_000);
afterAll(() => three?.end());

describe('the job engine', () => jobsMoveByEngine(() => three));
