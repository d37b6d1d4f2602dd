// Tests /mfs on real kernels.
import { afterAll, beforeAll, describe } from 'vitest';
import { ciNodeOptions } from '../support/saved-nodes.ts';
import { startThreeNodes, type ThreeNodes } from '../support/three-nodes.ts';
import { mfsScripts, mfsWorks, ownTreeWorks } from './mfs/scenarios.ts';

let three: ThreeNodes;

beforeAll(async () => {
  three = await startThreeNodes('mfs-test', {
    files: () => mfsScripts,
    programs: [new URL('../support/mfs-node.ts', import.meta.url)],
    ...ciNodeOptions,
  });
}, 1_500_000);

afterAll(() => three?.end());

describe("the agent's /mfs", () => ownTreeWorks(() => three));

describe('/mfs', () => mfsWorks(() => three));
