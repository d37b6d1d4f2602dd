// Declares the conflicts as the status shows them: folded by node range, and bounded in size.
import * as z from 'zod/mini';
import { anyList, anyText, integer, object, objectParser } from '../base/json/schemas.ts';

declare module '../nodes/machines/status.ts' {
  interface FarmStatus {
    /** Files that both a node and its image or an overlay have changed. */
    readonly conflicts?: ConflictSummary;
  }
}

export const conflictFields = {
  path: anyText,
  /** The node's change, or the state of a revert or undo that was left to its next boot. */
  node: z.enum(['changed', 'added', 'removed', 'owner', 'mode', 'packages', 'waiting', 'lapsed']),
  /** The later change of the image or an overlay. */
  image: z.enum(['changed', 'added', 'removed', 'unchanged']),
};

export const readConflictSummary = objectParser(() => ({
  /** The range of all nodes that have a conflict; empty if there is none. */
  nodes: anyText,
  /** A path counts once for all nodes that have the same conflict there. */
  count: integer,
  /** The first groups of conflicts that the same nodes have, each with its first paths. */
  groups: anyList(object({ nodes: anyText, count: integer, paths: anyList(object(conflictFields)) })),
  /** The nodes that could not be checked. */
  unchecked: anyList(object({ nodes: anyText, error: anyText })),
}));
export type ConflictSummary = ReturnType<typeof readConflictSummary>;
export type ShownConflict = ConflictSummary['groups'][number]['paths'][number];

export const noConflicts: ConflictSummary = { nodes: '', count: 0, groups: [], unchecked: [] };
