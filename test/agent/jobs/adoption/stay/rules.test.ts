import { describe, expect, it } from 'vitest';
import type { MoveReason } from '../../../../../src/agent/balancing-rules/situation.ts';
import type { Reservation } from '../../../../../src/agent/jobs/adoption/reservation.ts';
import type { DeputyStatus } from '../../../../../src/agent/jobs/adoption/state-files.ts';
import { tripRatio, type Verdict } from '../../../../../src/agent/jobs/adoption/stay/backoff.ts';
import {
  advanceStay,
  initialStayState,
  isUnprotected,
  type StayEffect,
  type StayEvent,
} from '../../../../../src/agent/jobs/adoption/stay/rules.ts';
import { agentProtocol } from '../../../../../src/cluster/protocol.ts';

const now = 1000;
const away: DeputyStatus = {
  protocol: agentProtocol,
  attempt: 1,
  phase: 'away',
  hasLeft: true,
  reason: '',
  isNodeLost: false,
  isFollowed: false,
  isProtected: true,
  reasonCode: '',
  needsConsent: false,
  isEnding: false,
  checkpoints: 0,
  cpuMs: 100,
  workMs: 100,
  lostMs: 0,
  homeCpuMs: 0,
  departureCpuMs: 0,
  frozenMs: 0,
  delegatedBytes: 0,
  overheadMs: 50,
  trips: 3,
  memory: 0,
};
const back = { phase: 'home', reason: 'it called fork' } as const;

/** A process of node 1, whose driver answers `judge` with `verdict` and `isUntrusted`. */
class Process {
  state;
  verdict: Verdict | undefined;
  isUntrusted = false;

  constructor(recordedNode?: number) {
    this.state = initialStayState(1, recordedNode);
  }

  send(event: StayEvent): readonly StayEffect[] {
    const { state, effects } = advanceStay(this.state, event, now);
    this.state = state;
    if (effects.at(-1)?.kind !== 'judge') return effects;
    return [...effects, ...this.send({ kind: 'judged', verdict: this.verdict, isUntrusted: this.isUntrusted })];
  }

  see(changes: Partial<DeputyStatus> | undefined, hasDeputy = true): readonly StayEffect[] {
    return this.send({ kind: 'seen', status: changes && { ...away, ...changes }, hasDeputy });
  }

  move(to: number, reason: MoveReason): this {
    this.send({ kind: 'move', to, reason });
    return this;
  }

  request(): this {
    this.move(2, 'cost').send({ kind: 'requested', reservation: { to: 2, cpuModel: 'old' } as Reservation });
    return this;
  }

  leave(): this {
    this.request().send({ kind: 'asked' });
    this.see({});
    this.send({ kind: 'settled' });
    return this;
  }
}

const kinds = (effects: readonly StayEffect[]): string => effects.map(({ kind }) => kind).join(' ');

describe('a stay', () => {
  it('goes through its phases, and counts each move once', () => {
    const one = new Process().request();
    expect(one.state.stay).toMatchObject({ phase: 'asking', node: 2 });
    one.send({ kind: 'asked' });
    expect([kinds(one.see({ hasLeft: false })), one.state.stay.phase]).toEqual(['account', 'leaving']);
    expect([kinds(one.see({})), one.state.stay.phase]).toEqual(['account countMove', 'away']);
    expect(kinds(one.see({}))).toBe('account');
    one.send({ kind: 'settled' });
    expect([kinds(one.see(back)), one.state.stay.phase]).toEqual(['account', 'away']);
    expect(kinds(one.see(back, false))).toBe('account judge close returned countMove');
    expect(one.state).toMatchObject({ lastReason: 'it came home from node 2: it called fork', returnedAt: now });
    expect(one.state.stay).toEqual({ phase: 'home' });
  });

  it('ends while its deputy runs only if that follows the process', () => {
    expect(kinds(new Process().leave().see({ ...back, isFollowed: true }))).toContain('returned');
    expect(kinds(new Process().leave().see({ isFollowed: true }))).toBe('account');
  });

  it('does not end because the deputy of the last stay exits instead of taking the request', () => {
    const one = new Process().request();
    expect([one.see(undefined, false), one.state.stay.phase]).toEqual([[], 'asking']);
  });

  it('is taken over from an earlier agent without counting its move again', () => {
    const one = new Process(2);
    expect(kinds(one.see({}))).toBe('account');
    expect(one.state.stay).toMatchObject({ phase: 'away', node: 2, reservation: undefined });
  });

  it('does not count the return of a process that goes on to another node', () => {
    expect(kinds(new Process().leave().move(3, 'cost').see(back, false))).toBe('account judge close returned');
  });

  it('is unprotected only while the process computes elsewhere', () => {
    const after = (changes: Partial<DeputyStatus>) => {
      const one = new Process(2);
      one.see({ isProtected: false, ...changes });
      return isUnprotected(one.state.stay);
    };
    expect(after({})).toBe(true);
    const safe = [{ isProtected: true }, { hasLeft: false }, { isNodeLost: true }, back];
    expect(safe.filter(after)).toEqual([]);
  });

  it('is replayed at home after the loss of its node', () => {
    const one = new Process().leave();
    one.see({ isNodeLost: true });
    expect(one.state.stay.phase).toBe('replaying');
    expect(one.see({ ...back, isNodeLost: true }, false)).toContainEqual({
      kind: 'judge',
      ending: 'interrupted',
      cpuMs: 100,
    });
    expect(one.state).toMatchObject({ isLost: false, lastReason: expect.stringMatching(/^it was recovered at home/) });
  });

  it.each([
    [undefined, 'its deputy was killed'],
    [{ phase: 'lost', reason: 'the node is silent' } as const, 'the node is silent'],
  ])('tells the user of a process that is lost: %j', (status, reason) => {
    const one = new Process().leave();
    const effects = one.see(status, false);
    expect(kinds(effects)).toBe('account judge close notify lost');
    expect(effects).toContainEqual({ kind: 'notify', reason: `it ran on node 2: ${reason}` });
    expect(one.state.isLost).toBe(true);
  });

  it('neither loses nor returns a process that has not left', () => {
    const killed = new Process(2);
    const refused = new Process(2);
    expect(kinds(killed.see(undefined, false))).toBe('judge close notifyIfKilled');
    expect(kinds(refused.see({ ...back, hasLeft: false }, false))).toBe('account judge close');
    expect([killed.state.isLost, refused.state.lastReason]).toEqual([false, 'it called fork']);
  });

  it('counts no move for a process that ends on the other node', () => {
    expect(kinds(new Process().leave().see({ phase: 'ended' }, false))).toBe('account judge close returned');
  });

  it.each([
    ['bring', true, undefined, 'that node is not trusted', 'interrupted'],
    ['bring', false, undefined, 'it called fork', 'interrupted'],
    ['slower', false, true, 'being there cost it or its home more than it saved', 'finished'],
    ['slower', false, false, 'it waited so long for its home that it is faster there', 'finished'],
  ] as const)('explains a recall for the reason %s (%s, %s)', (why, isUntrusted, isLosing, reason, ending) => {
    const one = new Process().leave().move(1, why);
    Object.assign(one, { isUntrusted, verdict: isLosing === undefined ? undefined : { isLosing, mayLeave: false } });
    expect(one.see(back, false)).toContainEqual({ kind: 'judge', ending, cpuMs: 100 });
    expect(one.state.lastReason).toBe(`it came home from node 2: ${reason}`);
  });
});

describe('a process', () => {
  it('pauses twice as long after each short stay, until one has been useful', () => {
    const one = new Process();
    const pauses = [100, 100, 100, 5000, 100].map((cpuMs) => {
      one.leave().see({ ...back, cpuMs }, false);
      return one.state.backoff.backoffUntil - now;
    });
    expect(pauses).toEqual([2000, 4000, 8000, 8000, 2000]);
  });

  it.each([
    [{ isLosing: false, mayLeave: true }, {}, 0],
    [{ isLosing: true, mayLeave: false }, { cpuMs: 9000 }, 1],
    [{ isLosing: true, mayLeave: false }, { reasonCode: 'instruction' }, 0],
    [undefined, { reasonCode: 'instruction' }, 1],
  ])('follows the verdict %j on a stay with %j', (verdict, changes, setbacks) => {
    const one = Object.assign(new Process().leave(), { verdict });
    one.see({ ...back, ...changes }, false);
    expect([one.state.backoff.setbacks, tripRatio(one.state.backoff, now)]).toEqual([setbacks, 0]);
  });

  it('remembers the trips of an unjudged stay with a half-life of ten such stays', () => {
    const one = new Process().leave();
    one.see(back, false);
    expect([now, now + 1500].map((at) => tripRatio(one.state.backoff, at))).toEqual([0.5, 0.25]);
  });

  it('avoids a CPU that lacks one of its instructions', () => {
    const effects = new Process().leave().see({ ...back, reasonCode: 'instruction' }, false);
    expect(effects).toContainEqual({ kind: 'avoidCpu', node: 2, cpuModel: 'old' });
  });

  it.each([
    ['cpu-clock', true, { readsCpuClock: true, takesLocks: false }],
    ['file-lock', true, { readsCpuClock: false, takesLocks: true }],
    ['file-lock', false, { readsCpuClock: false, takesLocks: true }],
  ])('remembers the reason %s beyond the next stay (it had left: %s)', (reasonCode, hasLeft, habits) => {
    const one = new Process().request();
    one.send({ kind: 'asked' });
    one.see({ ...back, reasonCode, hasLeft }, false);
    one.leave().see(back, false);
    expect(one.state.backoff).toMatchObject(habits);
  });

  it('puts protection off twice as long after each failure, and for ever if others write its memory', () => {
    const one = new Process();
    const waits = [1, 2].map(() => {
      one.leave().see({ ...back, needsConsent: true }, false);
      return one.state.backoff.protectionRetryAt - now;
    });
    one.send({ kind: 'unprotectable' });
    expect([...waits, one.state.backoff.protectionRetryAt]).toEqual([30_000, 60_000, Number.POSITIVE_INFINITY]);
  });

  it.each([
    ['cost', true, 0],
    ['cost', false, 1],
    ['asked', true, 1],
  ] as const)('pauses after a failed move unless the balancer was refused (%s, %s)', (why, isRefusal, setbacks) => {
    const one = new Process().move(2, why);
    expect(kinds(one.send({ kind: 'failed', message: 'no', isRefusal }))).toBe('abandonTrial');
    expect(one.state).toMatchObject({ lastReason: 'it did not move: no', backoff: { setbacks } });
  });

  it('keeps its stay and its trial if the next node refuses', () => {
    const one = new Process().leave().move(3, 'cost');
    expect([one.send({ kind: 'failed', message: 'no', isRefusal: true }), one.state.stay.phase]).toEqual([[], 'away']);
  });
});
