// Ends the stays that involve a node which a sealed farm has removed or no longer trusts. Deputies have connections of
// their own, which outlive the link.
import { type ProcessId, signalProcess } from './deputy-program.ts';

/** A node that cooperates returns a process in this time. Afterwards the process goes on only if it is protected. */
const returnTimeoutMs = 10_000;

export interface RevocableStay {
  /** The other node. */
  readonly node: number;
  readonly deputy: ProcessId | undefined;
}

/** Returns a function to call once a second with all stays. */
export function createStayRevoker(
  isRevoked: (node: number) => boolean,
  now: () => number,
): (stays: readonly RevocableStay[]) => void {
  let revokedAt = new Map<number, number>();
  return (stays) => {
    const revoked = stays.filter(({ node }) => isRevoked(node));
    revokedAt = new Map(revoked.map(({ node }) => [node, revokedAt.get(node) ?? now()]));
    for (const { node, deputy } of revoked)
      signalProcess(deputy, now() - (revokedAt.get(node) ?? 0) < returnTimeoutMs ? 'SIGTERM' : 'SIGUSR1');
  };
}
