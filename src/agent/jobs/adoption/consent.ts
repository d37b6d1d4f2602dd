// The rule that a process depends on another node only with consent. Pure. See docs/jobs/adoption.md.
import type { MoveReason } from '../../balancing-rules/situation.ts';
import type { Protection } from './state-files.ts';

/** The sources of consent for a process to die with another node. */
export interface Consent {
  /** Its user has started it with mosrun --allow-unprotected, which holds for every node. */
  readonly allowsUnprotected: boolean;
  /** The nodes that its user has named for its job. */
  readonly jobNodes: readonly number[];
  /** The node to which its user has last moved it. */
  readonly chosenNode: number | undefined;
  /** The nodes that the administrator has declared always on. */
  readonly alwaysOn: ReadonlySet<number>;
}

/** Returns what allows an unprotected stay on a node, or undefined if nothing does. */
export function consentFor(consent: Consent, node: number): string | undefined {
  if (consent.allowsUnprotected) return 'it was started with mosrun --allow-unprotected';
  if (consent.jobNodes.includes(node)) return 'its user has named that node for its job';
  if (node === consent.chosenNode) return 'it was moved there on request';
  return consent.alwaysOn.has(node) ? 'that node is always on' : undefined;
}

/** Returns the nodes where a process may stay unprotected; undefined stands for all. */
export function consentedNodes(consent: Consent): ReadonlySet<number> | undefined {
  const { allowsUnprotected, jobNodes, chosenNode, alwaysOn } = consent;
  if (allowsUnprotected) return undefined;
  return new Set([...alwaysOn, ...jobNodes, ...(chosenNode === undefined ? [] : [chosenNode])]);
}

/**
 * Returns what to ask of the deputy, or undefined if the process must stay at home. `none` frees its memory at home,
 * `preferred` protects it while that is cheap, and `required` brings it home when it no longer is.
 */
export function protectionOf(move: {
  readonly hasConsent: boolean;
  readonly canBeProtected: boolean;
  readonly reason: MoveReason;
}): Protection | undefined {
  if (!move.hasConsent) return move.canBeProtected ? 'required' : undefined;
  return move.canBeProtected && move.reason !== 'memory' ? 'preferred' : 'none';
}
