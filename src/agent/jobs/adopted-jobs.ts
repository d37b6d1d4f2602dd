// Starts adoption, and presents adopted processes and ordinary mosrun jobs as a kind of job.
import { join } from 'node:path';
import type { HpcJob } from '../hpc/info.ts';
import { Adoptions } from './adoption/adoptions.ts';
import { Guests } from './adoption/guests.ts';
import { launch } from './adoption/launch.ts';
import { type Launch, serveLaunchRequests } from './adoption/launch-requests.ts';
import type { MosrunJobs } from './adoption/mosrun-jobs.ts';
import type { ProcessInfo } from './adoption/process-info.ts';
import { createStayRevoker } from './adoption/revocation.ts';
import type { Balancer } from './balancing/balancing.ts';
import { type JobContext, runDirectory } from './context.ts';
import { type JobKind, missingKindError, type OrdinaryJobCheckpoints } from './job-kind.ts';
import { runPeriodically } from './node/this-node.ts';

type Adoption = ReturnType<typeof openAdoption>;

/** The services that the kinds in kinds.ts offer to ordinary jobs. */
interface OtherKinds {
  readonly names: readonly string[];
  readonly checkpoints: OrdinaryJobCheckpoints | undefined;
}

/** Finds the stays and guests of the previous agent. Nothing moves until `serveAdopted`. */
export function openAdoption(
  { node, map, adopt, alwaysOn, measures, isBlocked }: JobContext,
  jobs: MosrunJobs,
  { onGuests, onStays }: { readonly onGuests: () => void; readonly onStays: () => void },
) {
  const addressOf = (id: number) => map().addresses.get(id);
  const directory = join(runDirectory, 'copies');
  const guests = new Guests(node, { directory, addressOf, isBlocked, onChange: onGuests });
  const adoptions = new Adoptions(node, {
    which: adopt,
    jobs,
    directory: join(runDirectory, 'originals'),
    addressOf,
    onChange: onStays,
    alwaysOn: () => new Set(alwaysOn().flatMap((address) => map().ids.get(address) ?? [])),
    networkRate() {
      const { networkIn = 0, networkOut = 0 } = measures()?.rates ?? {};
      return networkIn + networkOut;
    },
  });
  return { jobs, adoptions, guests };
}

/** Stops with the context. Moves in progress need no agent. */
export function serveAdopted(
  { node, stopping, table, homeLost, adopt, commonFeatures, nodes, machine, report, log }: JobContext,
  { jobs, adoptions, guests }: Adoption,
  balancer: Balancer,
  others: OtherKinds,
): JobKind {
  guests.accept(balancer.verdict);
  if (balancer.adoption !== undefined) adoptions.start(balancer.adoption);
  stopping.addEventListener('abort', () => adoptions.close());
  const launching = {
    jobs,
    adoptions,
    nodes,
    place: balancer.placeProcess,
    onStart: report,
    mustOutliveHome: homeLost === 'restart',
    // With any other setting, the login session is restricted already, unless its user has lifted that.
    commonFeatures: () => (adopt === 'off' ? commonFeatures() : undefined),
    capacity: () => ({ home: machine(), others: [...table.members.values()] }),
  };
  async function decideLaunch(process: ProcessInfo): Promise<Launch> {
    const decided = await launch(node, launching, process);
    if (decided.kind !== 'exec' && !others.names.includes(decided.kind)) throw missingKindError(`${decided.kind} jobs`);
    return decided;
  }
  const launches = join(runDirectory, 'launches');
  const stopLaunches = serveLaunchRequests(launches, log, decideLaunch);
  stopping.addEventListener('abort', stopLaunches);
  const revokeStays = createStayRevoker(node.trust.isRevoked, node.now);
  const round = async (): Promise<void> => {
    revokeStays([...adoptions.stays(), ...guests.stays()]);
    adoptions.refresh();
  };
  runPeriodically(node, 1000, round, (reason) => log('error', 'move.round', { reason }));

  function checkpoints(): OrdinaryJobCheckpoints {
    if (others.checkpoints === undefined) throw missingKindError('checkpoints');
    return others.checkpoints;
  }
  const withDecision = (job: Omit<HpcJob, 'thinks'>): HpcJob => ({
    ...job,
    thinks: isUpToThisBalancer(job) ? balancer.lastDecision() : '',
  });
  return {
    withId(id) {
      const one = adoptions.find(id);
      const process = one && adoptions.describe(one.record.pid);
      if (process === undefined || process.isPlain) return undefined;
      return {
        describe: () => ({ ...process, thinks: '' }),
        signal: (signal) => adoptions.signal(id, signal),
        async move(to) {
          const error = await adoptions.moveOnRequest(id, to);
          if (error !== undefined) throw error;
          return to;
        },
        restart: (on) => checkpoints().back(id, on),
        checkpoint: () => checkpoints().checkpoint(id),
      };
    },
    withPid: (pid) =>
      adoptions.describe(pid) && {
        send: (to) => adoptions.request(pid, to),
        lock: (isLocked) => adoptions.lock(pid, isLocked),
      },
    guestWithPid(pid) {
      const home = guests.listed().find((each) => each.pid === pid)?.home;
      // Its home's balancer chooses a node once it is back.
      return home === undefined
        ? undefined
        : { home, send: (to) => guests.send(pid, to === 'balance' ? home : to, 'asked') };
    },
    listed: () => adoptions.listed().map((job) => ({ ...job, ...others.checkpoints?.summaryOf(job.id) })),
    jobs: () => adoptions.jobs().map(withDecision),
    unlisted(pid) {
      const process = adoptions.describe(pid);
      return process && withDecision(process);
    },
    abroad: () => adoptions.away().length,
    bring: () => adoptions.bring(),
    guests: () => guests.listed(),
    guestCount: () => guests.count(),
    movableGuests: () => guests.count(),
  };
}

/** The local balancer's decision is not about a process that is away or leaving, or that something else keeps at home. */
function isUpToThisBalancer(job: Omit<HpcJob, 'thinks'>): boolean {
  const { atHome, goingTo, locked, obstacles, holds, protection } = job;
  if (!atHome || goingTo !== undefined || locked) return false;
  return obstacles.length + holds.length === 0 && protection !== 'needs-consent';
}
