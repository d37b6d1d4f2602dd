// Reports the reasons for which nodes with `root: stream` get an NFS root, also for a profile that has no node yet.
import type { Farm } from '../../config/farm.ts';
import { Images } from '../../image-store/images.ts';
import { unstreamedProblems } from '../../nodes/stream-obstacles.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import type { Finding } from '../finding.ts';
import { problemFinding } from '../nodes/problems.ts';

export function streamingFindings(farm: Farm, overlay: readonly OverlayFile[]): readonly Finding[] {
  const profiles = [...farm.profiles, ...farm.nodes.map(({ profile }) => profile)];
  return unstreamedProblems({ farm, overlay }, profiles, new Images(farm.directory, [])).map(problemFinding);
}
