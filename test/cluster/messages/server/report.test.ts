// Tests the agent's report: which fields are refused, and that reports stay small in a large cluster.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { step } from '../../../../src/agent/gossip/rounds.ts';
import { isSpeaker, reportMembers, reportSeen } from '../../../../src/agent/reports/member-reports.ts';
import { WireError } from '../../../../src/base/errors.ts';
import { newMemberTable } from '../../../../src/cluster/members.ts';
import {
  type AgentReport,
  maxReportBytes,
  maxSeenMembers,
  readReport,
} from '../../../../src/cluster/messages/server/report.ts';
import { untilFuzzed } from '../../../support/fuzz.ts';
import { facts, measures } from '../../facts.ts';
import { idleReport } from '../../reports.ts';

const report: AgentReport = {
  ...idleReport,
  name: 'n1.farm',
  id: 1,
  incarnation: 1_700_000_000_000,
  stage: 'up',
  system: 'degraded',
  failedUnits: ['home.mount', 'srv-a\\x2db.mount', 'getty@tty1.service'],
  uptime: 12.34,
  load: 0.25,
  cpus: 4,
  memory: { total: 2 ** 31, available: 2 ** 30 },
  counts: { unknown: 1, alive: 1, suspect: 0, dead: 0, left: 0 },
  members: [
    { id: 2, state: 'alive', age: 0.4 },
    { id: 3, state: 'unknown' },
  ],
  seen: [
    { id: 1, state: 'alive', age: 0.1, facts },
    { id: 2, state: 'alive', age: 3, facts: { ...facts, flags: { ...facts.flags, quiet: true }, measures: undefined } },
  ],
  version: '0.1.0',
};

/** Returns the name of the field for which the report is refused. */
function refusedFor(json: unknown): string {
  try {
    readReport(json);
  } catch (error) {
    if (error instanceof WireError && error.code === 'shape')
      return error.message.slice(0, error.message.indexOf(': '));
    throw error;
  }
  return 'taken';
}

test('a report round-trips, dropping unknown fields', () => {
  expect(readReport(JSON.parse(JSON.stringify({ ...report, colour: 'red', constructor: 1 })))).toEqual(report);
});

test('a report without a protocol is accepted, so that its node can be named and restarted', () => {
  const { protocol: _, ...outdated } = report;
  expect(readReport(outdated)).toEqual(outdated);
});

describe('refused reports', () => {
  test.each<[string, unknown]>([
    ['a value', undefined],
    ['a value', null],
    ['a value', 'up'],
    ['a value', []],
    ['name', { ...report, name: undefined }],
    ['name', { ...report, name: '' }],
    ['name', { ...report, name: '<script>' }],
    ['name', { ...report, name: 'n'.repeat(254) }],
    ['id', { ...report, id: 0 }],
    ['id', { ...report, id: 65536 }],
    ['id', { ...report, id: 1.5 }],
    ['id', { ...report, id: '1' }],
    ['incarnation', { ...report, incarnation: 2 ** 60 }],
    ['stage', { ...report, stage: 'root' }],
    ['system', { ...report, system: 'a b' }],
    ['failedUnits', { ...report, failedUnits: ['home.mount\u001b[2J'] }],
    ['failedUnits', { ...report, failedUnits: ['a b'] }],
    ['failedUnits', { ...report, failedUnits: ['x'.repeat(256)] }],
    ['failedUnits', { ...report, failedUnits: Array.from({ length: 17 }, () => 'a.service') }],
    ['uptime', { ...report, uptime: -1 }],
    ['load', { ...report, load: Number.NaN }],
    ['cpus', { ...report, cpus: 0 }],
    ['memory', { ...report, memory: 5 }],
    ['memory', { ...report, memory: { total: 1, available: 2 } }],
    ['unknown', { ...report, counts: { alive: 1 } }],
    ['members', { ...report, members: {} }],
    ['members', { ...report, members: Array.from({ length: 65 }, () => report.members[0]) }],
    ['state', { ...report, members: [{ id: 2, state: 'asleep' }] }],
    ['age', { ...report, members: [{ id: 2, state: 'alive', age: -1 }] }],
    ['seen', { ...report, seen: undefined }],
    ['seen', { ...report, seen: Array.from({ length: maxSeenMembers + 1 }, () => report.seen[0]) }],
    ['state', { ...report, seen: [{ ...report.seen[0], state: 'asleep' }] }],
    ['age', { ...report, seen: [{ ...report.seen[0], age: -1 }] }],
    ['speed', { ...report, seen: [{ ...report.seen[0], facts: { ...facts, speed: 0 } }] }],
    [
      'utilization',
      { ...report, seen: [{ ...report.seen[0], facts: { ...facts, measures: { ...measures, utilization: 2 } } }] },
    ],
    ['version', { ...report, version: 1 }],
  ])('a report is refused for its field %s: %j', (field, json) => {
    expect(refusedFor(json)).toBe(field);
  });

  test('arbitrary JSON is rejected with a WireError', async () => {
    const field = fc.constantFrom(...Object.keys(report));
    const mangled = fc.tuple(field, fc.jsonValue()).map(([name, value]) => ({ ...report, [name]: value }));
    await untilFuzzed(fc.oneof(fc.jsonValue(), mangled), (json) => {
      expect(refusedFor(json)).not.toBe('');
    });
  });
});

describe('a cluster of 2,000 members', () => {
  const ids = Array.from({ length: 2000 }, (_, i) => i + 1);
  const table = newMemberTable('farm', 1, ids, 1, facts, 1000, 0);
  const say = (sender: number, kind: 'ack' | 'leave') => {
    const entries = [{ id: sender, incarnation: 1, refutation: 0, beat: 1, age: 0, facts }];
    const gossip = {
      kind,
      cluster: 'farm',
      sender,
      recipient: 1,
      incarnation: 1,
      echo: 1,
      sequence: 1,
      subject: sender,
      claims: [],
      entries,
    };
    step(table, { kind: 'heard', gossip, from: sender }, 0, () => 0.5);
  };
  for (const id of ids.slice(1, 1001)) say(id, 'ack');
  say(2000, 'leave');

  test('a report counts all members and lists unhealthy ones first', () => {
    const { counts, members } = reportMembers(table, 1234);
    expect(counts).toEqual({ unknown: 998, alive: 1000, suspect: 0, dead: 0, left: 1 });
    expect(members).toHaveLength(64);
    expect(members.slice(0, 2)).toEqual([
      { id: 2000, state: 'left', age: 1.2 },
      { id: 2, state: 'alive', age: 1.2 },
    ]);
  });

  test('the speaker reports all members in batches below the size limit', () => {
    expect(isSpeaker(table)).toBe(true);
    const reported = new Set<number>();
    let after = 0;
    for (let i = 0; i < Math.ceil(1001 / (maxSeenMembers - 1)); i += 1) {
      const seen = reportSeen(table, after, 1234);
      expect(seen[0]?.id).toBe(1);
      for (const { id } of seen) reported.add(id);
      after = seen.at(-1)?.id ?? 0;
      const whole = { ...report, ...reportMembers(table, 1234), seen };
      expect(JSON.stringify(whole).length).toBeLessThan(maxReportBytes);
      expect(readReport(JSON.parse(JSON.stringify(whole)))).toEqual(whole);
    }
    expect(reported.size).toBe(1002);
  });

  test('other nodes report only themselves', () => {
    const other = newMemberTable('farm', 9, ids, 1, facts, 1000, 0);
    const entries = [{ id: 4, incarnation: 1, refutation: 0, beat: 1, age: 0, facts }];
    const gossip = {
      kind: 'ack',
      cluster: 'farm',
      sender: 4,
      recipient: 9,
      incarnation: 1,
      echo: 1,
      sequence: 1,
      subject: 4,
      claims: [],
      entries,
    } as const;
    step(other, { kind: 'heard', gossip, from: 4 }, 0, () => 0.5);
    expect(isSpeaker(other)).toBe(false);
    expect(reportSeen(other, 0, 100)).toEqual([{ id: 9, state: 'alive', age: 0.1, facts }]);
  });
});
