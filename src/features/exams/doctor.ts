// Shows in `farm doctor` the problems of exams, and the homes of past exams that are still on the server.
import { unlessError } from '../../base/errors.ts';
import type { Finding } from '../../doctor/finding.ts';
import { problemFinding } from '../../doctor/nodes/problems.ts';
import type { DoctorContext } from '../../feature.ts';
import { canServeAllUsers } from '../../vfs/disk/open-disk-tree.ts';
import { examDirectory, storedIds } from './homes.ts';
import { readExams } from './store.ts';
import { check } from './view.ts';

export function doctor({
  farm,
  status: { problems = [] },
}: Pick<DoctorContext, 'farm' | 'status'>): readonly Finding[] {
  const ofStatus = problems.filter((problem) => problem.check === check).map(problemFinding);
  // Only root can look into shared/.
  if (farm.classes.length === 0 || !canServeAllUsers()) return ofStatus;
  const { directory } = farm;
  const open = (unlessError(['exam.damaged'], () => readExams(directory)) ?? []).filter(({ pupils }) =>
    pupils.some(({ state }) => state !== 'collected'),
  );
  const kept = storedIds(directory)
    .filter((id) => !open.some((exam) => exam.id === id))
    .map(
      (id): Finding => ({
        check,
        state: 'warn',
        message: `the past exam ${id} has homes on the server, which may have more than its teacher got`,
        hint: `give the teacher what she lacks, and then remove ${examDirectory(directory, id)}`,
      }),
    );
  return [...ofStatus, ...kept];
}
