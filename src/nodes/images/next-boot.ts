// Decides what a node boots next and who may cause that boot, and says why. Pure.
//
// Features only state facts, and this file has their order:
//
//   what:  a boot action > a fallback after failed trials > a roll-out's version > the current version
//   who:   a reservation > a room that is open > the batch queue > a room that is closed
import type { BootAction } from '../../boot/plan.ts';
import type { ImageVersion } from '../../image-store/images.ts';
import type { NextBoot, NodeStatus } from '../machines/status-response.ts';

/** The result so far of a node's first boots of a version. */
export type TrialOutcome =
  /**
   * The node has not been up on the version yet, and its next boot tries it. `failures` says how each try failed, and
   * `deadlineSeconds` how long a try may take once the node has its root.
   */
  | { readonly state: 'pending'; readonly failures: readonly string[]; readonly deadlineSeconds: number }
  | { readonly state: 'passed' }
  /** The version has failed too often, so the node boots `fallback` instead. */
  | { readonly state: 'fell-back'; readonly failures: readonly string[]; readonly fallback: ImageVersion };

/** A stored version that a node is meant to boot instead of the current one. */
export interface Assignment {
  readonly version: ImageVersion;
  /** Completes a sentence that begins with the version, as in `is being rolled out`. */
  readonly reason: string;
}

type PowerClaims = Pick<NodeStatus, 'reserved' | 'queue' | 'keptOn' | 'sleepsByQueue'>;

/** These facts do not change the version, so a caller that needs only that may leave them out. */
export interface BootCircumstances {
  readonly action?: BootAction;
  readonly staged?: ImageVersion | undefined;
  /** True if a revert or undo of the node's own files waits for its boot. */
  readonly hasWaitingRevert?: boolean;
  readonly claims?: PowerClaims;
}

export interface BootFacts extends BootCircumstances {
  readonly image: string;
  /** Undefined if the image is not built. */
  readonly current: ImageVersion | undefined;
  readonly assignment: Assignment | undefined;
  /** A version that is on its way to other nodes, or to this one later. */
  readonly upcoming?: Assignment | undefined;
  readonly trialOf: (version: ImageVersion) => TrialOutcome | undefined;
}

export function nextBoot(facts: BootFacts): NextBoot {
  const { action = 'default', staged, upcoming, hasWaitingRevert = false, claims = {} } = facts;
  const { version, isTrial, why } = chooseVersion(facts);
  if (action !== 'default') return { action, version, isTrial: false, why: [`its boot action is ${action}`] };
  const power = powerText(claims);
  return {
    action,
    version,
    isTrial,
    why: [
      why,
      ...(isTrial ? ['it has not been up on that version, so the boot is a trial'] : []),
      ...(upcoming === undefined ? [] : [`${upcoming.version} ${upcoming.reason}`]),
      ...(staged === undefined || [version, upcoming?.version].includes(staged) ? [] : [`${staged} is only staged`]),
      ...(hasWaitingRevert ? ['the boot reverts some of its own files'] : []),
      ...(power === undefined ? [] : [power]),
    ],
  };
}

function chooseVersion({ image, current, assignment, trialOf }: BootFacts): {
  readonly version: ImageVersion | undefined;
  readonly isTrial: boolean;
  readonly why: string;
} {
  if (current === undefined) return { version: undefined, isTrial: false, why: `image ${image} is not built` };
  const { version, reason } = assignment ?? { version: current, reason: 'is the current version' };
  const trial = trialOf(version);
  if (trial?.state === 'fell-back')
    return { version: trial.fallback, isTrial: false, why: `${version} has failed there, so it falls back` };
  return { version, isTrial: trial?.state === 'pending', why: `${version} ${reason}` };
}

/** Returns the one party that may restart the node, switch it off or keep it on. */
export function powerHolder({
  reserved,
  keptOn,
  sleepsByQueue,
}: PowerClaims): 'reservation' | 'open-room' | 'queue' | 'closed-room' | undefined {
  if (reserved !== undefined) return 'reservation';
  if (keptOn === true) return 'open-room';
  if (sleepsByQueue === true) return 'queue';
  return keptOn === false ? 'closed-room' : undefined;
}

function powerText(claims: PowerClaims): string | undefined {
  switch (powerHolder(claims)) {
    case 'reservation':
      return `it ${claims.reserved?.reason}${claims.queue === 'open' ? ', and the batch queue has yet to empty it' : ''}`;
    case 'open-room':
      return 'the opening hours keep it on, unless somebody shuts it down';
    case 'queue':
      return 'the batch queue switches it on and off';
    case 'closed-room':
      return 'its room is closed, and farm wakes it at the next opening';
    case undefined:
      return undefined;
  }
}
