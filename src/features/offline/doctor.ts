// Checks for `farm doctor` that a school's desktops can follow the switches, and that they do.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Finding } from '../../doctor/finding.ts';
import { problemFinding } from '../../doctor/nodes/problems.ts';
import type { DoctorContext } from '../../feature.ts';
import { currentRoot, imagesOf } from '../../overlays/file-owners.ts';
import { check } from './text.ts';

export function doctor({
  farm,
  status: { problems = [] },
}: Pick<DoctorContext, 'farm' | 'status'>): readonly Finding[] {
  if (farm.classes.length === 0) return [];
  const has = (image: string, program: string): boolean =>
    existsSync(join(currentRoot(farm.directory, image), program));
  const lacking = imagesOf(farm.nodes)
    .filter((image) => has(image, 'usr/sbin/lightdm') && !has(image, 'usr/sbin/nft'))
    .map(
      (image): Finding => ({
        check,
        state: 'warn',
        message: `image ${image} lacks nftables, so teachers cannot switch the internet off`,
        hint: `add nftables to its recipe, and run: farm image build ${image}`,
      }),
    );
  return [...lacking, ...problems.filter((problem) => problem.check === check).map(problemFinding)];
}
