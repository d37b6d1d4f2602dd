// A room of PCs, people and an administrator around the model's server, minute by minute.
//
// The oracle knows what has really happened, and of farm only its promises: no person or job is interrupted, a failed
// version reaches no second PC unasked, the room is on during its hours, and the status is true. A broken promise throws.
import * as fc from 'fast-check';
import { parseFarm } from '../../../src/config/config.ts';
import type { Farm, Node } from '../../../src/config/farm.ts';
import type { NodeStatus } from '../../../src/nodes/machines/status-response.ts';
import { idleReport } from '../../cluster/reports.ts';
import { ModelDisk, type ModelRoom, ModelServer } from './model-server.ts';
import { ModelSlurm, QueueNode } from './model-slurm.ts';
import { newVersion, oldVersion } from './simulated-farm.ts';

const minuteMs = 60_000;
const dayMinutes = 24 * 60;
const pcCount = 3;

/** The ways in which the new version can fail: a unit fails, it cannot boot, it freezes, or it has lost its desktop. */
const faults = ['none', 'unit', 'broken', 'frozen', 'no-desktop'] as const;

/** The values of `batch` in farm.yaml. */
const queues = ['slurm', '{ queue: slurm, sleep_after: 3m }'] as const;

/** The time after which a frozen PC's watchdog has reset it, and its firmware has started. */
const watchdogSeconds = 180;

/** The hours that the administrator chooses from, as the hours of the day at which they begin and end. */
const schedules = [
  [8, 17],
  [8, 21],
  [9, 17],
  [7, 17],
] as const;

interface Setting {
  readonly fault: (typeof faults)[number];
  /** The index of the first PC that has the fault. */
  readonly firstFaulty: number;
  /** The time of day at the start, in minutes; undefined for a room without hours. */
  readonly startsAt: number | undefined;
  readonly batch?: (typeof queues)[number] | undefined;
  readonly hasBmcs?: boolean;
}

const pcEvents = ['login', 'logout', 'shut-down', 'switch-on', 'power-cut', 'cable', 'unit-hangs'] as const;
const farmEvents = [
  'roll-out',
  'cancel',
  'use',
  'rename',
  'typo',
  'hours',
  'restart',
  'clock',
  'disk',
  'outage',
  'jobs',
] as const;

interface Event {
  readonly kind: (typeof pcEvents)[number] | (typeof farmEvents)[number];
  /** Chooses the PC, the hours or the step of the clock. */
  readonly choice: number;
  /** The minutes that pass afterwards. */
  readonly minutes: number;
}

class Pc {
  power: 'off' | 'starting' | 'booting' | 'frozen' | 'on' = 'starting';
  readonly queue = new QueueNode();
  version = oldVersion;
  isTrial = false;
  boots = 0;
  uptime = 0;
  hasPerson = false;
  hasCable = true;
  /** A unit of the old version keeps the boot from finishing. */
  isStuck = false;
  /** The server has heard the PC shut down. */
  hasSaidGoodbye = false;
  /** A person has shut the PC down in this opening, or perhaps in this one, since the clock or the hours have changed. */
  leftOff: 'surely' | 'perhaps' | undefined;
  minutesOffInHours = 0;
  /** The server has heard that the new version fails here. */
  hasFailed = false;
  /** The PC had its order to restart before any failure was known. */
  isOrdered = false;
}

const farms = new Map<string, Farm>();

/** A rename passes each name on to the next PC, which is the hardest kind. */
function farmOf(renames: number, image: string, hours: readonly number[] | undefined, batch: Setting['batch']): Farm {
  const nodes = Array.from({ length: pcCount }, (_, index) => {
    const name = `n${((index + renames) % pcCount) + 1}`;
    return `  ${name}: { id: ${index + 1}, mac: "52:54:00:00:00:0${index}", ip: 10.11.0.1${index} }`;
  });
  const range = hours?.map((hour) => `${String(hour).padStart(2, '0')}:00`).join('-');
  const text = `name: lab
sealed: false
${batch === undefined ? '' : `batch: ${batch}`}
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { image: ${image}, off_after: 2m, hours: ${range === undefined ? 'off' : `Mon-Sun ${range}`} } }
nodes:
${nodes.join('\n')}
`;
  return farms.getOrInsertComputed(text, () => parseFarm(text, '/srv/lab'));
}

function promise(isKept: boolean, broken: string): void {
  if (!isKept) throw new Error(broken);
}

class Room implements ModelRoom {
  private readonly setting: Setting;
  private readonly pcs = Array.from({ length: pcCount }, () => new Pc());
  private readonly disk = new ModelDisk();
  private readonly slurm: ModelSlurm | undefined;
  private elapsedMs = Date.UTC(2027, 0, 4);
  private clockErrorMs: number;
  private renames = 0;
  private hours: readonly [number, number] | undefined;
  private farm: Farm;
  private server: ModelServer;
  private hasTypo = false;
  /** The administrator has made the new version current herself, or it has become so before it failed anywhere. */
  private isAsked = false;
  /** A PC has lost its power or its network during the roll-out, which may look like a bad version. */
  private wasDisturbed = false;
  private wasDone = false;
  /** The minutes for which the room has been open, without a change of its hours, its clock or its network. */
  private minutesUnchanged = 0;
  /** A promise that was broken within a call of the server, which would catch an error. */
  private broken: string | undefined;

  constructor(setting: Setting) {
    this.setting = setting;
    this.clockErrorMs = (setting.startsAt ?? 0) * minuteMs;
    this.hours = setting.startsAt === undefined ? undefined : schedules[0];
    this.farm = farmOf(0, 'lab', this.hours, setting.batch);
    this.slurm = this.farm.batch && new ModelSlurm(this.farm.batch);
    this.server = this.startServer();
  }

  async play(events: readonly Event[]): Promise<void> {
    await this.pass(3);
    for (const event of events) {
      await this.happen(event);
      await this.pass(event.minutes);
      if (this.hasTypo) this.edit(false);
    }
    await this.calmDown();
  }

  order(node: Node, program: 'reboot' | 'poweroff'): readonly string[] {
    const pc = this.pcOf(node);
    if (pc.power !== 'on' || !pc.hasCable) throw new Error('no route to host');
    // A real agent would refuse, but the server has had this PC's report.
    if (pc.hasPerson) this.broken ??= 'somebody is interrupted';
    if (program === 'reboot' && this.slurm !== undefined && (pc.queue.hasJob || pc.queue.reason === undefined))
      this.broken ??= 'a PC is restarted that has a job, or may get one';
    // A job may have started since the report.
    if (pc.queue.hasJob) return ['batch-job'];
    if (program === 'poweroff' && this.isOpen()) this.broken ??= 'a PC is switched off during its hours';
    if (program === 'poweroff' && this.isOpen(10)) this.broken ??= 'a PC is switched off just before its hours';
    if (program === 'reboot') pc.isOrdered = !this.pcs.some(({ hasFailed }) => hasFailed);
    this.shutDown(pc);
    if (program === 'reboot') pc.power = 'starting';
    return [];
  }

  wake(node: Node): void {
    const pc = this.pcOf(node);
    if (pc.leftOff === 'surely') this.broken ??= 'a PC is woken that somebody has shut down';
    if (pc.power === 'off' && pc.hasCable) pc.power = 'starting';
  }

  bmcSaysOff(node: Node): boolean {
    return this.setting.hasBmcs === true && this.pcOf(node).power === 'off';
  }

  private startServer(): ModelServer {
    const startedAt = this.elapsedMs;
    const startTime = this.now();
    const clock = { now: () => this.now(), steady: { now: () => startTime + this.elapsedMs - startedAt } };
    return new ModelServer(this.farm, this.disk, clock, this);
  }

  private now(): number {
    return this.elapsedMs + this.clockErrorMs;
  }

  private isOpen(inMinutes = 0): boolean {
    const hour = ((this.now() / minuteMs + inMinutes) % dayMinutes) / 60;
    return this.hours !== undefined && this.hours[0] <= hour && hour < this.hours[1];
  }

  private pcOf({ id }: Node): Pc {
    return this.pcs[id - 1]!;
  }

  private nodeOf(pc: Pc): Node {
    return this.farm.nodes.find((node) => this.pcOf(node) === pc)!;
  }

  private faultOf(pc: Pc): Setting['fault'] {
    return pc.version === newVersion && this.pcs.indexOf(pc) >= this.setting.firstFaulty ? this.setting.fault : 'none';
  }

  private edit(hasTypo: boolean): void {
    this.hasTypo = hasTypo;
    this.farm = farmOf(this.renames % pcCount, hasTypo ? 'lbb' : 'lab', this.hours, this.setting.batch);
    this.server.publish(this.farm);
  }

  private async happen({ kind, choice }: Event): Promise<void> {
    const pc = this.pcs[choice % pcCount]!;
    switch (kind) {
      case 'login':
      case 'logout':
        pc.hasPerson = kind === 'login' && pc.power === 'on' && !pc.isTrial;
        return;
      case 'shut-down':
        if (pc.power !== 'on') return;
        this.wasDisturbed = true;
        this.shutDown(pc);
        if (this.isOpen() && pc.hasSaidGoodbye) pc.leftOff = 'perhaps';
        // The server has seen a PC in this opening once that has run for a minute.
        if (pc.leftOff !== undefined && pc.uptime > 0 && this.minutesUnchanged > 4) pc.leftOff = 'surely';
        return;
      case 'switch-on':
        if (pc.power === 'off') pc.power = 'starting';
        return;
      case 'power-cut':
        this.wasDisturbed = true;
        if (pc.power !== 'off') Object.assign(pc, { power: 'off', hasPerson: false });
        return;
      case 'cable':
      case 'outage':
        this.wasDisturbed = true;
        this.minutesUnchanged = 0;
        this.setCables(kind === 'cable' ? [pc] : this.pcs, !pc.hasCable);
        return;
      case 'unit-hangs':
        pc.isStuck = true;
        return;
      default:
        return this.administer(kind, choice);
    }
  }

  private setCables(pcs: readonly Pc[], hasCable: boolean): void {
    for (const pc of pcs) pc.hasCable = hasCable;
  }

  private async administer(kind: Event['kind'], choice: number): Promise<void> {
    if (kind === 'roll-out' && !this.disk.isFull) {
      this.wasDone = false;
      await this.server.runner.start(newVersion, []);
    }
    if (kind === 'cancel' && !this.disk.isFull && this.server.runner.inForce().length > 0)
      await this.server.runner.cancel('lab');
    if (kind === 'use') {
      this.isAsked = true;
      this.disk.current = newVersion;
    }
    if (kind === 'jobs' && this.slurm !== undefined) this.slurm.waitingJobs += choice;
    if (kind === 'rename') this.renames++;
    if (kind === 'hours' && this.hours !== undefined) this.hours = schedules[choice % schedules.length];
    if (kind === 'rename' || kind === 'hours' || kind === 'typo') this.edit(kind === 'typo');
    if (kind === 'clock') this.clockErrorMs += [60, -60, 25 * 60, -120][choice % 4]! * minuteMs;
    // A server that stops with a full disk loses what it could not store.
    if (kind === 'restart' && !this.disk.isFull) {
      await this.server.round();
      this.server = this.startServer();
    }
    if (kind === 'disk') this.disk.isFull = !this.disk.isFull;
    if (kind !== 'clock' && kind !== 'hours') return;
    this.minutesUnchanged = 0;
    for (const pc of this.pcs) pc.leftOff &&= 'perhaps';
  }

  private shutDown(pc: Pc): void {
    this.report(pc, 'leaving');
    Object.assign(pc, { power: 'off', hasPerson: false, hasSaidGoodbye: pc.hasCable });
  }

  private async pass(minutes: number): Promise<void> {
    for (let left = minutes; left > 0; left--) {
      for (let third = 0; third < 3; third++) {
        this.elapsedMs += minuteMs / 3;
        this.server.trials.tick();
      }
      this.minutesUnchanged = this.isOpen() ? this.minutesUnchanged + 1 : 0;
      for (const pc of this.pcs) {
        if (!this.isOpen()) pc.leftOff &&= 'perhaps';
        this.age(pc);
      }
      if (this.slurm !== undefined) this.startJobs(this.slurm);
      await this.server.round();
      if (this.slurm !== undefined) this.savePower(this.slurm);
      this.checkPromises();
    }
  }

  private statuses(): ReadonlyMap<Pc, NodeStatus> {
    return new Map(this.server.status().nodes.map((status) => [this.pcs[status.id - 1]!, status]));
  }

  /** The jobs start after the PCs' reports, so that the server's next round does not know of them. */
  private startJobs(slurm: ModelSlurm): void {
    this.disk.drained = slurm.setStates(this.statuses());
    for (const pc of slurm.schedule(this.pcs))
      promise(!this.isWatched(pc) || pc.version === oldVersion, 'a job starts on a version that has not passed there');
  }

  private savePower(slurm: ModelSlurm): void {
    for (const [pc, status] of this.statuses()) {
      const order = slurm.powerOrder(pc, status);
      if (order === 'off') promise(!this.isWatched(pc), 'a PC is put to sleep while it tries a version');
      if (order === 'off') this.order(this.nodeOf(pc), 'poweroff');
      if (order === 'on') this.wake(this.nodeOf(pc));
    }
  }

  private age(pc: Pc): void {
    pc.uptime += 60;
    if (pc.power === 'frozen' && pc.uptime >= watchdogSeconds) pc.power = 'starting';
    if (!pc.hasCable) return;
    if (pc.power === 'booting') pc.power = 'on';
    if (pc.power === 'starting') this.boot(pc);
    if (pc.power !== 'on') return;
    this.report(pc, pc.isStuck && pc.version === oldVersion && pc.uptime > 60 ? 'agent' : 'up');
    if (this.faultOf(pc) === 'unit' && this.isWatched(pc)) pc.hasFailed = true;
    if (pc.isTrial) this.askForOrder(pc, 'root');
  }

  private isWatched(pc: Pc): boolean {
    const { name } = this.nodeOf(pc);
    const [rollout] = this.server.runner.all();
    return (
      rollout?.state === 'running' && rollout.turns.some(({ node, step }) => node === name && step === 'restarting')
    );
  }

  private boot(pc: Pc): void {
    const { server } = this;
    const node = this.nodeOf(pc);
    Object.assign(pc, { hasSaidGoodbye: false, leftOff: undefined });
    server.hear(node, 'dhcp');
    server.trials.noteStep(node, { kind: 'menu', action: 'default', hasPartialInitramfs: false });
    this.noteFallback(pc);
    const { version, isTrial } = server.versions.nextBoot(node);
    if (version === undefined) return;
    const isKnownToFail = version === newVersion && this.pcs.some((other) => other !== pc && other.hasFailed);
    promise(!isKnownToFail || this.isAsked || pc.hasFailed || pc.isOrdered, 'a failed version reaches a second PC');
    Object.assign(pc, { power: 'booting', version, isTrial, uptime: 0, boots: pc.boots + 1 });
    server.hear(node, 'root');
    if (isTrial) this.askForOrder(pc, this.faultOf(pc) === 'broken' ? 'failed' : 'root');
    if (this.faultOf(pc) === 'broken') promise(pc.power === 'starting', 'a PC hangs instead of falling back');
    if (this.faultOf(pc) !== 'frozen') return;
    promise(isTrial, 'a PC freezes without a watchdog');
    pc.power = 'frozen';
  }

  private askForOrder(pc: Pc, state: 'root' | 'failed'): void {
    const call = { state, version: pc.version, boot: String(pc.boots), uptimeSeconds: pc.uptime, text: 'no init' };
    const order = this.server.trials.answer(this.nodeOf(pc), call);
    if (order === 'end') pc.isTrial = false;
    if (order === 'end') promise(this.faultOf(pc) !== 'no-desktop', 'a version without a desktop passes its trial');
    if (order !== 'reset') return;
    pc.power = 'starting';
    this.noteFallback(pc);
  }

  private noteFallback(pc: Pc): void {
    if (this.server.versions.trialOf(this.nodeOf(pc), pc.version)?.state === 'fell-back' && this.isWatched(pc))
      pc.hasFailed = true;
  }

  private report(pc: Pc, stage: 'agent' | 'up' | 'leaving'): void {
    if (!pc.hasCable) return;
    const fault = this.faultOf(pc);
    this.server.hear(this.nodeOf(pc), stage, {
      ...idleReport,
      stage,
      image: pc.version,
      uptime: pc.uptime,
      uses: [...(pc.hasPerson ? ['person'] : []), ...(pc.queue.hasJob ? ['batch-job'] : [])],
      failedUnits: fault === 'unit' ? ['cups.service'] : [],
      loginScreen: fault === 'no-desktop' ? undefined : 'shown',
    });
  }

  private checkCurrent(): void {
    if (this.disk.current === oldVersion) return;
    promise(this.isAsked || !this.pcs.some((pc) => pc.hasFailed), 'a failed version is current');
    this.isAsked = true;
  }

  private checkPromises(): void {
    promise(this.broken === undefined, this.broken ?? '');
    const progress = this.server.progress();
    this.checkCurrent();
    if (progress?.state === 'stopped')
      promise(this.setting.fault !== 'none' || this.wasDisturbed, 'a good version is stopped');
    for (const pc of this.pcs) {
      const isDue = this.isOpen() && pc.power === 'off' && pc.hasCable && pc.leftOff === undefined;
      pc.minutesOffInHours = isDue ? pc.minutesOffInHours + 1 : 0;
      promise(pc.minutesOffInHours <= 20, 'a PC stays off during its hours');
      const state = progress?.nodes.find(({ name }) => name === this.nodeOf(pc).name)?.state;
      const isOld = pc.power === 'on' && pc.version === oldVersion;
      if (progress?.state === 'running') promise(state !== 'off' || !isOld, 'a running PC is called off');
      if (progress?.state === 'running' && state === 'restarting' && pc.power === 'on' && pc.uptime > 0 && pc.hasCable)
        promise(this.faultOf(pc) !== 'unit' || this.hasTypo, 'a failed unit is not shown');
      if (progress?.state === 'done' && !this.wasDone)
        promise(!isOld || state === 'skipped', 'a roll-out is done without a running PC');
    }
    this.wasDone = progress?.state === 'done';
  }

  /** Everybody goes home and all faults of the room end, after which a roll-out must come to its end. */
  private async calmDown(): Promise<void> {
    this.disk.isFull = false;
    for (const pc of this.pcs) Object.assign(pc, { hasPerson: false, hasCable: true });
    for (let minutes = 0; this.server.progress()?.state === 'running'; minutes++) {
      promise(minutes < 120, 'a roll-out never ends');
      for (const pc of this.pcs) if (pc.power === 'off') pc.power = 'starting';
      await this.pass(1);
    }
    if (this.pcs.some((pc) => pc.power === 'off' && pc.leftOff === undefined) && this.isOpen()) await this.pass(21);
    if (this.slurm === undefined || this.server.progress()?.state === 'stopped') return;
    await this.pass(2);
    for (const { power, uptime, queue } of this.pcs)
      promise(power !== 'on' || uptime < 180 || queue.reason === undefined, 'a running PC stays drained');
  }
}

const settings = fc.record<Setting>({
  fault: fc.constantFrom(...faults),
  firstFaulty: fc.nat(pcCount - 1),
  startsAt: fc.constantFrom(undefined, 7 * 60 + 50, 12 * 60, 16 * 60 + 50),
  batch: fc.constantFrom(undefined, undefined, ...queues),
  hasBmcs: fc.boolean(),
});

const events = fc.array(
  fc.record<Event>({
    kind: fc.constantFrom(...pcEvents, ...farmEvents, 'roll-out', 'roll-out', 'roll-out'),
    choice: fc.nat(11),
    minutes: fc.constantFrom(1, 1, 2, 3, 6),
  }),
  { maxLength: 16, size: 'max' },
);

export const keepsPromises = fc.asyncProperty(settings, events, (setting, all) => new Room(setting).play(all));
