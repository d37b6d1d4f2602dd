// Settles moves whose other side is dead, or was started anew.
// Until the source gives the job away, no other node can have it. After that, the agent of the other side is asked if it has the job (`job.holds`). If its answer
// does not settle the move, the job's home is asked where the job is (`job.home`).

import type { MoveEvent, MoveId, Moves } from '../../../cluster/balancing/handshake.ts';
import { pending } from '../../../cluster/balancing/handshake.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import type { ThisNode } from '../job/this-node.ts';
import { type Fate, fateAt } from '../job/whereabouts.ts';

/**
 * Time after which the home alone knows of a job, in milliseconds: a dead node that was only cut off has then given up the home as well, and ended what it had
 * of the job (agent/jobs/home/lost.ts).
 */
const homeDecides = 90_000;

/** `moves` returns the state of the handshake, and `apply` tells it an event. */
export function settler(node: ThisNode, moves: () => Moves, apply: (event: MoveEvent) => void) {
  /** For each move, the start of the other node's agent with which it began. */
  const peerAt = new WeakMap<MoveId, number>();
  const open = () => [...moves().outgoing, ...[...moves().incoming].filter(([, known]) => pending(known))];

  /** `isInDoubt`: the job was given or is stored, so that other nodes have to be asked which one has it. */
  async function fateOf(peer: number, move: MoveId, job: JobId, isInDoubt: boolean): Promise<Fate | undefined> {
    const known = node.member(peer);
    if (known === undefined) return undefined;
    const isRenewed = known.incarnation > (peerAt.get(move) ?? known.incarnation);
    // TCP would wait a quarter of an hour for a node that is off, and the job with it.
    if (!isInDoubt) return isRenewed || known.state === 'dead' ? 'gone' : undefined;
    const isOff = known.state === 'dead' && node.now() - known.since >= homeDecides;
    return isRenewed || isOff ? await fateAt(node, peer, job, isOff) : undefined;
  }

  return {
    /** To be called after each event: the other agent may be started anew before the next round. An offer can be newer than gossip. */
    note(): void {
      for (const [peer, { move }] of open()) {
        if (!peerAt.has(move)) peerAt.set(move, Math.max(node.member(peer)?.incarnation ?? 0, move.from === peer ? move.incarnation : 0));
      }
    },
    async round(): Promise<void> {
      for (const [peer, { state, move, offered }] of open()) {
        const fate = await fateOf(peer, move, offered.job.id, state === 'given' || state === 'stored');
        if (fate === 'gone') apply({ kind: 'gone', node: peer });
        // The fact that the job runs there is told as the message that the other side would have sent.
        else if (fate !== undefined)
          apply({ kind: 'heard', from: peer, message: { kind: state === 'given' ? 'running' : 'withdraw', move }, verdict: () => 'late' });
      }
    },
  };
}
