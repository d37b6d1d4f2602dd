// Describes the stay of an adopted process, for `why`.
import type { DeputyStatus } from '../state-files.ts';

export interface StayFacts {
  readonly pid: number;
  readonly node: number;
  readonly status: DeputyStatus;
  readonly isProtected: boolean;
  /** True if a sealed farm no longer lets it run there. */
  readonly isUntrusted: boolean;
  /** The consent that allows an unprotected stay there. */
  readonly consent: string | undefined;
  readonly hasLeftForFiles: boolean;
}

export function describeStay(stay: StayFacts): readonly string[] {
  const { workMs, lostMs, homeCpuMs, trips, overheadMs, isNodeLost, delegatedBytes } = stay.status;
  if (isNodeLost) return [`node ${stay.node} has failed, so the process is repeating its most recent work at home`];
  return [
    ...(stay.isUntrusted ? ['that node is not trusted, so it is called home as soon as its memory fits there'] : []),
    ...(stay.hasLeftForFiles ? [`it moved there to be near its files in /mfs/${stay.node}`] : []),
    ...(delegatedBytes > 0
      ? [
          `it has read and written ${Math.ceil(delegatedBytes / 1e6)} MB directly on that node, without going through its home`,
        ]
      : []),
    `it has computed for ${workMs} ms on that node and made ${trips} ${trips === 1 ? 'trip' : 'trips'} home for system calls; being away has cost it ${Math.max(lostMs, overheadMs)} ms`,
    `sending and serving it has cost its home ${homeCpuMs} ms of CPU time`,
    'no debugger can attach to a process that has computed on another node; start one that needs it with nomig',
    stay.isProtected ? 'if that node fails, it goes on at home' : 'if that node fails, it is killed',
    `  ${describeConsent(stay)}`,
  ];
}

function describeConsent({ isProtected, consent, status }: StayFacts): string {
  if (status.isEnding) return 'it is handling a signal, which suspends its protection for a few seconds';
  if (consent !== undefined)
    return `it is ${isProtected ? 'protected as long as that costs little time; after that it may run unprotected' : 'unprotected'}, because ${consent}`;
  return isProtected
    ? 'it is protected, and comes home if the protection cannot be kept up'
    : 'it is no longer allowed to run unprotected, and comes home as soon as its home has enough free memory';
}
