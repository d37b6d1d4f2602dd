// Tests how a node's status becomes the facts of a roll-out, how one node is judged, and what doctor makes of the result.
import { describe, expect, it } from 'vitest';
import { rebuildFinding, rolloutFinding } from '../../../src/features/rollout/findings.ts';
import { progressOf } from '../../../src/features/rollout/progress.ts';
import type { NodeView, Turn } from '../../../src/features/rollout/rollout.ts';
import { advance, begin } from '../../../src/features/rollout/rules.ts';
import { judge, lostMs, settleSeconds } from '../../../src/features/rollout/verdict.ts';
import { type NodeFacts, viewOf, withReservations } from '../../../src/features/rollout/views.ts';
import type { AgentSummary, NodeStatus } from '../../../src/nodes/machines/status-response.ts';
import { newVersion, oldVersion } from './simulated-farm.ts';

const minute = 60_000;
const day = 86_400_000;
const now = 100 * day;
const times = { now, servingSince: 0, ageMs: 0 };

const agent: AgentSummary = {
  hostname: 'n1',
  id: 1,
  load: 0,
  cpus: 4,
  memory: { total: 1, available: 1 },
  uptime: 500,
  system: 'running',
  version: '0.6.0',
  counts: { unknown: 0, alive: 0, suspect: 0, dead: 0, left: 0 },
  image: oldVersion,
  uses: [],
};

function view(status: Partial<NodeStatus>, facts: Partial<NodeFacts> = {}, servingSince = 0): NodeView {
  const whole: NodeStatus = { name: 'n1', id: 1, address: '10.11.0.11', stage: 'up', agent, ...status };
  const all = { status: whole, profile: 'default', action: 'default', trial: undefined, ...facts } as const;
  return viewOf(all, { now, servingMs: now - servingSince });
}

describe('a node', () => {
  const { agent: _, ...bare } = { agent, name: 'n1', id: 1, address: '10.11.0.11', stage: 'up' } as const;

  it.each<[string, NodeView, NodeView['presence']]>([
    ['that reports', view({}), 'up'],
    ['that shuts down', view({ agent: { ...agent, system: 'stopping' } }), 'coming'],
    ['that has long shut down', view({ stage: 'leaving', since: now - minute }), 'off'],
    ['whose agent may only be restarting', view({ stage: 'leaving', since: now - 1000 }), 'leaving'],
    ['that its BMC finds off', view({ stage: 'leaving', since: now, hasLostPower: true }), 'off'],
    ['whose systemd does not answer', view({ agent: { ...agent, system: 'unknown' } }), 'stuck'],
    ['that cannot list its failed units', view({ agent: { ...agent, system: 'degraded', failedUnits: [] } }), 'stuck'],
    ['with a failed unit', view({ agent: { ...agent, system: 'degraded', failedUnits: ['a.service'] } }), 'up'],
    ['that boots', view({ stage: 'root', since: now - minute }), 'coming'],
    ['whose boot is stuck', view({ stage: 'root', since: now - 60 * minute }), 'unknown'],
    ['that reports a boot which does not finish', view({ stage: 'agent', since: now - 60 * minute }), 'stuck'],
    ['that has just got its menu', view({ stage: 'menu', since: now }), 'coming'],
    ['that has long been silent', view({ stage: 'silent', lastSeen: 1 }), 'unknown'],
    ['that has not reported to this server yet', view({}, { status: bare }, now), 'unknown'],
  ])('%s has the right presence', (_name, { presence }, expected) => expect(presence).toBe(expected));

  it.each<[string | undefined, NodeView]>([
    [undefined, view({})],
    ['its boot action is local', view({}, { action: 'local' })],
    ['its boot action is reinstall', view({}, { action: 'reinstall' })],
    ['it has no agent', view({}, { status: bare })],
    ['its last boot has ended at the stage menu', view({ stage: 'menu', since: now - 60 * minute })],
    [undefined, view({ stage: 'silent', lastSeen: now - day + minute })],
    ['it has not been heard for a day', view({ stage: 'silent', lastSeen: now - day })],
    [undefined, view({ stage: 'silent', lastSeen: now - day }, {}, now)],
  ])('has the exemption: %s', (expected, { exemption }) => expect(exemption).toBe(expected));
});

describe('a node that is up on the version', () => {
  const turn: Turn = {
    node: 'n1',
    step: 'restarting',
    since: now - minute,
    misses: 0,
    knownFailures: [],
    failedTrials: 0,
    upAtUptime: agent.uptime - settleSeconds,
  };
  const up = { ...view({}), running: newVersion };
  const situation = { ...times, current: oldVersion, isStored: true, nodes: [] };
  const stepOf = (changes: Partial<NodeView>, before: Partial<Turn> = {}) =>
    judge({ ...turn, ...before }, { ...up, ...changes }, newVersion, situation).turn.step;
  const late = { since: now - lostMs - 1 };

  it('passes once it has settled, and not before', () => {
    expect([stepOf({}), stepOf({ uptime: agent.uptime - 1 })]).toEqual(['passed', 'restarting']);
  });

  it('does not pass in the boot in which it was asked to restart, even if the server restarts', () => {
    const unheard = view({}, { status: { name: 'n1', id: 1, address: '10.11.0.11', stage: 'up' } });
    const after = judge({ ...turn, askedAtUptime: agent.uptime - 1 }, unheard, newVersion, situation).turn;
    expect(stepOf({}, after)).toBe('restarting');
  });

  it('waits for its trial, which wants a login screen, but not for ever', () => {
    const trial = { state: 'pending', failures: [], deadlineSeconds: 600 } as const;
    expect([stepOf({ trial }), stepOf({ trial }, late)]).toEqual(['restarting', 'failed']);
  });

  it("is not given up before the deadline of a slow machine's trial", () => {
    const trial = { state: 'pending', failures: [], deadlineSeconds: 3600 } as const;
    const hanging = { trial, presence: 'stuck', stage: 'agent' } as const;
    const steps = [70, 181].map((minutes) => stepOf(hanging, { since: now - minutes * minute }));
    expect(steps).toEqual(['restarting', 'failed']);
  });

  it('gets the full time again after a failed trial', () => {
    expect(stepOf({ trial: { state: 'pending', failures: ['it hung'], deadlineSeconds: 600 } }, late)).toBe(
      'restarting',
    );
  });

  it("is not blamed for a session's units", () => {
    expect(stepOf({ failedUnits: ['session-3.scope', 'run-u12.service'] })).toBe('passed');
    expect(stepOf({ failedUnits: ['run-lent.mount'] })).toBe('failed');
  });

  it('is not blamed if somebody shuts it down, but if it falls silent', () => {
    expect(stepOf({ presence: 'off', stage: 'leaving' }, late)).toBe('waiting');
    expect(stepOf({ presence: 'unknown', stage: 'silent' }, late)).toBe('failed');
  });
});

it('a current version stops at the fallback of a node that merely booted it', () => {
  const rollout = begin({ version: newVersion, current: newVersion, excluded: [], now });
  const nodes = [view({}, { trial: { state: 'fell-back', failures: ['it hung'], fallback: oldVersion } })];
  const { rollout: after, restart } = advance(rollout, { ...times, current: newVersion, isStored: true, nodes });
  expect(restart).toEqual([]);
  expect(rolloutFinding(progressOf(after, newVersion), now)).toMatchObject({
    state: 'warn',
    hint: expect.stringContaining('farm image rollback lab'),
  });
});

it('a roll-out is not done without a node whose agent may only be restarting', () => {
  const rollout = begin({ version: newVersion, current: newVersion, excluded: [], now });
  const states = [1000, minute].map((ago) => {
    const nodes = [view({ stage: 'leaving', since: now - ago })];
    return advance(rollout, { ...times, current: newVersion, isStored: true, nodes }).rollout.state;
  });
  expect(states).toEqual(['running', 'done']);
});

it('a node is reserved by the roll-out of its image, although it has a turn in that of its former image', () => {
  const withTurn = (step: Turn['step']) => ({
    ...begin({ version: newVersion, current: oldVersion, excluded: [], now }),
    turns: [{ node: 'n1', step, since: now, misses: 0, knownFailures: [], failedTrials: 0 }],
  });
  const status = { name: 'n1', id: 1, address: '10.11.0.11', stage: 'up' } as const;
  expect(withReservations([status], [withTurn('restarting'), withTurn('passed')])).toMatchObject([
    { reserved: { isRestarting: true } },
  ]);
});

describe('doctor', () => {
  const timed = { image: 'lab', last: undefined, built: 0, isTimed: true };

  it('names the node for which a roll-out has waited for days', () => {
    const rollout = begin({ version: newVersion, current: oldVersion, excluded: [], now });
    const progress = progressOf(rollout, oldVersion, [view({ agent: { ...agent, uses: ['person'] } })]);
    expect(rolloutFinding(progress, now + day).state).toBe('ok');
    expect(rolloutFinding(progress, now + 4 * day)).toMatchObject({
      state: 'warn',
      hint: 'see why n1 cannot restart: farm rollout status lab',
    });
  });

  it.each([
    ['ok', { at: now - 7 * day }],
    ['warn', { at: now - 14 * day }],
    ['warn', { at: now, error: 'the mirror does not answer' }],
  ])('says %s to the rebuild %j', (state, last) => {
    expect(rebuildFinding({ ...timed, last: { image: 'lab', made: [], ...last } }, now).state).toBe(state);
  });

  it.each([
    ['ok', 8],
    ['warn', 200],
  ])('says %s if no rebuild has ever finished, and the image is %i days old', (state, days) => {
    expect(rebuildFinding({ ...timed, built: now - days * day }, now).state).toBe(state);
  });

  it("points to the rebuild's journal only if its timer is installed", () => {
    const hint = (isTimed: boolean) =>
      rebuildFinding({ ...timed, isTimed, last: { image: 'lab', made: [], at: 0 } }, now).hint;
    expect(hint(true)).toContain('journalctl');
    expect(hint(false)).toMatch(/^run farm rollout rebuild; .* farm unit --rebuild --install$/);
  });
});
