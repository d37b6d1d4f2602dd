// Describes balancer decisions, for `why`.
import type { Decision, MoveReason } from './situation.ts';

const reasons: Readonly<Record<MoveReason, string>> = {
  bring: 'its home wants it back',
  expel: 'guests are sent away',
  memory: 'memory is short here',
  owner: 'the owner needs the CPUs',
  slower: 'it waits so long for files on its home node that it is faster there',
  cost: 'it costs the cluster less there',
  asked: 'a user requested it',
};

const stayReasons: Readonly<Record<'no-job' | 'no-node' | 'settled', string>> = {
  'no-job': 'no job here may move now (locked, just arrived, held, or stay is set)',
  'no-node': 'no other node is known that might take a job',
  settled: 'no migration would make the cluster faster',
};

export function decisionText(decision: Decision): string {
  if (decision.kind === 'stay') return stayReasons[decision.why];
  return `job ${decision.job} goes to node ${decision.to}: ${reasons[decision.reason]}`;
}

export function busyReason(node: number): string {
  return `another move with node ${node} is under way`;
}
