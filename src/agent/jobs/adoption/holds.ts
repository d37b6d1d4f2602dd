// Words the reasons for which the balancer leaves a movable process at home, for `why`.
import type { MoveEstimator } from './move-estimator.ts';

export interface Hold {
  readonly message: string;
  /** True if this process, or the next of its program, may be free in a moment. */
  readonly isBrief?: boolean;
  /** True if the program would do better with another way of spreading. */
  readonly isUnsuited?: boolean;
}

export const otherWaysHint =
  'for other ways to spread such work, see "Which way for which work" (on the server: farm docs jobs/which-way)';

export const serviceHold: Hold = {
  message:
    'it was started by a service such as cron, and this node moves only programs of login sessions; ' +
    'start it with mosrun to have it leave anyway',
};

export const fileLocksHold: Hold = {
  message:
    'it takes file locks, for which others would have to wait if the other node failed; ' +
    'start it with mosrun to have it leave anyway',
};

export const cpuClockHold: Hold = {
  message:
    'it reads its CPU clock, and correcting that clock for a move would slow all its system calls; ' +
    'start it with mosrun to have it leave anyway',
};

export function loneHold(untilMs: number): Hold {
  return {
    message:
      `it is not one of a batch of parallel processes, so it first computes here for ${untilMs / 1000} s; ` +
      'start it with mosrun to have it leave sooner',
  };
}

export function holdFor(objection: NonNullable<ReturnType<MoveEstimator['objection']>>): Hold {
  switch (objection.kind) {
    case 'loss': {
      const { stay, restMs } = objection;
      return {
        message:
          `moving this program did not pay: it cost this node ${Math.round(stay.homeMs)} ms of CPU time to compute ` +
          `for ${Math.round(stay.awayMs)} ms elsewhere, where it lost ${Math.round(stay.lostMs ?? 0)} ms, and the moves ` +
          `froze it for ${Math.round(stay.frozenMs ?? 0)} ms; the balancer tries again when ` +
          `the program has computed for another ${Math.ceil(restMs / 1000)} s`,
        isUnsuited: true,
      };
    }
    case 'calls':
      return {
        message:
          `it reads or writes ${Math.round(1000 * objection.callRate)} times for each second of computing, ` +
          'and serving those calls from afar would cost this node more than it saves',
        isUnsuited: true,
      };
    case 'short':
      return {
        message:
          `by earlier runs of its program it has ${Math.round(objection.remainingMs)} ms of computing left, ` +
          `which is too little for a move that costs ${Math.round(objection.departureMs)} ms`,
        isUnsuited: true,
      };
    case 'risk':
      return {
        message:
          `a first move of this program could cost it ${Math.ceil(objection.lossMs / 1000)} s, so the balancer waits until ` +
          `it has computed for ${Math.ceil(objection.untilMs / 1000)} s; start it with mosrun to have it leave sooner`,
      };
    case 'young':
      return { message: 'it has not yet computed for long enough to be worth the cost of a move', isBrief: true };
    case 'trial':
      return { message: 'the balancer is trying with another process whether moving this program pays', isBrief: true };
    case 'starting':
      return { message: 'the agent has only just noticed it, or it is still loading its libraries', isBrief: true };
  }
}
