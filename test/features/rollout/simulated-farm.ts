// A model of a farm around the real rules: nodes that boot, people who come and go, Slurm, and a server that can die.
// The model checks the roll-out's invariants at every step, and knows more than the server does, which sees only reports.
import { expect } from 'vitest';
import { maxBatchSize } from '../../../src/features/rollout/batches.ts';
import { type NodeView, type Rollout, rolloutSchema } from '../../../src/features/rollout/rollout.ts';
import { advance, afterRefusal, assignedVersion, begin, isReserved } from '../../../src/features/rollout/rules.ts';

export const oldVersion = 'lab/000000000000';
export const newVersion = 'lab/111111111111';
export const otherVersion = 'lab/222222222222';

const stepSeconds = 20;
const bootSteps = 3;

/** What the new version does on a node. */
export type Fault = 'none' | 'unit' | 'fallback' | 'dead';

export interface Machine {
  readonly name: string;
  profile: string;
  fault: Fault;
  power: 'up' | 'booting' | 'off';
  bootStepsLeft: number;
  running: string;
  uptime: number;
  hasPerson: boolean;
  hasJob: boolean;
  isDrained: boolean;
  hasFallenBack: boolean;
  /** A unit that fails with every version. */
  brokenUnits: readonly string[];
}

/** Things that happen between the server's decision and the agent's last look. */
export interface Mishap {
  readonly logsIn?: boolean;
  readonly requestIsLost?: boolean;
  readonly serverDies?: boolean;
}

export class SimulatedFarm {
  readonly machines: readonly Machine[];
  /** The names of the nodes that have restarted, a list for each step that restarted any. */
  readonly batches: string[][] = [];
  /** The nodes that have booted the new version while it was not current. */
  readonly reached = new Set<string>();
  rollout: Rollout;
  current = oldVersion;
  now = 0;
  private servingSince = 0;
  private readonly hasSlurm: boolean;

  constructor(count: number, { hasSlurm = false, fault = 'none' }: { hasSlurm?: boolean; fault?: Fault } = {}) {
    this.hasSlurm = hasSlurm;
    this.machines = Array.from({ length: count }, (_, index) => ({
      name: `n${index + 1}`,
      profile: 'default',
      fault,
      power: 'up',
      bootStepsLeft: 0,
      running: oldVersion,
      uptime: 1000,
      hasPerson: false,
      hasJob: false,
      isDrained: false,
      hasFallenBack: false,
      brokenUnits: [],
    }));
    this.rollout = begin({ version: newVersion, current: oldVersion, excluded: [], now: 0 });
  }

  node(name: string): Machine {
    return this.machines.find((each) => each.name === name) ?? expect.unreachable(`there is no ${name}`);
  }

  nextVersion({ name }: Machine): string {
    return assignedVersion(this.rollout, name, this.current) ?? this.current;
  }

  boot(machine: Machine): void {
    const version = this.nextVersion(machine);
    if (version === newVersion && this.current !== newVersion) this.reached.add(machine.name);
    Object.assign(machine, { power: 'booting', bootStepsLeft: bootSteps, running: version });
    Object.assign(machine, { hasPerson: false, hasJob: false });
  }

  startJob(machine: Machine): void {
    if (this.hasSlurm && machine.power === 'up' && !machine.isDrained) machine.hasJob = true;
  }

  /** The new server knows only what the old one had stored. */
  restartServer(outageSeconds: number): void {
    this.rollout = rolloutSchema.parse(JSON.parse(JSON.stringify(this.rollout)));
    this.now += outageSeconds * 1000;
    this.servingSince = this.now;
  }

  run(seconds: number): this {
    for (let left = seconds; left > 0; left -= stepSeconds) this.step();
    return this;
  }

  step(mishap: Mishap = {}): void {
    this.now += stepSeconds * 1000;
    for (const machine of this.machines) this.age(machine);
    const before = this.rollout;
    const { now, servingSince, current } = this;
    const nodes = this.machines.map((machine) => this.viewOf(machine));
    const { rollout, restart, makeCurrent } = advance(before, {
      now,
      servingSince,
      ageMs: now,
      current,
      isStored: true,
      nodes,
    });
    this.rollout = rollout;

    const count = (step: string): number => rollout.turns.filter((turn) => turn.step === step).length;
    expect(count('restarting')).toBeLessThanOrEqual(Math.min(count('passed') + 1, maxBatchSize));
    if (rollout.state !== 'running') expect({ restart, makeCurrent }).toEqual({ restart: [], makeCurrent: false });
    if (before.state !== 'running') expect(rollout).toEqual(before);

    if (mishap.serverDies === true) {
      this.restartServer(5);
      return;
    }
    const restarted = restart.filter((name) => this.ask(this.node(name), mishap));
    if (restarted.length > 0) this.batches.push(restarted);
    if (makeCurrent) {
      expect(this.current).toBe(oldVersion);
      expect(this.machines.some(({ name, fault }) => this.reached.has(name) && fault === 'none')).toBe(true);
      this.current = newVersion;
    }
  }

  /** Plays the agent, and returns true if the node restarts. */
  private ask(machine: Machine, { logsIn, requestIsLost }: Mishap): boolean {
    expect(machine).toMatchObject({ power: 'up', hasPerson: false, hasJob: false, isDrained: this.hasSlurm });
    if (requestIsLost === true) return false;
    if (logsIn === true) {
      machine.hasPerson = true;
      this.rollout = afterRefusal(this.rollout, machine.name);
      return false;
    }
    this.boot(machine);
    return true;
  }

  private age(machine: Machine): void {
    const turn = this.rollout.turns.find(({ node }) => node === machine.name);
    machine.isDrained = this.hasSlurm && turn !== undefined && isReserved(this.rollout, turn, machine.running);
    machine.uptime += stepSeconds;
    const fault = machine.running === newVersion ? machine.fault : 'none';
    if (machine.power !== 'booting' || fault === 'dead' || --machine.bootStepsLeft > 0) return;
    if (fault === 'fallback') Object.assign(machine, { hasFallenBack: true, running: oldVersion });
    Object.assign(machine, { power: 'up', uptime: 30 });
  }

  private viewOf(machine: Machine): NodeView {
    const { name, profile, power, running, uptime, hasPerson, hasJob, isDrained, hasFallenBack } = machine;
    const hasBadUnit = running === newVersion && machine.fault === 'unit';
    const isStuck = running === newVersion && machine.fault === 'dead';
    const booting = isStuck ? 'unknown' : 'coming';
    const queue = isDrained && !hasJob ? 'drained' : 'open';
    return {
      name,
      profile,
      presence: power === 'booting' ? booting : power,
      stage: { up: 'up', booting: 'kernel', off: 'leaving' }[power],
      running,
      uptime,
      failedUnits: [...machine.brokenUnits, ...(hasBadUnit ? ['cups.service'] : [])],
      uses: power === 'up' ? [...(hasPerson ? ['person'] : []), ...(hasJob ? ['batch-job'] : [])] : ['unknown'],
      exemption: undefined,
      hindrance: undefined,
      queue: this.hasSlurm ? queue : undefined,
      trial: hasFallenBack
        ? { state: 'fell-back', failures: ['its kernel panicked'], fallback: oldVersion }
        : undefined,
    };
  }
}
