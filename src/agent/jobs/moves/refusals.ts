// Sentences that say why a node does not take a job.
import type { RefusalReason } from '../../../cluster/balancing/job-admission.ts';

const refusals: Readonly<Record<RefusalReason, string>> = {
  blocked: 'takes no guests (mosctl block)',
  pair: 'has another move with this node under way',
  full: 'has enough jobs arriving',
  memory: 'has not enough free memory',
  owner: 'is needed by its owner',
  load: 'is busier than it seemed',
  late: 'gave up the move, or its agent is ending',
  version: 'cannot thaw what this node freezes',
};

export function refusalText(node: number, why: RefusalReason): string {
  return `node ${node} ${refusals[why]}`;
}
