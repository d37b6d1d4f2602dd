// Judges the report on handing out or collecting. The command line and the browser share it, and so agree.
import type { PupilReport, Report } from '../page/schemas.ts';

export const differentHint = 'nothing is replaced, so give your file or folder a new name, and hand it out again';

/** How a pupil's problems are put into words. */
export interface Wording {
  readonly reason: (text: string) => string;
  readonly leftOut: (file: string) => string;
  readonly different: (files: string) => string;
}

const english: Wording = {
  reason: (text) => text,
  leftOut: (file) => `left out ${file}`,
  different: (files) => `already has a different ${files}`,
};

/** Returns a line for each thing that was not copied to or from a pupil. */
export function problemsOf(
  { failed, empty, leftOut, different = [] }: PupilReport,
  wording = english,
): readonly string[] {
  return [
    ...(failed === undefined ? [] : [wording.reason(failed)]),
    ...(empty ? [wording.reason('the folder is empty')] : []),
    ...leftOut.map(wording.leftOut),
    ...(different.length === 0 ? [] : [wording.different(different.join(', '))]),
  ];
}

/** The summary counts a pupil only if she has files, and none is missing: "26 of 28 pupils, and 1 in part". */
export function outcomeOf({ leftOut, pupils }: Report) {
  const whole = leftOut.length > 0 ? 0 : pupils.filter((pupil) => problemsOf(pupil).length === 0).length;
  const empty = pupils.filter((pupil) => pupil.empty).length;
  const partial = pupils.filter(({ failed }) => failed === undefined).length - whole - empty;
  return {
    whole,
    partial,
    isComplete: pupils.length > 0 && whole + empty === pupils.length,
    summary: `${whole} of ${pupils.length} pupils${partial > 0 ? `, and ${partial} in part` : ''}`,
  };
}
