// Words two problems of the status that the administrator's own edits cause: a rejected farm.yaml, and an unbuilt image.
import { foldNames } from '../config/host-range.ts';
import { makeImageHint } from '../image-store/make-image-hint.ts';
import type { StatusProblem } from '../nodes/machines/status.ts';
import { lacksImage, type NodeStatus } from '../nodes/machines/status-response.ts';
import type { FollowedFarm } from '../overlays/live.ts';
import type { Rejection } from '../overlays/rejection.ts';
import type { Reader } from './obstacles/server-obstacles.ts';

/** Only an administrator is told the reason, which can quote the file. */
export function rejectionProblem({ reason, hint }: Rejection, reader: Reader): StatusProblem {
  const rejected = 'farm serve has rejected farm.yaml and uses the last good version';
  const text =
    reader === 'administrator'
      ? { reason: `${rejected}: ${reason}`, hint }
      : { reason: rejected, hint: 'to see why, log in, or run on the server: farm doctor' };
  return { check: 'config', ...text, isUrgent: true };
}

/** `nodes` must have their next boots. */
export function unbuiltImageProblems(
  { directory, published }: FollowedFarm,
  nodes: readonly NodeStatus[],
): readonly StatusProblem[] {
  const lacking = nodes.flatMap((node) => (lacksImage(node) ? (published.byName.get(node.name) ?? []) : []));
  return [...Map.groupBy(lacking, ({ profile }) => profile.image)].map(([image, alike]) => {
    const names = alike.map(({ name }) => name);
    return {
      check: `image ${image}`,
      reason: `${foldNames(names)}: image ${image} is not built, so there is nothing to boot`,
      hint: makeImageHint(directory, image),
      nodes: names,
      isUrgent: true,
    };
  });
}
