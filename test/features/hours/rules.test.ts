// Takes one PC through its days on a virtual clock, and tests when it is woken and switched off.
import { expect, it } from 'vitest';
import { hoursProblems } from '../../../src/features/hours/problems.ts';
import {
  hasFailedToWake,
  ignoresOrders,
  type NodeMemory,
  nextStep,
  openingSoonMs,
} from '../../../src/features/hours/rules.ts';
import { formatWallTime, openingAt, wallTime } from '../../../src/features/hours/schedule.ts';
import { parseHours } from '../../../src/features/hours/written-hours.ts';
import type { AgentSummary, NodeStatus } from '../../../src/nodes/machines/status-response.ts';

const minuteMs = 60_000;
const schedule = { ranges: parseHours('Mon-Fri 07:30-17:00'), holidays: [], timeZone: 'UTC' };

/** A PC that obeys at once. Times are of January 2027, whose 4th is a Monday: `04 07:30`. */
class Room {
  readonly orders: string[] = [];
  stage: NodeStatus['stage'] = 'leaving';
  uses: readonly string[] | undefined = [];
  wakes = true;
  goesOff = true;
  schedule = schedule;
  bootsFarm = true;
  alwaysOn = false;
  extra: Partial<NodeStatus> = {};
  private memory: NodeMemory = {};
  private wall = 0;
  private now = 0;
  private lastSeen = Number.NEGATIVE_INFINITY;

  constructor(time: string, changes: Partial<Room> = {}) {
    Object.assign(this, changes).jumpTo(time);
  }

  get isReportedAsleep(): boolean {
    return hasFailedToWake(this.memory, this.now, this.stage);
  }

  get isReportedAwake(): boolean {
    return ignoresOrders(this.memory);
  }

  setHours(hours: string): this {
    this.schedule = { ...schedule, ranges: parseHours(hours) };
    return this;
  }

  jumpTo(time: string): this {
    this.wall = parseTime(time);
    return this;
  }

  restartServer(): this {
    this.memory = { wasOnIn: this.memory.wasOnIn };
    return this;
  }

  runUntil(time: string): this {
    for (const end = parseTime(time); this.wall < end; this.wall += minuteMs) this.step();
    return this;
  }

  private step(): void {
    this.now += minuteMs;
    if (this.stage === 'up' || this.stage === 'failed') this.lastSeen = this.now;
    const { now, stage, lastSeen, bootsFarm, alwaysOn, schedule } = this;
    const agent = { uses: this.uses } as AgentSummary;
    const status = { name: 'n1', id: 1, address: '10.11.0.11', stage, agent, ...this.extra };
    const opening = openingAt(schedule, this.wall);
    const opensSoon = openingAt(schedule, this.wall + openingSoonMs) !== undefined;
    const time = formatWallTime(wallTime(this.wall, 'UTC'));
    const silentMs = now - lastSeen;
    const situation = {
      now,
      time,
      opening,
      opensSoon,
      status,
      silentMs,
      bootsFarm,
      alwaysOn,
      offAfterMs: 15 * minuteMs,
    };
    const { memory, action } = nextStep(this.memory, situation);
    this.memory = memory;
    if (action !== undefined) this.orders.push(`${time.slice(8)} ${action}`);
    if (action === 'off' && this.goesOff) this.stage = 'leaving';
    if (action === 'wake' && this.wakes) this.stage = 'up';
  }
}

function parseTime(time: string): number {
  return Date.parse(`2027-01-${time.replace(' ', 'T')}Z`);
}

it('wakes a PC on each working day, and switches it off at closing time', () => {
  expect(new Room('08 00:00').runUntil('11 12:00').orders).toEqual(['08 07:30 wake', '08 17:00 off', '11 07:30 wake']);
});

it('wakes late if the server was down at the opening time, and not at all if it was down all day', () => {
  expect(new Room('04 09:12').runUntil('04 10:00').orders).toEqual(['04 09:12 wake']);
  expect(new Room('04 18:00').runUntil('05 07:00').orders).toEqual([]);
});

it('leaves a PC off that somebody switched off during the hours, also after a restart of the server', () => {
  const room = new Room('04 07:00').runUntil('04 10:00');
  room.stage = 'leaving';
  room.runUntil('04 11:00').restartServer().runUntil('05 08:00');
  expect(room.orders).toEqual(['04 07:30 wake', '05 07:30 wake']);
});

it.each(['Mon 07:00-17:00', 'Mon 08:00-17:00'])('also leaves it off when the hours become %s', (hours) => {
  const room = new Room('04 09:00', { stage: 'up' }).runUntil('04 10:00');
  room.stage = 'leaving';
  expect(room.runUntil('04 10:05').setHours(hours).runUntil('04 11:00').orders).toEqual([]);
});

it.each([
  ['silent', ['04 10:02 wake']],
  ['menu', []],
] as const)('gives a PC that stays at the stage %s during the hours the orders %j', (stage, orders) => {
  const room = new Room('04 09:00', { stage: 'up' }).runUntil('04 10:00');
  room.stage = stage;
  expect(room.runUntil('04 11:00').orders).toEqual(orders);
});

it.each([
  ['root', '04 10:30', false],
  ['root', '05 08:00', true],
  ['silent', '04 10:30', true],
] as const)('a PC that stays at the stage %s until %s is said not to wake: %s', (stage, time, isAsleep) => {
  const room = new Room('04 09:00', { stage: 'up', wakes: false }).runUntil('04 10:00');
  room.stage = stage;
  expect(room.runUntil(time).isReportedAsleep).toBe(isAsleep);
});

it('wakes a PC that its BMC finds off after a power cut', () => {
  const room = new Room('04 09:00', { stage: 'up' }).runUntil('04 10:00');
  Object.assign(room, { stage: 'leaving', extra: { hasLostPower: true } });
  expect(room.runUntil('04 11:00').orders).toEqual(['04 10:02 wake']);
});

it('wakes a PC that somebody has shut down just before the opening', () => {
  const room = new Room('04 07:20', { stage: 'up' }).runUntil('04 07:30');
  room.stage = 'leaving';
  expect(room.runUntil('04 08:00').orders).toEqual(['04 07:30 wake']);
});

it('wakes a PC that it has switched off when the hours are extended', () => {
  const room = new Room('04 16:00', { stage: 'up' }).runUntil('04 17:30').setHours('Mon 07:30-21:00');
  expect(room.runUntil('04 18:00').orders).toEqual(['04 17:00 off', '04 17:30 wake']);
});

it('reports a PC that accepts the order to go off, but goes on running', () => {
  const room = new Room('04 16:00', { stage: 'up', goesOff: false });
  expect([room.runUntil('04 17:02').isReportedAwake, room.runUntil('04 17:05').isReportedAwake]).toEqual([false, true]);
});

it('gives whoever switches a PC on after hours the time to log in', () => {
  expect(new Room('04 20:00', { stage: 'up' }).runUntil('04 21:00').orders).toEqual(['04 20:15 off']);
});

it('leaves a PC on shortly before the opening', () => {
  expect(new Room('04 07:05', { stage: 'up' }).runUntil('04 09:00').orders).toEqual([]);
});

it.each(['person', 'left-running', 'batch-job', 'job', 'unknown', 'of-a-newer-agent'])(
  'waits for the use %s',
  (use) => {
    const room = new Room('04 16:00', { stage: 'up', uses: [use] }).runUntil('04 23:00');
    room.uses = [];
    expect(room.runUntil('05 01:00').orders).toEqual(['04 23:15 off']);
  },
);

it.each<[string, Partial<Room>]>([
  ['always_on', { alwaysOn: true }],
  ["Slurm's sleep_after", { extra: { sleepsByQueue: true } }],
  ['a roll-out', { extra: { reserved: { since: 0, reason: 'restarting' } } }],
])('with %s, a PC is woken, but not switched off', (_, changes) => {
  expect(new Room('04 07:00', changes).runUntil('05 09:00').orders).toEqual(['04 07:30 wake']);
});

it('neither wakes nor switches off a PC that runs its own system', () => {
  const room = new Room('04 07:00', { bootsFarm: false, stage: 'menu' }).runUntil('05 09:00');
  expect([room.orders, room.isReportedAsleep]).toEqual([[], false]);
});

it('tries three times, then reports the PC until it is seen, and goes on trying slowly', () => {
  const room = new Room('04 07:00', { wakes: false }).runUntil('04 07:38');
  expect(room.isReportedAsleep).toBe(false);
  expect(room.runUntil('04 08:00').orders).toEqual([
    '04 07:30 wake',
    '04 07:33 wake',
    '04 07:36 wake',
    '04 07:51 wake',
  ]);
  expect(room.runUntil('04 20:00').isReportedAsleep).toBe(true);
  room.stage = 'up';
  expect(room.runUntil('04 20:01').isReportedAsleep).toBe(false);
});

it('takes a boot that fails as a PC that has woken', () => {
  const room = new Room('04 07:30', { wakes: false }).runUntil('04 07:31');
  room.stage = 'failed';
  expect([room.runUntil('04 09:00').orders, room.isReportedAsleep]).toEqual([['04 07:30 wake'], false]);
});

it('shortens no wait when the clock jumps ahead, and keeps the hours once it is set back', () => {
  const room = new Room('04 20:00', { stage: 'up' }).runUntil('04 20:05').jumpTo('25 03:00').runUntil('25 08:00');
  room.jumpTo('05 06:00').runUntil('05 08:00');
  expect(room.orders).toEqual(['25 03:10 off', '25 07:30 wake', '05 06:00 off', '05 07:30 wake']);
});

it('names the PCs with the same trouble together', () => {
  const asleep = { kind: 'asleep', error: undefined } as const;
  expect(hoursProblems(new Map(['n1', 'n2'].map((name) => [name, asleep])))).toMatchObject([
    { reason: 'n[1-2]: did not wake for the opening hours', hint: expect.stringContaining("farm power on 'n[1-2]'") },
  ]);
});
