// Lists the problems that a status contains, apart from its conflicts. `farm status` and the web UI show this one list. Pure.
import type { FarmStatus, StatusProblem } from '../nodes/machines/status.ts';
import { disruptionCheck } from '../nodes/machines/status-response.ts';
import type { Finding } from './finding.ts';
import { nodeFindings, overlayFindings, problemFinding } from './nodes/problems.ts';

export interface StatusFinding {
  readonly finding: Finding;
  /** Where `farm status` prints it. Stuck boots and urgent problems come before the table. */
  readonly section: 'stuck boots' | 'urgent' | 'others' | 'own paragraph';
}

export function statusFindings(status: FarmStatus, now: number): readonly StatusFinding[] {
  const { serving, nodes, faults = [], damagedImages = [], problems = [] } = status;
  // Without a server, nodes have nobody to report to, so their silence means nothing.
  const judged = serving ? nodes : nodes.filter(({ problem }) => problem !== undefined);
  const { stuck = [], others = [] } = Object.groupBy(judged, ({ problem }) =>
    problem?.cause === undefined ? 'others' : 'stuck',
  );
  const damages = damagedImages.map(
    ({ image, error, hint }): Finding => ({ check: `image ${image}`, state: 'bad', message: error, hint }),
  );
  return [
    ...inSection('stuck boots', nodeFindings(stuck, now)),
    ...inSection('urgent', damages),
    ...problems.map((problem) => ({ finding: problemFinding(problem), section: sectionOf(problem) })),
    ...inSection('others', [...nodeFindings(others, now), ...overlayFindings(faults)]),
  ];
}

function inSection(section: StatusFinding['section'], findings: readonly Finding[]): readonly StatusFinding[] {
  return findings.map((finding) => ({ finding, section }));
}

function sectionOf({ check, cause, isUrgent, hasParagraph }: StatusProblem): StatusFinding['section'] {
  if (cause !== undefined) return 'stuck boots';
  if (hasParagraph === true) return 'own paragraph';
  return isUrgent === true || check === disruptionCheck || check === 'upgrade' ? 'urgent' : 'others';
}
