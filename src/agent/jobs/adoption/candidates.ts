// Finds the busy ordinary processes at home, and describes them to the balancer: what each demands, where it may go,
// and what holds it back.
import { hintedRatio, type Job } from '../../balancing-rules/job.ts';
import type { HomeState } from '../../balancing-rules/situation.ts';
import type { AdoptMode } from '../../settings/openmosix-config.ts';
import type { ThisNode } from '../node/this-node.ts';
import type { AdoptedProcess } from './adopted-process.ts';
import { Batches } from './batches.ts';
import { type Computing, minBusyCpus } from './computing.ts';
import { consentedNodes } from './consent.ts';
import { cpuClockHold, fileLocksHold, type Hold, holdFor, loneHold, serviceHold } from './holds.ts';
import type { MosrunJobs } from './mosrun-jobs.ts';
import { inBoth, noPermittedNode } from './permitted-nodes.ts';
import { type ProcessInfo, readProcessInfo } from './process-info.ts';
import { minSteadyMs, ProcessScanner } from './process-scanner.ts';
import { originOf } from './refusals.ts';
import type { MosrunJob } from './state-files.ts';
import { YoungProcesses } from './young-processes.ts';

/** Below this rate, in bytes per second, no process is busy with another node's files. */
const minNetworkRate = 500_000;
/** The CPU time that a process outside a batch uses at home first. Shorter ones gain little, and are often timed. */
const minLoneMs = 10_000;

export interface CandidatesOptions {
  readonly which: AdoptMode;
  /** Returns this node's network traffic, in bytes per second. */
  readonly networkRate: () => number;
  readonly jobs: MosrunJobs;
  readonly track: (process: ProcessInfo) => AdoptedProcess | undefined;
  readonly isLocked: (pid: number) => boolean;
  /** Called when it turns out between two searches that a process may leave now or in a moment. */
  readonly onCandidate: () => void;
}

type Activity = Pick<Computing, 'cpu' | 'data' | 'steady'>;

/** A busy process, as of the latest search. */
interface Found {
  readonly one: AdoptedProcess;
  readonly process: ProcessInfo;
  job: Job;
  readonly isBlocked: boolean;
}

/** A process keeps its locks while its node is silent, so even a protected one needs consent, or mosrun. */
const takesLocks = (one: AdoptedProcess): boolean =>
  (one.takesLocks || one.estimator.recent.takesLocks) && !one.isInJob;

export class Candidates {
  isShortOfMemory = false;

  private readonly node: ThisNode;
  private readonly options: CandidatesOptions;
  private readonly scanner: ProcessScanner;
  private readonly young = new YoungProcesses();
  /** Each process's activity when it last left. */
  private readonly demands = new WeakMap<AdoptedProcess, Activity>();
  private readonly found = new Map<number, Found>();
  /** The processes that were busy when they left. They go on counting for their batch while they are away. */
  private readonly departed = new Map<number, Found>();
  private readonly batches = new Batches();
  private crowdedCpus = 0;

  constructor(node: ThisNode, options: CandidatesOptions) {
    this.node = node;
    this.options = options;
    this.scanner = new ProcessScanner({ now: node.now, self: node.trust.sharesFiles ? node.self : undefined });
  }

  /** Returns true if a process may leave now or in a moment. */
  search({ crowdedCpus, isCrowded, isComputing, isOverloaded, isShortOfMemory }: HomeState): boolean {
    const { which, jobs, networkRate } = this.options;
    this.isShortOfMemory = isShortOfMemory;
    this.crowdedCpus = crowdedCpus;
    const isOn = which !== 'off' || jobs.hasHadAny;
    const mayWaitForFiles = this.node.trust.sharesFiles && networkRate() >= minNetworkRate;
    if (isOn && (isComputing || mayWaitForFiles)) this.scanner.scanIfDue(!isCrowded && !mayWaitForFiles);
    else this.scanner.forgetAll();
    this.update(isOn && isOverloaded && !isShortOfMemory);
    return this.found.values().some((found) => this.mayLeaveSoon(found));
  }

  /** Returns the processes of the latest search that are still here. Those that must stay are load all the same. */
  jobs(): readonly Job[] {
    return [...this.found.values()].map(({ one, process, job, isBlocked }) => {
      const open = inBoth(this.nodesOpenTo(one), one.permittedNodes());
      const nodes = open && [...open].filter((node) => node !== this.node.self && (job.allowed?.has(node) ?? true));
      const isHeld = isBlocked || nodes?.length === 0 || this.holdOf(one, process) !== undefined;
      return {
        ...job,
        allowed: nodes === undefined ? job.allowed : new Set(nodes),
        avoided: new Set(one.unfitNodes().keys()),
        cantMove: isHeld ? ['it is held at home'] : [],
      };
    });
  }

  noteLeaving(one: AdoptedProcess): void {
    const activity = this.activityOf(one);
    if (activity !== undefined) this.demands.set(one, activity);
    const found = this.found.get(one.record.pid);
    if (found !== undefined) this.departed.set(one.record.pid, found);
  }

  noteExit(pid: number): void {
    this.forget(pid);
    this.departed.delete(pid);
    this.batches.forget(pid);
  }

  noteLocksChanged(): void {
    for (const { process } of [...this.found.values()]) this.consider(process);
  }

  noteReturn(pid: number): void {
    this.forget(pid);
    this.young.add(pid);
  }

  forget(pid: number): void {
    this.scanner.forget(pid);
    this.young.forget(pid);
    this.found.delete(pid);
  }

  /** A process that is away, or only passes through its home, has not been measured here again. */
  activityOf(one: AdoptedProcess): Activity | undefined {
    const measured = one.host === undefined ? this.activityAtHome(one.record.pid) : undefined;
    return measured?.cpu || measured?.data ? measured : this.demands.get(one);
  }

  activityAtHome(pid: number): Activity | undefined {
    const scanned = this.scanner.activityOf(pid);
    const cpu = this.young.busy.get(pid);
    return cpu === undefined || scanned?.steady ? scanned : { cpu, data: undefined, steady: 0 };
  }

  /** Returns the nodes to which consent lets the balancer send a process; undefined stands for all. */
  nodesOpenTo(one: AdoptedProcess): ReadonlySet<number> | undefined {
    return this.lacksProtection(one) || takesLocks(one) ? consentedNodes(one.consent()) : undefined;
  }

  /** Returns true if a process would die with another node. */
  lacksProtection(one: AdoptedProcess): boolean {
    return one.needsConsent || this.isShortOfMemory || this.isCostlyToProtect(one);
  }

  /** With several busy threads, each system call needs a checkpoint. */
  isCostlyToProtect({ estimator: { recent } }: AdoptedProcess): boolean {
    return recent.otherThreads() === 'busy' && recent.makesRegularCalls() === true;
  }

  /** Returns true if none of the nodes that may have a process is up. */
  lacksPermittedNode(one: AdoptedProcess): boolean {
    const permitted = one.permittedNodes();
    return permitted !== undefined && !this.node.others().some((node) => permitted.has(node));
  }

  /** Returns why the balancer skips a process at home that could migrate. */
  holdOf(one: AdoptedProcess, process: ProcessInfo): Hold | undefined {
    const job = this.options.jobs.of(process.pid);
    if (this.options.which !== 'all' && originOf(process) !== 'session' && job === undefined) return serviceHold;
    if (this.lacksPermittedNode(one)) return { message: noPermittedNode };
    if (takesLocks(one) && this.nodesOpenTo(one)?.size === 0) return fileLocksHold;
    return this.holdByEstimateOf(one, process, job);
  }

  /** Returns why moving a process is not expected to pay, or not yet. */
  private holdByEstimateOf(one: AdoptedProcess, process: ProcessInfo, job: MosrunJob | undefined): Hold | undefined {
    const { steady = 0, data } = this.scanner.activityOf(process.pid) ?? {};
    // A move for memory or to files need not save CPU time.
    const mustPay = !this.isShortOfMemory && data === undefined;
    const isUnasked = mustPay && job === undefined;
    if (isUnasked && one.readsCpuClock) return cpuClockHold;
    const objection = mustPay ? one.estimator.objection(process, job?.hint === 'cpu', job !== undefined) : undefined;
    if (objection?.kind === 'loss') return holdFor(objection);
    const restMs = one.backoffUntil - this.node.now();
    if (restMs > 0) return { message: `the balancer reconsiders it in ${Math.ceil(restMs / 1000)} s` };
    const mayLeaveEarly = this.young.busy.has(process.pid) && job?.node === undefined && this.isCrowded();
    if (steady < minSteadyMs && !mayLeaveEarly) {
      const checks = `the agent checks every ${Math.round(this.scanner.intervalMs / 1000)} s`;
      return { message: `it has not yet computed for ${minSteadyMs / 1000} s without a pause; ${checks}` };
    }
    if (isUnasked && this.isTooYoungAlone(one, process)) return loneHold(minLoneMs);
    const unfit = one.unfitNodes();
    if (unfit.size > 0 && this.node.others().every((node) => unfit.has(node)))
      return { message: 'no other node can run it', isUnsuited: true };
    const { recent } = one.estimator;
    if (mustPay && objection === undefined && recent.threadCount > 1 && recent.makesRegularCalls() === undefined)
      return { message: 'the agent is still counting the system calls of its threads', isBrief: true };
    if (objection !== undefined) return holdFor(objection);
    // Whether it descends from nomig is known only with its program.
    return one.estimator.isIdentified ? undefined : holdFor({ kind: 'starting' });
  }

  jobOf(one: AdoptedProcess, process: ProcessInfo): Job {
    const { self } = this.node;
    const { hint, allowed } = this.options.jobs.of(process.pid) ?? {};
    const { cpu = 0, data, steady = 0 } = this.activityOf(one) ?? {};
    const trips = { node: self, ratio: hintedRatio(one.tripRatio(), hint) };
    const traffic = data !== undefined && data.ratio > trips.ratio && hint !== 'cpu' ? data : trips;
    // A process that mostly waits would only get slower on any other node.
    const isWaiting = data !== undefined && cpu < minBusyCpus;
    const nodes = isWaiting ? [traffic.node].filter((node) => allowed?.includes(node) ?? true) : allowed;
    return {
      id: one.id,
      home: self,
      cpu,
      memory: one.stay.status?.memory || process.memory,
      sentBytes: one.estimator.bytesOf(process),
      dirtyRate: Number.POSITIVE_INFINITY, // it is frozen for the whole copy
      traffic,
      used: one.estimator.program.history.remainingMs(one.usedMs(process)) + steady * (data?.ratio ?? 0),
      since: Number.NEGATIVE_INFINITY,
      moves: one.record.moves,
      left: [],
      locked: this.options.isLocked(process.pid),
      cantMove: [],
      allowed: nodes && new Set(nodes),
      avoided: new Set(one.unfitNodes().keys()),
      recalled: false,
    };
  }

  /** A process that has been away before need not wait again, even if it is the last of its batch. */
  private isTooYoungAlone(one: AdoptedProcess, process: ProcessInfo): boolean {
    if (one.record.moves > 0 || one.usedMs(process) >= minLoneMs) return false;
    const worker = { process, program: one.estimator.program };
    const atHome = [...this.found.values()].filter(({ job, isBlocked }) => !job.locked && !isBlocked);
    const away = [...this.departed.values()].filter((other) => !other.one.isHome);
    return ![...atHome, ...away].some((other) =>
      this.batches.areOfOneBatch(worker, { process: other.process, program: other.one.estimator.program }),
    );
  }

  /** The node's load is a second old, and may be that of processes which have ended or left since. */
  private isCrowded(): boolean {
    let cpus = 0;
    for (const { one, job } of this.found.values()) {
      if (one.goingTo === undefined) cpus += job.cpu;
      if (cpus > this.crowdedCpus) return true;
    }
    return false;
  }

  private mayLeaveSoon({ one, process, job, isBlocked }: Found): boolean {
    if (isBlocked || job.locked || !one.estimator.isIdentified || this.nodesOpenTo(one)?.size === 0) return false;
    const hold = this.holdOf(one, process);
    return hold === undefined || hold.isBrief === true;
  }

  /** Reads only the processes that have been measured again. */
  private update(watchesYoung: boolean): void {
    if (!watchesYoung) this.young.pause();
    const measured = watchesYoung ? this.young.look() : new Set();
    const steady = new Map(this.scanner.busy.map((process) => [process.pid, process]));
    for (const pid of this.found.keys()) if (!steady.has(pid) && !this.young.busy.has(pid)) this.found.delete(pid);
    for (const [pid, process] of steady) {
      this.young.forget(pid);
      if (this.found.get(pid)?.process !== process) this.consider(process);
    }
    for (const pid of this.young.busy.keys()) if (measured.has(pid)) this.consider(readProcessInfo(pid));
  }

  private consider(process: ProcessInfo | undefined): void {
    if (process === undefined) return;
    // On an overloaded node, daemons wait for the CPU and so look busy. Tracking them would add to the overload.
    const isDaemon = originOf(process) === 'system' && !this.options.jobs.of(process.pid);
    const one = isDaemon ? undefined : this.options.track(process);
    if (one === undefined) this.young.forget(process.pid);
    if (one === undefined || one.host !== undefined || one.stay.status?.isNodeLost) return;
    const found = { one, process, job: this.jobOf(one, process), isBlocked: one.blockersOf(process).length > 0 };
    this.found.set(process.pid, found);
    one.estimator.observe(process, one.usedMs(process), () => {
      found.job = this.jobOf(one, process);
      if (this.mayLeaveSoon(found)) this.options.onCandidate();
    });
  }
}
